import { toSpreadsheet } from "../../pkg/database/transfer/csv/spreadsheet.ts";
import { csvField } from "../../pkg/database/transfer/quoting.ts";
import type { Json } from "../api/types.ts";
import { isList, isMap, plainKey, tagOf } from "../values/entities.ts";
import { exactJsonText } from "../values/exact-json.ts";
import { literal } from "../values/literal.ts";

export interface FileFormat {
  readonly mediaType: string;
  head(columns: readonly string[]): string;
  /** @param at - the number of rows before this one */
  row(columns: readonly string[], values: readonly Json[], at: number): string;
  readonly tail: string;
}

export const FORMATS = {
  CSV: {
    mediaType: "text/csv",
    // Without a byte-order mark, Excel reads UTF-8 in the system's legacy encoding.
    head: (columns) => `\uFEFF${csvLine(columns)}`,
    row: (_columns, values) => csvLine(values),
    tail: "",
  },
  JSON: {
    mediaType: "application/json",
    head: () => "[",
    // An object would move the columns with numeric names to the front.
    row: (columns, values, at) => {
      const members = values.map(
        (value, column) => `${JSON.stringify(columns[column])}:${exactJsonText(value)}`,
      );
      return `${at > 0 ? "," : ""}\n{${members.join(",")}}`;
    },
    tail: "\n]\n",
  },
} as const satisfies Readonly<Record<string, FileFormat>>;

const csvLine = (values: readonly Json[]): string => `${values.map(csvCell).join(",")}\r\n`;

/** Null is an empty field and the empty string is `""`, as in `COPY` and `LOAD CSV`. */
function csvCell(value: Json): string {
  if (value === null) return "";
  // A number is never a formula, although it may begin with a minus sign.
  const json = Object(value).$float === undefined ? untagged(value) : literal(value);
  return csvField(json.startsWith('"') ? toSpreadsheet(JSON.parse(json)) : json, ",");
}

/** JSON without type tags: a number keeps its digits, and a temporal value becomes a string. */
function untagged(value: Json): string {
  if (isList(value)) return `[${value.map(untagged).join(",")}]`;
  if (!isMap(value)) return typeof value === "number" ? literal(value) : JSON.stringify(value);
  const [tag, content] = tagOf(value) ?? [];
  if (tag === undefined) {
    const members = Object.entries(value).map(
      ([key, item]) => `${JSON.stringify(plainKey(key))}:${untagged(item)}`,
    );
    return `{${members.join(",")}}`;
  }
  if (tag === "$int" || (tag === "$float" && Number.isFinite(Number(content))))
    return literal(value);
  if (tag !== "$point") return untagged(content as Json);
  const [srid, x, y, z] = content as readonly number[];
  return JSON.stringify({ srid, x, y, z });
}
