/** Reads the lossless format and APOC's JSON Lines. */
import type { JsonObject, JsonValue } from "../../base/index.js";
import { ValueError } from "../../values/error.js";
import { constructPoint } from "../../values/geometry.js";
import type { Value } from "../../values/index.js";
import { fromStored, setOwn, storedName, toStored } from "../../values/stored.js";
import { inputError, RecordError, shown } from "../errors.js";
import type { InputFile } from "../input-file.js";
import { type DumpLine, FORMAT_NAME, FORMAT_VERSION, typeOfLine } from "../jsonl.js";
import { copyLine } from "../quoting.js";
import type { SqlUnit } from "../tables/sql-unit.js";
import {
  ENTITY_KINDS,
  type EntityKind,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type Put,
  type SchemaRecord,
  toBadRow,
} from "./graph-input.js";

type Fields = Readonly<Record<string, unknown>>;

const TABLE_LINES: readonly unknown[] = ["sql", "table", "row"];
const OTHER_LINES: readonly unknown[] = [...TABLE_LINES, "header", "schema", "index", "end"];
/** Long lines are cheaper to skip than to parse. */
const SKIPPABLE: readonly unknown[] = [...ENTITY_KINDS, "row"];

export class JsonlInput implements GraphInput {
  readonly kinds = ENTITY_KINDS;
  readonly size: number;
  /** True if the file begins with the header of the lossless format. */
  readonly isLossless: boolean;
  schema: SchemaRecord[] = [];
  readonly #file: InputFile;

  constructor(file: InputFile) {
    this.#file = file;
    this.size = file.size;
    const [[, first] = [0, ""]] = this.#lines();
    if (/^\[|^\{\s*$|^\{\s*"nodes"\s*:/.test(first))
      throw inputError(
        file.path,
        "it is one JSON document, not one node or relationship per line",
        "export it with APOC's default jsonFormat, JSON_LINES",
      );
    const { format, version } = /"header"/.test(first) ? parseOrEmpty(first) : ({} as Fields);
    this.isLossless = format === FORMAT_NAME;
    if (this.isLossless && version !== FORMAT_VERSION)
      throw inputError(file.path, `its format has version ${version}`, "use a newer release");
  }

  *read(kind: EntityKind): Generator<GraphRecord> {
    const file = this.#file.path;
    const schema: SchemaRecord[] = [];
    let lastType: unknown;
    for (const [line, text] of this.#lines()) {
      lastType = typeOfLine(text);
      if (lastType !== kind && SKIPPABLE.includes(lastType)) continue;
      try {
        const fields = parseLine(this.isLossless ? text : withTypedNumbers(text));
        lastType = fields.type;
        if (lastType === kind) yield { file, line, chars: text.length, put: this.#put(fields) };
        else if (lastType === "schema" || lastType === "index")
          schema.push({ file, line, operation: schemaOperation(fields) });
        else if (![...ENTITY_KINDS, ...OTHER_LINES].includes(lastType))
          throw new RecordError('its "type" is neither "node" nor "relationship"');
      } catch (error) {
        // A line of no known kind is reported in the pass over the nodes.
        if (lastType === kind || kind === "node") yield toBadRow(file, line, error);
      }
    }
    this.schema = schema;
    if (this.isLossless && lastType !== "end")
      throw inputError(file, "it is truncated: the end line is missing", "export it again");
  }

  /** The definitions and rows of the tables. */
  *sqlUnits(): Generator<SqlUnit> {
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

  #put(fields: Fields): Put {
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

const isMap = (value: unknown): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const isRow = (values: unknown): values is readonly (string | null)[] =>
  Array.isArray(values) && values.every((one) => one === null || typeof one === "string");

function parseLine(text: string): Fields {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw new RecordError(`it is not JSON: ${(error as Error).message.slice(0, 100)}`);
  }
  if (isMap(parsed)) return parsed;
  throw new RecordError("it is not a JSON object");
}

function parseOrEmpty(text: string): Fields {
  try {
    return parseLine(text);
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

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?/g;

/** Tags the numbers whose type or digits `JSON.parse` would lose, such as `1.0` and `2^63 - 1`. */
function withTypedNumbers(text: string): string {
  if (!/\.0+(?!\d)|\d{16}|\d[eE]/.test(text)) return text;
  return text.replace(STRING_OR_NUMBER, (token: string, at: number) => {
    if (token.startsWith('"') || /"\$float":\s*$/.test(text.slice(Math.max(0, at - 12), at)))
      return token;
    const isSafe = Number.isSafeInteger(Number(token));
    if (/[.eE]/.test(token)) return isSafe ? `{"$float":"${token}"}` : token;
    return isSafe ? token : `{"$int":"${token}"}`;
  });
}

const TAG = /^\$(float|int|date|time|localtime|datetime|localdatetime|duration|point|bytes)$/;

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

/** APOC writes a point as a map. Tags are honoured too, for lines cut from a lossless file. */
function fromApoc(value: JsonValue): Value {
  if (Array.isArray(value)) return value.map(fromApoc);
  if (!isMap(value)) return fromStored(value);
  const entries = Object.entries(value);
  if (entries.length === 1 && TAG.test(entries[0]?.[0] ?? "")) return fromStored(value);
  const map = new Map(entries.map(([key, item]) => [key, fromApoc(item)]));
  const isPoint =
    /^(wgs-84|cartesian)(-3d)?$/.test(String(value.crs)) &&
    entries.length >= 3 &&
    entries.every(([key]) => /^(crs|[xyz]|latitude|longitude|height)$/.test(key));
  return isPoint ? constructPoint(new Map([...map].filter(([, item]) => item !== null))) : map;
}
