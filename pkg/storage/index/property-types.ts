/**
 * The types that a property type constraint can require. A value's type is read from its stored
 * JSON without parsing dates or zones, so that every replica decides alike. The names and their
 * order are part of the format (level 5).
 */

import type { JsonValue } from "../../base/index.ts";

const SCALAR_TYPES: readonly string[] = [
  "BOOLEAN",
  "STRING",
  "INTEGER",
  "FLOAT",
  "DATE",
  "LOCAL TIME",
  "ZONED TIME",
  "LOCAL DATETIME",
  "ZONED DATETIME",
  "DURATION",
  "POINT",
];

const listOf = (item: string): string => `LIST<${item} NOT NULL>`;

const PROPERTY_TYPES: readonly string[] = [...SCALAR_TYPES, ...SCALAR_TYPES.map(listOf)];

/** What a union may consist of, for error messages. */
export const PROPERTY_TYPES_TEXT: string = `${SCALAR_TYPES.join(", ")}, ${listOf("one of these")}, or a union of them with |`;

const TAG_TYPES: ReadonlyMap<string, string> = new Map([
  ["$int", "INTEGER"],
  ["$float", "FLOAT"],
  ["$date", "DATE"],
  ["$localtime", "LOCAL TIME"],
  ["$time", "ZONED TIME"],
  ["$localdatetime", "LOCAL DATETIME"],
  ["$datetime", "ZONED DATETIME"],
  ["$duration", "DURATION"],
  ["$point", "POINT"],
  ["$bytes", "BYTES"],
]);

/**
 * Sorts the members of a union such as `FLOAT | INTEGER` and removes duplicates.
 * @returns undefined if a member is not a type that a constraint can require
 */
export function canonicalPropertyType(union: string): string | undefined {
  const members = union.split("|").map((member) => member.trim());
  if (!members.every((member) => PROPERTY_TYPES.includes(member))) return undefined;
  return PROPERTY_TYPES.filter((type) => members.includes(type)).join(" | ");
}

/** @param union - in canonical form */
export function hasPropertyType(stored: JsonValue, union: string): boolean {
  const members = union.split(" | ");
  if (Array.isArray(stored) && stored.length === 0)
    return members.some((member) => member.startsWith("LIST<"));
  return members.includes(propertyTypeOf(stored));
}

/** The type of a stored value, which need not be one that a constraint can require. */
export function propertyTypeOf(stored: JsonValue): string {
  if (stored === null) return "NULL";
  if (typeof stored === "boolean") return "BOOLEAN";
  if (typeof stored === "string") return "STRING";
  if (typeof stored === "number") return Number.isSafeInteger(stored) ? "INTEGER" : "FLOAT";
  if (Array.isArray(stored)) {
    const [item = "NOTHING", other] = new Set(stored.map(propertyTypeOf));
    return other === undefined && SCALAR_TYPES.includes(item)
      ? listOf(item)
      : `LIST<${stored.length === 0 ? item : "ANY"}>`;
  }
  const [tag = "", other] = Object.keys(stored);
  return (other === undefined ? TAG_TYPES.get(tag) : undefined) ?? "MAP";
}
