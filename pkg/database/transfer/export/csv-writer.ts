import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { BYTE_ORDER_MARK, formulaWarning, toSpreadsheet } from "../csv/spreadsheet.ts";
import { delimiterOf } from "../file-format.ts";
import type { EntityLine } from "../jsonl.ts";
import type { ExportOptions } from "../options.ts";
import { csvField } from "../quoting.ts";
import { asJson, toText } from "../typed-text.ts";
import { plainJson } from "./apoc-writer.ts";
import { type GraphData, type Output, propertiesOf, tagOf, unsupported } from "./graph-data.ts";

/** A number is never a formula, although it may begin with a minus sign. */
export type Cell = string | null | { readonly number: string };

export class CsvWriter {
  readonly #delimiter: string;
  readonly #isForSpreadsheet: boolean;
  readonly #warn: (message: string) => void;

  constructor({ delimiter = ",", spreadsheet }: ExportOptions, warn: (message: string) => void) {
    this.#delimiter = delimiterOf(delimiter);
    this.#isForSpreadsheet = spreadsheet === true;
    this.#warn = warn;
  }

  header(names: readonly string[]): string {
    return (this.#isForSpreadsheet ? BYTE_ORDER_MARK : "") + this.row(names);
  }

  row(cells: readonly Cell[]): string {
    return `${cells.map((cell) => this.#field(cell)).join(this.#delimiter)}\r\n`;
  }

  /** Null is an empty field and the empty string is `""`, as in `COPY` and `LOAD CSV`. */
  #field(cell: Cell): string {
    if (cell === null) return "";
    if (typeof cell !== "string") return csvField(cell.number, this.#delimiter);
    if (this.#isForSpreadsheet) return csvField(toSpreadsheet(cell), this.#delimiter);
    const warning = formulaWarning(cell);
    if (warning !== undefined) this.#warn(warning);
    return csvField(cell, this.#delimiter);
  }
}

/** A value of a query's result. */
export function resultCell(value: JsonValue): Cell {
  if (value === null || typeof value === "string") return value;
  const [type, text] = toText(value);
  if (type !== "json") return type === "long" || type === "double" ? { number: text } : text;
  const [tag, content] = tagOf(value as JsonObject) ?? [];
  return tag === "$bytes" ? String(content) : plainJson(value);
}

function typedCell(value: JsonValue): readonly [type: string, cell: Cell] {
  if (!Array.isArray(value)) {
    const [type, text] = toText(value);
    return [type, type === "long" || type === "double" ? { number: text } : text];
  }
  const items = value.map(toText);
  const [type = "json"] = items[0] ?? [];
  const isSimple = items.every(([own, text]) => own === type && /^[^;]+$/.test(text));
  return type !== "json" && isSimple
    ? [`${type}[]`, items.map(([, text]) => text).join(";")]
    : asJson(value);
}

const ROLES = {
  node: [":ID", ":LABEL"],
  relationship: [":START_ID", ":END_ID", ":TYPE"],
} as const;

/**
 * Writes the header format of `neo4j-admin`. A property has one column for each of its types.
 * @param only - undefined for one file with both kinds
 */
export function* writeGraphCsv(data: GraphData, csv: CsvWriter, only?: EntityLine["type"]): Output {
  const roles = only === undefined ? [...ROLES.node, ...ROLES.relationship] : ROLES[only];
  const names = new Set<string>();
  for (const entity of data.entities()) {
    if ((only ?? entity.type) === entity.type)
      for (const [name, value] of propertiesOf(entity.properties))
        names.add(`${name}:${typedCell(value)[0]}`);
    yield "";
  }
  const header = [...roles, ...[...names].sort()];
  yield csv.header(header);
  for (const entity of data.entities()) {
    if ((only ?? entity.type) !== entity.type) continue;
    const cells = new Map<string, Cell>(roleCells(entity));
    for (const [name, value] of propertiesOf(entity.properties)) {
      if (name !== name.trim()) throw unsupported(entity, "a property name with blanks around it");
      const [type, cell] = typedCell(value);
      cells.set(`${name}:${type}`, cell);
    }
    yield csv.row(header.map((name) => cells.get(name) ?? null));
  }
}

function roleCells(entity: EntityLine): (readonly [string, Cell])[] {
  const names = entity.type === "node" ? entity.labels : [entity.label];
  if ([entity.id, ...names].some((one) => one !== one.trim()))
    throw unsupported(entity, "an id, label or type with blanks around it");
  if (entity.type === "relationship") {
    const { id, start, end, label } = entity;
    return [
      [":ID", id],
      [":START_ID", start.id],
      [":END_ID", end.id],
      [":TYPE", label],
    ];
  }
  if (names.some((label) => label.includes(";")))
    throw unsupported(entity, "a label with a semicolon");
  return [
    [":ID", entity.id],
    [":LABEL", names.join(";") || null],
  ];
}
