import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { setOwn } from "../../../storage/values/stored.ts";
import { RecordError, shown } from "../errors.ts";
import { parseApocCell } from "../import/apoc-values.ts";
import { parseText, type TextStyle, type TextType } from "../typed-text.ts";
import type { ColumnStats } from "./column-stats.ts";
import type { GraphHeader } from "./graph-header.ts";
import type { Fields } from "./header-line.ts";
import { convertValue, storedValue, textOf } from "./json-values.ts";
import type { Field, StoredColumn } from "./stored-column.ts";
import type { JsonValues } from "./table.ts";

export interface PropertyColumn {
  readonly at: number;
  readonly name: string;
  readonly key: string;
  type: TextType;
  readonly isList: boolean;
  readonly dimensions: number | undefined;
  /** A value in JSON's notation is a list or a point. */
  readonly mayBeJson: boolean;
  /** Undefined if the type is declared. */
  readonly stats: ColumnStats | undefined;
  readonly style: TextStyle;
  /** The stored values of the property decide its type, and `type` does not. */
  readonly isStored: boolean;
  readonly isKey: boolean;
  /** Its JSON values are not converted. `type` is `json` unless they all have one scalar type. */
  readonly keepsTypes: boolean;
  /** `type` applies also to JSON values that are not strings. A decimal separator alone does not ask for that. */
  readonly convertsAll: boolean;
}

interface ReaderOptions {
  readonly style: GraphHeader["style"];
  readonly arrayDelimiter: string;
  readonly note: (column: string, message: string) => void;
}

/** The columns of a row that have stored types, by their position. */
type Stored = ReadonlyMap<number, StoredColumn> | undefined;

/** Reads the properties of a row. Its methods throw `RecordError`. */
export class PropertyReader {
  readonly #columns: readonly PropertyColumn[];
  readonly #options: ReaderOptions;

  constructor(columns: readonly PropertyColumn[], options: ReaderOptions) {
    this.#columns = columns;
    this.#options = options;
  }

  /** @param untyped - receives the fields that have stored types */
  fromCsv(fields: Fields, stored: Stored, untyped: Field[]): Record<string, JsonValue> {
    const values: Record<string, JsonValue> = {};
    for (const column of this.#columns) {
      const text = fields[column.at] ?? null;
      // APOC writes a missing property as an empty string.
      if (text === null || (text === "" && this.#options.style === "APOC")) continue;
      try {
        const field = stored?.get(column.at)?.read(text);
        if (field !== undefined) untyped.push(field);
        // Until its entity is known, a doubtful key must match as text.
        let value = field?.value;
        if (value === undefined) value = field && column.isKey ? text : this.#parse(text, column);
        if (value !== null) addValue(values, column, value);
      } catch (error) {
        throw inColumn(column, error);
      }
    }
    return values;
  }

  /** @param nulls - receives the properties that the record removes */
  fromJson(values: JsonValues, stored: Stored, nulls: string[]): JsonObject {
    const properties: Record<string, JsonValue> = {};
    for (const column of this.#columns) {
      const given = values[column.at];
      if (given === undefined) continue;
      try {
        const key = typeof given === "string" ? stored?.get(column.at)?.read(given) : undefined;
        const value = key?.value ?? this.#convert(given, column);
        if (value === null) nulls.push(column.key);
        else addValue(properties, column, value);
      } catch (error) {
        throw inColumn(column, error);
      }
    }
    return properties;
  }

  #convert(value: JsonValue, column: PropertyColumn): JsonValue {
    const { type, isList, keepsTypes, convertsAll, style } = column;
    if (keepsTypes || value === null) return storedValue(value);
    if (typeof value === "string") return this.#parse(value, column);
    if (isList)
      return checkList(
        column,
        textOf(value),
        (Array.isArray(value) ? value : [value]).map((item) => convertValue(item, type, style)),
      );
    return convertsAll ? convertValue(value, type, style) : storedValue(value);
  }

  #parse(text: string, column: PropertyColumn): JsonValue {
    const { name, type, isList, mayBeJson, style } = column;
    const json = mayBeJson ? parseApocCell(text) : undefined;
    if (json !== undefined) {
      if (!isList)
        this.#options.note(name, "values in JSON's notation are read as lists and points");
      return json;
    }
    if (type === "boolean" && this.#options.style === "neo4j-admin" && /^(t|y|yes|1)$/i.test(text))
      this.#options.note(
        name,
        `${shown(text)} is read as true, although neo4j-admin reads it as false`,
      );
    if (!isList) return parseText(text, type, style);
    if (text === "") return null;
    if (/^\s*\[.*\]\s*$/s.test(text))
      this.#options.note(
        name,
        `the values look like lists in brackets, but the brackets are kept; write a${this.#options.arrayDelimiter}b, or JSON under the type json`,
      );
    const items = text
      .split(this.#options.arrayDelimiter)
      .map((item) => parseText(item, type, style));
    return checkList(column, text, items);
  }
}

function checkList({ dimensions }: PropertyColumn, text: string, items: JsonValue[]): JsonValue {
  if (items.length !== (dimensions ?? items.length))
    throw new RecordError(`the vector has ${items.length} of ${dimensions} dimensions`);
  if (!items.includes(null)) return items;
  throw new RecordError(`the list ${shown(text)} has an empty element`);
}

function addValue(target: Record<string, JsonValue>, { key }: PropertyColumn, value: JsonValue) {
  if (Object.hasOwn(target, key)) throw new RecordError("two columns have a value");
  setOwn(target, key, value);
}

const inColumn = ({ name }: PropertyColumn, error: unknown): unknown =>
  error instanceof RecordError ? new RecordError(`column ${shown(name)}: ${error.message}`) : error;
