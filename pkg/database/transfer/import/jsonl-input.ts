/** Reads the lossless format and APOC's JSON Lines. */
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { ValueError } from "../../../storage/values/error.ts";
import { fromStored, setOwn, storedName, toStored } from "../../../storage/values/stored.ts";
import { incompleteError, inputError, RecordError, shown } from "../errors.ts";
import type { InputFile } from "../input-file.ts";
import { type DumpLine, FORMAT_NAME, FORMAT_VERSION, typeOfLine } from "../jsonl.ts";
import { copyLine } from "../quoting.ts";
import type { SqlUnit } from "../tables/sql-unit.ts";
import { ASSUMED_UTC } from "../typed-text.ts";
import { fromApoc, isMap, withTypedNumbers } from "./apoc-values.ts";
import {
  ENTITY_KINDS,
  type EntityKind,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type Put,
  type SchemaRecord,
  toBadRow,
} from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";
import { firstRecord, parseObject } from "./json-records.ts";
import { restoreProperties } from "./untyped-values.ts";

type Fields = Readonly<Record<string, unknown>>;

const TABLE_LINES: readonly unknown[] = ["sql", "table", "row"];
const OTHER_LINES: readonly unknown[] = [...TABLE_LINES, "header", "schema", "index", "end"];
/** Long lines are cheaper to skip than to parse. */
const SKIPPABLE: readonly unknown[] = [...ENTITY_KINDS, "row"];

const KNOWN_FIELDS: Readonly<Record<EntityKind, readonly string[]>> = {
  node: ["type", "id", "labels", "properties"],
  relationship: ["type", "id", "label", "start", "end", "properties"],
};

export class JsonlInput implements GraphInput {
  readonly kinds = ENTITY_KINDS;
  readonly size: number;
  /** True if the file begins with the header of the lossless format. */
  readonly isLossless: boolean;
  schema: SchemaRecord[] = [];
  readonly #file: InputFile;
  readonly #run: ImportRun;
  readonly #header: Fields;
  /** False once a pass has found none, which saves another. */
  #mayHaveTables = true;

