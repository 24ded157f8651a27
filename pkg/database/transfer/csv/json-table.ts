import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { incompleteError, inputError, RecordError, shown } from "../errors.ts";
import { extensionOf } from "../file-format.ts";
import { isMap } from "../import/apoc-values.ts";
import type { ImportRun } from "../import/import-run.ts";
import { fieldNames, firstRecord, parseRecord, splitRecords } from "../import/json-records.ts";
import type { InputFile } from "../input-file.ts";
import { FORMAT_NAME } from "../jsonl.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import type { CsvFiles } from "../options.ts";
import type { TextType } from "../typed-text.ts";
import { CODE, DATE } from "./column-stats.ts";
import { withoutSuffix } from "./graph-header.ts";
import { type Fields, headerNames, looseName, withoutType } from "./header-line.ts";
import { spellingOf, taggedNumber, textOf } from "./json-values.ts";
import { readRecords } from "./layout.ts";
import { isNumber } from "./numbers.ts";
import type { CsvRow, Table } from "./table.ts";

/** Every row is as wide as all fields of the file. */
const FIELDS_MAX = 4_096;

/** The names by which the graph formats give a role to a field. Any other name is only a name. */
const ROLE =
  /^(:(ID|START_ID|END_ID|LABEL|TYPE)(\(.*\))?|~(id|label|from|to)|_(id|labels|start|end|type))$/;

/** What the values of one field are. */
export interface FieldSummary {
  /** `json` stands for lists, maps and tagged values. */
  readonly types: Set<TextType>;
  /** What its strings look like. */
  readonly strings: Set<"numbers" | "dates" | "text">;
}

interface ParsedRecord {
  readonly file: string;
  readonly line: number;
  readonly text: string;
  readonly record: JsonObject | RecordError;
}

