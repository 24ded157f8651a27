/** Keys identify entities by their values, where element ids do not. */
import type { JsonValue } from "../../../base/index.ts";
import { valueKey } from "../../../storage/canonical.ts";
import { storedName } from "../../../storage/values/stored.ts";
import { shown, usageError } from "../errors.ts";
import type { ImportOptions } from "../options.ts";
import type { Put } from "./graph-input.ts";

export interface EntityKey {
  /** A label or a relationship type. */
  readonly label: string;
  /** For a relationship, `from` and `to` are its endpoints. `ALL` stands for all properties. */
  readonly properties: readonly string[];
  /** Named by `--key`, rather than taken from an id column. */
  readonly isDeclared?: boolean;
  /** The id group of a column `:ID`; empty if it names none. */
  readonly group?: string | undefined;
}

export const ALL = "";
export const ENDPOINTS: readonly string[] = ["from", "to"];

export function declaredKeys({ key = [] }: ImportOptions): readonly EntityKey[] {
  const labels = new Set<string>();
  return [key].flat().map((text) => {
    const [, label = "", list = ""] = /^([^:]+):(.+)$/s.exec(text) ?? [];
    const properties = list.split(",").map((name) => name.trim());
    if (properties.includes(""))
      throw usageError(
        `${shown(text)} is not a key`,
        "pass --key Label:property or --key TYPE:from,to",
      );
    if (labels.has(label))
      throw usageError(`${label} has two keys`, "list the properties of one key with commas");
    labels.add(label);
    return { label, properties, isDeclared: true };
  });
}

export const keyName = ({ label, properties }: EntityKey): string =>
  `${label}:${properties.join()}`;

export const covers = ({ label }: { readonly label: string }, put: Put): boolean =>
  put.op === "put_edge" ? put.type === label : put.labels?.includes(label) === true;

/** 1, 1.0 and "1" have the same text, because the type of a column depends on its other values. */
export function valueText(value: JsonValue): string {
  if (typeof value !== "object") return String(value);
  const text = valueKey(value);
  return /^\{"\$\w+":"([^"]*)"\}$/.exec(text)?.[1] ?? text;
}

export function keyValues({ properties }: EntityKey, put: Put): JsonValue[] {
  const own = put.properties ?? {};
  return properties.map((name) => {
    if (put.op === "put_edge" && (name === "from" || name === "to")) return put[name];
    if (name === ALL)
      return JSON.stringify(
        Object.keys(own)
          .sort()
          .map((one) => [one, valueText(own[one] ?? null)]),
      );
    return Object.hasOwn(own, storedName(name)) ? (own[storedName(name)] ?? null) : null;
  });
}

/** @returns undefined if the entity lacks one of the values */
export function keyText(key: EntityKey, put: Put): string | undefined {
  const values = keyValues(key, put);
  return values.includes(null)
    ? undefined
    : JSON.stringify([put.op, keyName(key), ...values.map(valueText)]);
}

export const hasSameKey = (key: EntityKey, stored: Put, put: Put): boolean =>
  covers(key, stored) && keyText(key, stored) === keyText(key, put);
