/** Recognizes the edge lists of SNAP, KONECT and NetworkX, which have comments and often no header. */
import { delimiterOf, quoteOf } from "../file-format.ts";
import type { InputFile } from "../input-file.ts";
import type { CsvOptions, RelationshipFiles } from "../options.ts";
import { type CsvLayout, sampleOf } from "./layout.ts";

export const COMMENT = /^\s*[#%]/;

/** @returns undefined if the file is ordinary CSV */
export function detectEdgeList(
  file: InputFile,
  options: CsvOptions,
  { header, from, to }: RelationshipFiles,
): CsvLayout | undefined {
  const lines = sampleOf(file, options.skipLines ?? 0).split(/\r\n?|\n/);
  const data = lines.filter((line) => line.trim() !== "" && !COMMENT.test(line));
  const [first] = data;
  if (first === undefined) return undefined;
  const text = data.join("\n");
  const delimiter = delimiterOf(options.delimiter ?? /[\t,;|]/.exec(text)?.[0] ?? " ");
  const fields = first
    .split(delimiter)
    .map((field) => field.trim())
    .filter(Boolean);
  const isNumeric = fields.slice(0, 2).every((field) => /^\d+$/.test(field));
  const isSpaced = delimiter === " " && options.delimiter === undefined;
  const usesOwnNames = [from, to].some(
    (name) => name !== undefined && !/(^|:)(from|to)$/.test(name),
  );
  const isPairs = isNumeric && fields.length === 2 && !usesOwnNames;
  if (fields.length < 2 || !(isSpaced || isPairs || (isNumeric && header !== undefined)))
    return undefined;
  return {
    delimiter,
    quote: quoteOf(options.quote ?? '"'),
    skipLines: lines.indexOf(first),
    hasTitle: false,
    isEdgeList: true,
    names: isPairs ? ["from", "to"] : undefined,
  };
}