/** Whether the options, or else the start of the first file, say that the files hold JSON. */
export function holdsJson(run: ImportRun, { file }: CsvFiles): boolean {
  const [path] = [file].flat();
  if (run.options.format !== undefined || path === undefined)
    return run.options.format === "jsonl" || run.options.format === "apoc";
  const [start = ""] = run.open(path).checkedText();
  const isNamed = /^(nd)?jsonl?$/.test(extensionOf(path));
  return (isNamed ? /[[{]|^\s*$/ : /^\s*(\[\s*)?\{\s*"/).test(start.replace("\x1e", ""));
}

/** Files of JSON objects, as rows with one column for each field that any of them has. */
export class JsonTable implements Table {
  names: readonly string[] = [];
  readonly path: string;
  readonly size: number;
  readonly delimiter = ",";
  /** By the position of the column. */
  readonly summaries: FieldSummary[] = [];
  skipped = 0;
  readonly #run: ImportRun;
  readonly #files: readonly InputFile[];
  readonly #positions = new Map<string, number>();
  /** The columns of `--header`, by the position of their field. */
  #header: readonly (string | undefined)[] = [];
  #hasRows = false;

  private constructor(run: ImportRun, { file }: CsvFiles) {
    this.#run = run;
    this.#files = [file].flat().map((path) => run.open(path));
    this.path = this.#files.map(({ path }) => path).join(",");
    this.size = this.#files.reduce((sum, { size }) => sum + size, 0);
  }

  /** @returns undefined if the files have no records, so that their fields are unknown */
  static async open(run: ImportRun, spec: CsvFiles): Promise<JsonTable | undefined> {
    const table = new JsonTable(run, spec);
    for (const file of table.#files) checkLayout(run, file);
    await table.#findColumns();
    const fields = [...table.#positions.keys()];
    if (!table.#hasRows) return undefined;
    if (spec.header !== undefined) table.#header = assignHeader(table.path, fields, spec.header);
    table.names = fields.map((field, at) => table.#header[at] ?? field);
    if (table.names.includes(""))
      throw inputError(table.path, "a field has no name", "name it with --header");
    return table;
  }

  async #findColumns(): Promise<void> {
    this.#run.beginPhase("checking", this.size);
    let count = 0;
    let malformed: string | undefined;
    for (const { file, line, text, record } of this.#records()) {
      if (record instanceof RecordError) malformed ??= `line ${line}: ${record.message}`;
      else {
        const names = Object.keys(record);
        for (const name of names.every((one) => this.#positions.has(one))
          ? names
          : fieldNames(text))
          this.#addValue(file, name, record[name] ?? null);
      }
      count += 1;
      if (count % TRANSFER_LIMITS.batchEntities === 0)
        await this.#run.advance(TRANSFER_LIMITS.batchEntities);
    }
    if (!this.#hasRows && malformed !== undefined)
      throw inputError(this.path, malformed, "write JSON objects, or pass --format csv");
  }

  #addValue(file: string, name: string, value: JsonValue): void {
    if (!this.#positions.has(name)) {
      if (this.#positions.size === FIELDS_MAX) {
        const message = `its records have more than ${FIELDS_MAX} different fields`;
        throw inputError(file, message, "move the fields that vary into a nested object");
      }
      this.#positions.set(name, this.summaries.push({ types: new Set(), strings: new Set() }) - 1);
    }
    if (this.#isNull(value)) return;
    this.#hasRows = true;
    const { types, strings } = this.summaries[this.#positions.get(name) as number] as FieldSummary;
    types.add(typeOf(value));
    if (typeof value !== "string" || strings.has("text")) return;
    if (isNumber(value, ".") && !CODE.test(value)) strings.add("numbers");
    else strings.add(DATE.test(value) ? "dates" : "text");
  }

  #isNull(value: JsonValue): boolean {
    const marker = this.#run.options.null;
    return value === null || (marker !== undefined && spellingOf(value) === marker);
  }

  get dialect(): string {
    return `JSON records, ${this.#files[0]?.encoding}`;
  }

  idOf(field: string | null | undefined): string {
    return field ?? "";
  }

  mayDeclare(at: number): boolean {
    return this.#header[at] !== undefined || ROLE.test(this.names[at] as string);
  }

  *rows(): Generator<CsvRow> {
    let skipped = 0;
    for (const { file, line, record } of this.#records()) {
      if (record instanceof RecordError) {
        yield { file, line, fields: [], problem: record };
        continue;
      }
      const fields = new Array<string | null>(this.names.length).fill(null);
      const values = new Array<JsonValue | undefined>(this.names.length);
      for (const name of Object.keys(record)) {
        const at = this.#positions.get(name) as number;
        const value = record[name] ?? null;
        const isNull = this.#isNull(value);
        values[at] = isNull ? null : value;
        if (!isNull) fields[at] = textOf(value);
      }
      if (fields.some((field) => field !== null)) yield { file, line, fields, values };
      else skipped += 1;
    }
    this.skipped = skipped;
  }

  fits(fields: Fields): boolean {
    return fields.length > 0;
  }

  checkWidth({ problem }: CsvRow): void {
    if (problem !== undefined) throw problem;
  }

  *#records(): Generator<ParsedRecord> {
    for (const file of this.#files)
      for (const { line, text } of splitRecords(file, this.#run.options.allowIncomplete)) {
        let record: JsonObject | RecordError;
        try {
          record = parseRecord(text);
        } catch (error) {
          if (!(error instanceof RecordError)) throw error;
          record = error;
        }
        yield { file: file.path, line, text, record };
      }
  }
}

function checkLayout(run: ImportRun, file: InputFile): void {
  const [start = ""] = file.checkedText();
  if (start.trim() === "" && !run.options.allowIncomplete)
    throw incompleteError(file.path, "it is empty");
  const { type, format, labels, properties, start: from } = firstRecord(file) ?? {};
  const isEntity =
    (type === "node" || type === "relationship") &&
    (Array.isArray(labels) || isMap(properties) || isMap(from));
  if (isEntity || (type === "header" && format === FORMAT_NAME))
    throw inputError(
      file.path,
      "it is the export of a graph, with its own labels and endpoints",
      "name the file without --nodes and --relationships",
    );
}

function typeOf(value: JsonValue): TextType {
  if (typeof value === "string") return "string";
  if (typeof value === "boolean") return "boolean";
  if (typeof value === "number") return Number.isSafeInteger(value) ? "long" : "double";
  const [tag] = taggedNumber(value) ?? [];
  return tag === undefined ? "json" : tag === "$int" ? "long" : "double";
}

/** The ways in which a column of the header may name a field, from the most exact one. */
const MATCHES: readonly ((column: string, field: string) => boolean)[] = [
  (column, field) => column === field,
  (column, field) => withoutSuffix(column) === field,
  (column, field) => (looseName(withoutSuffix(column)) || withoutType(column)) === looseName(field),
];

/**
 * A column of the header applies to the field of its name. The others rename the remaining fields in order.
 * @returns the column of each field that has one
 */
function assignHeader(
  path: string,
  fields: readonly string[],
  header: string,
): readonly (string | undefined)[] {
  const [option] = readRecords([header], { delimiter: ",", quote: '"' });
  const others = headerNames(option?.fields ?? []);
  const named = fields.map((): string | undefined => undefined);
  for (const matches of MATCHES)
    for (const [at, field] of fields.entries()) {
      const found = named[at] === undefined ? others.findIndex((one) => matches(one, field)) : -1;
      if (found >= 0) [named[at]] = others.splice(found, 1);
    }
  if (others.length === 0) return named;
  if (others.length === named.filter((name) => name === undefined).length)
    return named.map((name) => name ?? others.shift());
  throw inputError(
    path,
    `it has no field ${shown(others[0] as string)}, only ${fields.join(", ")}`,
    "correct --header, or give it one column for each field",
  );
}
