/**
 * An import derives element ids from keys, as in `Person:42`. An element id never changes, but keys
 * and labels do, so it only suggests which entity has a key.
 */
import { hash } from "node:crypto";
import type { JsonValue } from "../../../base/index.ts";
import { isCanonicalInteger } from "../csv/numbers.ts";
import { type EntityKey, keyText, keyValues, valueText } from "./entity-key.ts";
import { type Put, prefixOf } from "./graph-input.ts";
import type { Lookup, StoredEntity } from "./stored-index.ts";

/** The next id to try for a record whose id belongs to an entity with another key. */
export const alternativeId = (key: EntityKey, put: Put): string =>
  `${put.id}~${hash("sha256", keyText(key, put) ?? "", "base64url").slice(0, 10)}`;

export const originalId = (id: string): string => id.replace(/(~[\w-]{10})+$/, "");

/** Whether a stored value can have been read from this text of an id column. */
export function isReadFrom(value: JsonValue, text: string): boolean {
  if (value === null) return false;
  // The id of a JSON record keeps its whitespace, and that of a CSV row does not.
  if (typeof value === "string") return value === text || value.trim() === text;
  const own = valueText(value).trim();
  if (own === text) return true;
  if (isCanonicalInteger(own) && isCanonicalInteger(text)) return false;
  if (!Number.isNaN(Number(own))) return Number(own) === Number(text.replace(",", "."));
  // Another notation, such as 01.02.2026, cannot be compared without the options of that import.
  return own.replace(/\d/g, "0") !== text.replace(/\d/g, "0");
}

/** An id column is unique only within its `--id-prefix` and its id group of `neo4j-admin`. */
export function isOfOtherGroup(
  [id, labels, from = "", to = ""]: StoredEntity,
  { key, put }: Lookup,
  idPrefix: string,
): boolean {
  if (put.op === "put_edge") return differInGroup(from, put.from) || differInGroup(to, put.to);
  const ownGroups = key.group && key.group !== key.label ? [key.group] : labels;
  if (ownGroups.some((group) => id.startsWith(idPrefix + prefixOf(group)))) return false;
  if (idPrefix !== "") return true;
  const suffix = `:${valueText(keyValues(key, put)[0] ?? null)}`;
  // A plain file has no id group, so only a prefix before a label sets a node apart from it.
  const groups = key.group === undefined ? labels : [""];
  return groups.some((group) => originalId(id).endsWith(group + suffix));
}

const differInGroup = (one: string, other: string): boolean =>
  one.includes(":") && other.includes(":") && one.split(":")[0] !== other.split(":")[0];
