import { usageError } from "./errors.ts";
import { FORMATS, type Format } from "./options.ts";

const EXTENSIONS: Readonly<Record<string, Format>> = {
  jsonl: "jsonl",
  ndjson: "jsonl",
  json: "apoc",
  csv: "csv",
  tsv: "csv",
  graphml: "graphml",
  xml: "graphml",
  cypher: "cypher",
  cypherl: "cypher",
  cql: "cypher",
  cyp: "cypher",
  sql: "sql",
};

export const extensionOf = (file: string): string =>
  /\.(\w+?)(\.gz)?$/.exec(file.toLowerCase())?.[1] ?? "";

/** @throws TransferError `USAGE` */
export function formatOf(file: string, given: Format | undefined): Format {
  const extension = extensionOf(file);
  const format =
    given ?? (Object.hasOwn(EXTENSIONS, extension) ? EXTENSIONS[extension] : undefined);
  if (format !== undefined && FORMATS.includes(format)) return format;
  throw usageError(
    `the format of ${file} is unknown`,
    `pass --format with one of ${FORMATS.join(", ")}`,
  );
}

/** @throws TransferError `USAGE` if one of the named options is set */
export function rejectOptions<T extends object>(
  options: T,
  names: readonly (keyof T & string)[],
  subject: string,
): void {
  const name = names.find((one) => options[one] !== undefined && options[one] !== false);
  if (name === undefined) return;
  const flag = `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  throw usageError(`${flag} does not apply to ${subject}`, `remove ${flag}`);
}

/** Accepts the names that shells make easier to type than the character. */
export function delimiterOf(given: string): string {
  const delimiter = /^(\\t|tab)$/i.test(given) ? "\t" : given.replace(/^space$/i, " ");
  if (/^[^"\r\n]$/.test(delimiter)) return delimiter;
  throw usageError(
    `${JSON.stringify(given)} is not a delimiter`,
    "pass one character, tab or space",
  );
}

/** @returns the empty string for `none` */
export function quoteOf(given: string): string {
  if (given === "none") return "";
  if (/^[^\s\w,;]$/.test(given)) return given;
  throw usageError(`${JSON.stringify(given)} is not a quote`, "pass one character, or none");
}
