import type { JsonObject, JsonValue } from "../../../base/index.js";
import { ValueError } from "../../../storage/values/error.js";
import { toStored } from "../../../storage/values/stored.js";
import { incompleteError, inputError, RecordError, shown } from "../errors.js";
import { extensionOf } from "../file-format.js";
import { fromApoc, isMap } from "../import/apoc-values.js";
import type { ImportRun } from "../import/import-run.js";
import { fieldNames, firstRecord, parseRecord, splitRecords } from "../import/json-records.js";
import type { InputFile } from "../input-file.js";
import { FORMAT_NAME } from "../jsonl.js";
import { TRANSFER_LIMITS } from "../limits.js";
import type { CsvFiles } from "../options.js";
import { CODE, ColumnStats, DATE } from "./column-stats.js";
import { type Fields, headerNames, withoutType } from "./header-line.js";
import { readRecords } from "./layout.js";
import { isCanonicalInteger, isNumber } from "./numbers.js";
import type { CsvRow, SurveyedColumn, Table } from "./table.js";

/** Every row is as wide as all fields of the file. */
const FIELDS_MAX = 4_096;

/** `whole` is a float without a fraction, and `wide` an integer that no float holds. */
type NumberKind = "long" | "wide" | "whole" | "double";
/** `numbers` and `dates` are strings that look like them. */
type Kind = NumberKind | "string" | "numbers" | "dates" | "boolean" | "json" | "other";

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
  skipped = 0;
  readonly #run: ImportRun;
  readonly #files: readonly InputFile[];
  readonly #positions = new Map<string, number>();
  /** The kinds of the values in each column. */
  readonly #kinds: Set<Kind>[] = [];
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
    const fields = [...table.#positions.keys()].map((name) => name.trim());
    if (!table.#hasRows) return undefined;
    table.names = spec.header === undefined ? fields : withHeader(table.path, fields, spec.header);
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
      this.#positions.set(name, this.#kinds.push(new Set()) - 1);
    }
    if (this.#isNull(value)) return;
    this.#hasRows = true;
    this.#kinds[this.#positions.get(name) as number]?.add(kindOf(value));
  }

  #isNull(value: JsonValue): boolean {
    const marker = this.#run.options.null;
    return value === null || (marker !== undefined && spellingOf(value) === marker);
  }

  get dialect(): string {
    return `JSON records, ${this.#files[0]?.encoding}`;
  }

  isStructured(at: number): boolean {
    return this.#kinds[at]?.has("json") === true;
  }

  /** @returns undefined for a column of several types, which is inferred from its text as in CSV */
  readingOf(at: number, isId = false): SurveyedColumn | undefined {
    const kinds = [...(this.#kinds[at] ?? [])];
    const stats = new ColumnStats(false);
    const has = (...some: Kind[]) => kinds.length > 0 && kinds.every((one) => some.includes(one));
    const resembles = (["numbers", "dates"] as const).find((kind) => has(kind));
    stats.hasValues = true;
    stats.hasLongIntegers = kinds.includes("wide");
    stats.isBoolean = has("boolean");
    if (has("string", "numbers", "dates")) {
      Object.assign(stats.isValid, { ".": false, ",": false });
      return { type: "string", decimal: undefined, stats, resembles };
    }
    if (stats.isBoolean) return { type: "boolean", decimal: undefined, stats };
    // pandas turns an integer column with a null into floats.
    if (has("long", "wide") || (isId && has("long", "whole")))
      return { type: "long", decimal: ".", stats };
    return has("long", "whole", "double") ? { type: "double", decimal: ".", stats } : undefined;
  }

  *rows(): Generator<CsvRow> {
    let skipped = 0;
    for (const { file, line, record } of this.#records()) {
      const fields = record instanceof RecordError ? record : this.#fieldsOf(record);
      if (fields instanceof RecordError) yield { file, line, fields: [], problem: fields };
      else if (fields.some((field) => field !== null)) yield { file, line, fields };
      else skipped += 1;
    }
    this.skipped = skipped;
  }

  #fieldsOf(record: JsonObject): Fields | RecordError {
    const fields = new Array<string | null>(this.names.length).fill(null);
    for (const name of Object.keys(record)) {
      const at = this.#positions.get(name) as number;
      const value = record[name] ?? null;
      if (this.#isNull(value)) continue;
      try {
        if (this.isStructured(at)) fields[at] = JSON.stringify(toStored(fromApoc(value)));
        else fields[at] = this.#kinds[at]?.has("string") ? spellingOf(value) : textOf(value);
      } catch (error) {
        if (!(error instanceof ValueError || error instanceof SyntaxError)) throw error;
        return new RecordError(`field ${shown(name)}: ${error.message}`);
      }
    }
    return fields;
  }

  itemsOf(at: number, text: string, separator: string): readonly string[] {
    const value: JsonValue = this.isStructured(at) ? JSON.parse(text) : text;
    return Array.isArray(value) ? value.map(textOf) : textOf(value).split(separator);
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

/** The digits of a number that `withTypedNumbers` has tagged. */
function taggedNumber(value: JsonValue): {
  readonly $int?: JsonValue;
  readonly $float?: JsonValue;
} {
  return isMap(value) && Object.keys(value).length === 1 ? value : {};
}

function kindOf(value: JsonValue): Kind {
  if (typeof value === "string") {
    if (isNumber(value, ".") && !CODE.test(value)) return "numbers";
    return DATE.test(value) ? "dates" : "string";
  }
  if (typeof value === "boolean") return "boolean";
  if (typeof value === "number") return Number.isSafeInteger(value) ? "long" : "double";
  const { $int, $float } = taggedNumber(value);
  if ($int !== undefined) return isCanonicalInteger(String($int)) ? "wide" : "other";
  if ($float === undefined) return "json";
  return Number.isSafeInteger(Number($float)) ? "whole" : "double";
}

function textOf(value: JsonValue): string {
  if (typeof value !== "object" || value === null) return String(value ?? "");
  const { $int, $float } = taggedNumber(value);
  if ($float === undefined) return $int === undefined ? JSON.stringify(value) : String($int);
  return Object.is(Number($float), -0) ? "-0" : String(Number($float));
}

/** Unlike `textOf`, keeps the fraction of `1.0`. */
const spellingOf = (value: JsonValue): string => textOf(taggedNumber(value).$float ?? value);

/** A column of the header applies to the field of its name. The others rename the remaining fields in order. */
function withHeader(path: string, fields: readonly string[], header: string): readonly string[] {
  const [option] = readRecords([header], { delimiter: ",", quote: '"' });
  const columns = headerNames(option?.fields ?? []);
  const named = fields.map(
    (field) =>
      columns.find((one) => one === field) ??
      columns.find((one) => !fields.includes(one) && withoutType(one) === withoutType(field)),
  );
  const others = columns.filter((one) => !named.includes(one));
  if (others.length === 0) return named.map((name, at) => name ?? (fields[at] as string));
  if (others.length === named.filter((name) => name === undefined).length)
    return named.map((name) => name ?? (others.shift() as string));
  throw inputError(
    path,
    `it has no field ${shown(others[0] as string)}, only ${fields.join(", ")}`,
    "correct --header, or give it one column for each field",
  );
}