  constructor(run: ImportRun, file: InputFile) {
    this.#run = run;
    this.#file = file;
    this.size = file.size;
    checkNotRecords(file);
    const [[, first] = [0, ""]] = this.#lines();
    if (/^\[|^\{\s*$/.test(first))
      throw inputError(
        file.path,
        "it is one JSON document, not one node or relationship per line",
        "export it with APOC's default jsonFormat, JSON_LINES",
      );
    if (first === "" && !run.options.allowIncomplete)
      throw incompleteError(file.path, "it is empty");
    this.#header = /"header"/.test(first) ? parseOrEmpty(first) : {};
    const { format, version } = this.#header;
    this.isLossless = format === FORMAT_NAME;
    if (this.isLossless && version !== FORMAT_VERSION)
      throw inputError(
        file.path,
        `its format has version ${JSON.stringify(version)}`,
        "use a newer release",
      );
  }

  /** @throws TransferError if a lossless file lacks its end line, or records that its header counts */
  checkComplete(): void {
    if (!this.isLossless || this.#run.options.allowIncomplete) return;
    const { path } = this.#file;
    const counts = new Map<unknown, number>();
    let last = "";
    for (const [, text] of this.#lines()) {
      const prefix = typeOfLine(text);
      const type = SKIPPABLE.includes(prefix) ? prefix : (parseOrEmpty(text).type ?? prefix);
      counts.set(type, (counts.get(type) ?? 0) + 1);
      last = text;
    }
    if (parseOrEmpty(last).type !== "end")
      throw incompleteError(path, "it is truncated: the end line is missing");
    this.#mayHaveTables = TABLE_LINES.some((type) => counts.has(type));
    // The header of 0.3.0 does not say that the export was restricted to one part.
    const hasGraph = counts.has("node") || counts.has("relationship");
    const only = this.#header.only ?? (counts.has("sql") ? !hasGraph && "tables" : "graph");
    for (const type of [...ENTITY_KINDS, "table"]) {
      const expected = Number(this.#header[`${type}s`]);
      const count = counts.get(type) ?? 0;
      if (only !== (type === "table" ? "graph" : "tables") && count < expected)
        throw incompleteError(
          path,
          `it has ${count} of the ${expected} ${type}s that its header counts`,
        );
    }
  }

  *read(kind: EntityKind): Generator<GraphRecord> {
    const file = this.#file.path;
    const schema: SchemaRecord[] = [];
    const onAssumedUtc = (key: string): void =>
      this.#run.warn(`${file}: in property ${shown(key)}, ${ASSUMED_UTC}; append their offset`);
    const retype = this.isLossless
      ? undefined
      : (given: JsonObject, stored: JsonObject) => restoreProperties(given, stored, onAssumedUtc);
    for (const [line, text] of this.#lines()) {
      let type: unknown = typeOfLine(text);
      if (type !== kind && SKIPPABLE.includes(type)) continue;
      try {
        const fields = parseObject(this.isLossless ? text : withTypedNumbers(text));
        type = fields.type;
        if (type === kind) yield { file, line, chars: text.length, put: this.#put(fields), retype };
        else if (type === "schema" || type === "index")
          schema.push({ file, line, operation: schemaOperation(fields) });
        else if (![...ENTITY_KINDS, ...OTHER_LINES].includes(type))
          throw new RecordError('its "type" is neither "node" nor "relationship"');
      } catch (error) {
        // A line of no known kind is reported in the pass over the nodes.
        if (type === kind || kind === "node") yield toBadRow(file, line, error);
      }
    }
    this.schema = schema;
  }

  /** The definitions and rows of the tables. */
  *sqlUnits(): Generator<SqlUnit> {
    if (!this.#mayHaveTables) return;
    const file = this.#file.path;
    let target: { readonly table: string; readonly copy: string } | undefined;
    for (const [line, text] of this.#lines()) {
      if (ENTITY_KINDS.includes(typeOfLine(text) as EntityKind)) continue;
      const fields = parseOrEmpty(text) as DumpLine;
      if (fields.type === "sql")
        yield { kind: "statement", file, line, text: String(fields.statement) };
      else if (fields.type === "table") {
        const list = [fields.columns].flat().join(", ");
        target = { table: fields.name, copy: `COPY ${fields.name} (${list}) FROM stdin` };
      } else if (fields.type === "row" || typeOfLine(text) === "row") {
        const { values } = fields as { readonly values?: unknown };
        if (target !== undefined && isRow(values))
          yield { kind: "row", file, line, text: copyLine(values), ...target };
        else yield { kind: "bad", file, line, text, reason: "it is not a row of a table" };
      }
    }
  }

  *#lines(): Generator<readonly [line: number, text: string]> {
    let line = 0;
    for (const raw of this.#file.lines()) {
      line += 1;
      const text = raw.trim();
      if (text !== "") yield [line, text];
    }
  }

  #checkFields(fields: Fields): void {
    const known = KNOWN_FIELDS[fields.type as EntityKind];
    const unknown = Object.keys(fields).filter((name) => !known.includes(name));
    if (unknown.length === 0) return;
    const list = unknown.map(shown).join(", ");
    if (!this.#run.options.ignoreExtraColumns)
      throw new RecordError(
        `it has the unknown fields ${list}; a ${fields.type} has ${known.join(", ")}. Move them into "properties", or drop them with --ignore-extra-columns`,
      );
    this.#run.warn(`${this.#file.path}: ignored the unknown fields ${list}`);
  }

  #put(fields: Fields): Put {
    this.#checkFields(fields);
    const given = fields.properties ?? {};
    if (!isMap(given)) throw new RecordError('"properties" is not an object');
    const properties = checkedProperties(given, this.isLossless);
    if (fields.type === "node") {
      const labels = (fields.labels ?? []) as string[];
      return { op: "put_node", id: idOf(fields.id, "id"), labels, properties };
    }
    const endpoint = (name: string) => {
      const end = fields[name];
      return idOf(isMap(end) && "id" in end ? end.id : end, name);
    };
    const id = fields.id === undefined ? NO_ID : idOf(fields.id, "id");
    const type = fields.label as string;
    if (typeof type !== "string") throw new RecordError('"label" is missing');
    return { op: "put_edge", id, from: endpoint("start"), to: endpoint("end"), type, properties };
  }
}

/** Other JSON would be nothing but bad rows. */
function checkNotRecords(file: InputFile): void {
  const [start = ""] = file.checkedText();
  const hasEntities = /(^\s*\{|\n\{)\s*"type"\s*:\s*"(node|relationship|header)"/.test(start);
  const record = hasEntities ? undefined : firstRecord(file);
  if (record === undefined || [...ENTITY_KINDS, ...OTHER_LINES].includes(record.type)) return;
  throw inputError(
    file.path,
    "its JSON records do not say whether they are nodes or relationships",
    `pass ${sh`--nodes Label=${file.path}`} or ${sh`--relationships TYPE=${file.path}`}`,
  );
}

const isRow = (values: unknown): values is readonly (string | null)[] =>
  Array.isArray(values) && values.every((one) => one === null || typeof one === "string");

function parseOrEmpty(text: string): Fields {
  try {
    return parseObject(text);
  } catch {
    return {};
  }
}

function idOf(value: unknown, name: string): string {
  const id = isMap(value) ? value.$int : Number.isSafeInteger(value) ? String(value) : value;
  if (typeof id === "string" && id !== "") return id;
  throw new RecordError(`"${name}" has no id`);
}

function schemaOperation({ type, definition, label, property }: Fields) {
  const operation =
    type === "schema"
      ? { ...(definition as object), op: "create_schema" }
      : { op: "create_index", label, property };
  return operation as SchemaRecord["operation"];
}

function checkedProperties(given: JsonObject, isLossless: boolean): JsonObject {
  const properties: Record<string, JsonValue> = {};
  for (const name of Object.keys(given)) {
    const value = given[name] as JsonValue;
    try {
      if (value === null && !isLossless) continue;
      const key = isLossless && name.startsWith("$$") ? name : storedName(name);
      if (typeof value !== "object") setOwn(properties, key, value);
      else setOwn(properties, key, toStored(isLossless ? fromStored(value) : fromApoc(value)));
    } catch (error) {
      if (!(error instanceof ValueError || error instanceof SyntaxError)) throw error;
      throw new RecordError(`property ${shown(name)}: ${error.message}`);
    }
  }
  return properties;
}
