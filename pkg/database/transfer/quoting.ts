export const cypherName = (name: string): string => `\`${name.replaceAll("`", "``")}\``;
export const sqlName = (name: string): string => `"${name.replaceAll('"', '""')}"`;
export const sqlString = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** Quotes an empty string, to tell it from null, and any delimiter that a reader might assume. */
export function csvField(text: string, delimiter: string): string {
  const needsQuotes = /^$|[",;|\t\r\n]|^\s|\s$/.test(text) || text.includes(delimiter);
  return needsQuotes ? `"${text.replaceAll('"', '""')}"` : text;
}

const COPY_ESCAPES: Readonly<Record<string, string>> = {
  "\\": "\\\\",
  "\t": "\\t",
  "\n": "\\n",
  "\r": "\\r",
};

/** One row in the text format of COPY, without its line ending. */
export const copyLine = (values: readonly (string | null)[]): string =>
  values
    .map((value) => value?.replace(/[\\\t\n\r]/g, (one) => COPY_ESCAPES[one] as string) ?? "\\N")
    .join("\t");
