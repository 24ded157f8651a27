import {
  groupingKey,
  integerIfWhole,
  isList,
  isMap,
  typeName,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ProcedureField } from "../context.ts";
import { type CypherError, runtimeError } from "../errors.ts";

/** An optional argument whose default is the empty map. */
export const optionalMap = (name: string): ProcedureField => ({
  name,
  type: "MAP",
  default: new Map(),
});

/** Declares arguments or columns from their names and types. */
export const fields = (types: Readonly<Record<string, string>>): ProcedureField[] =>
  Object.entries(types).map(([name, type]) => ({ name, type }));

export const badArgument = (message: string): CypherError =>
  runtimeError("ArgumentError", "InvalidArgumentValue", message);

export function checkName(name: Value): string {
  if (typeof name === "string" && name !== "") return name;
  throw badArgument("A label or relationship type must be a STRING that is not empty");
}

/** The `config` argument of a procedure. A null value counts as absent. */
export class Config<Key extends string> {
  readonly #map: ValueMap;

  /** @throws CypherError for a key that is not among `keys` */
  constructor(config: Value | undefined, keys: readonly Key[]) {
    this.#map = (config as ValueMap | null | undefined) ?? new Map();
    for (const key of this.#map.keys()) {
      if (keys.includes(key as Key)) continue;
      throw badArgument(`The config key ${key} is not supported: use ${keys.join(", ")}`);
    }
  }

  get(key: Key): Value {
    return this.#map.get(key) ?? null;
  }

  boolean(key: Key, otherwise: boolean): boolean {
    const value = this.get(key) ?? otherwise;
    return typeof value === "boolean" ? value : this.#refuse(key, "a BOOLEAN");
  }

  string(key: Key): string {
    const value = this.get(key) ?? "";
    return typeof value === "string" ? value : this.#refuse(key, "a STRING");
  }

  strings(key: Key): readonly string[] {
    const value = this.get(key) ?? [];
    const isValid = isList(value) && value.every((item) => typeof item === "string");
    return isValid ? value : this.#refuse(key, "a LIST<STRING>");
  }

  map(key: Key): ValueMap {
    const value = this.get(key) ?? new Map();
    return isMap(value) ? value : this.#refuse(key, "a MAP");
  }

  includes(key: Key, value: Value): boolean {
    const list = this.get(key) ?? [];
    if (!isList(list)) return this.#refuse(key, "a LIST");
    return list.map(groupingKey).includes(groupingKey(value));
  }

  count(key: Key, otherwise: number, least: number): number {
    const value = integerIfWhole(this.get(key) ?? otherwise);
    const isInteger = typeof value === "bigint" || Number.isSafeInteger(value);
    if (!isInteger) return this.#refuse(key, "an INTEGER");
    if (Number(value) < least) throw badArgument(`${key} must be ${least} or more`);
    return Number(value);
  }

  /** A count or depth, for which -1 means no limit. */
  limit(key: Key, otherwise = Infinity): number {
    if (this.get(key) === null) return otherwise;
    const value = this.count(key, 0, -Infinity);
    if (value < -1) throw badArgument(`${key} must be -1 for no limit, or 0 or more`);
    return value === -1 ? Infinity : value;
  }

  #refuse(key: Key, expected: string): never {
    throw badArgument(`The config key ${key} must be ${expected}, not ${typeName(this.get(key))}`);
  }
}
