/** Sends long lists of maps to a query thread without an object for each, which is slow to clone. */

import type { JsonObject, JsonValue } from "../../../base/index.ts";
import {
  fromStored,
  fromStoredMap,
  plainName,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ParameterTable, StatementText } from "./protocol.ts";

const ROWS_MIN = 64;

/** Moves each long list of maps with the same keys from `parameters` to `tables`. */
export function withTables<S extends StatementText>(statement: S): S {
  let packed = statement;
  for (const name in statement.parameters) {
    const rows = statement.parameters[name];
    const table = Array.isArray(rows) && rows.length >= ROWS_MIN ? toTable(name, rows) : undefined;
    if (table === undefined) continue;
    const { parameters, tables = [] } = packed;
    packed = { ...packed, parameters: { ...parameters, [name]: [] }, tables: [...tables, table] };
  }
  return packed;
}

function toTable(name: string, rows: readonly JsonValue[]): ParameterTable | undefined {
  const keys = isObject(rows[0]) ? Object.keys(rows[0]) : [];
  // A key with `$` is a type tag or is escaped.
  if (keys.length === 0 || keys.some((key) => key.startsWith("$"))) return undefined;
  const values: JsonValue[] = [];
  for (const row of rows) {
    if (!isObject(row)) return undefined;
    let count = 0;
    for (const key in row) {
      if (key !== keys[count++]) return undefined;
      values.push(row[key] as JsonValue);
    }
    if (count < keys.length) return undefined;
  }
  return { name, keys, values };
}

const isObject = (value: JsonValue | undefined): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** All parameters of a statement as Cypher values. */
export function parametersOf({ parameters, tables }: StatementText): ValueMap {
  const plain = fromStoredMap(parameters);
  if (tables === undefined) return plain;
  return new Map([...plain, ...tables.map((one) => [plainName(one.name), rowsOf(one)] as const)]);
}

function rowsOf({ keys, values }: ParameterTable): Value {
  const rows: ValueMap[] = [];
  for (let at = 0; at < values.length;) {
    const row = new Map<string, Value>();
    for (const key of keys) row.set(key, fromStored(values[at++] as JsonValue));
    rows.push(row);
  }
  return rows;
}
