/**
 * PostgreSQL's pseudo-types other than `void`. No value has one, so they exist only in the catalog,
 * where tools compare with them: `prorettype = 'trigger'::regtype`.
 */

import type { TypeInfo } from "./types.ts";

export interface PseudoType extends TypeInfo {
  /** Its `typname`. */
  readonly name: string;
  /** 0 unless it is an array. */
  readonly elementOid: number;
}

/** The name, OID, size, category, array type and element type. */
const ROWS: readonly (readonly [string, number, number, string?, number?, number?])[] = [
  ["pg_ddl_command", 32, 8],
  ["table_am_handler", 269, 4],
  ["index_am_handler", 325, 4],
  ["unknown", 705, -2, "X"],
  ["_cstring", 1263, -1, "A", 0, 2275],
  ["record", 2249, -1, "P", 2287],
  ["cstring", 2275, -2, "P", 1263],
  ["any", 2276, 4],
  ["anyarray", 2277, -1],
  ["trigger", 2279, 4],
  ["language_handler", 2280, 4],
  ["internal", 2281, 8],
  ["anyelement", 2283, 4],
  ["_record", 2287, -1, "P", 0, 2249],
  ["anynonarray", 2776, 4],
  ["fdw_handler", 3115, 4],
  ["tsm_handler", 3310, 4],
  ["anyenum", 3500, 4],
  ["anyrange", 3831, -1],
  ["event_trigger", 3838, 4],
  ["anymultirange", 4537, -1],
  ["anycompatiblemultirange", 4538, -1],
  ["anycompatible", 5077, 4],
  ["anycompatiblearray", 5078, -1],
  ["anycompatiblenonarray", 5079, 4],
  ["anycompatiblerange", 5080, -1],
];

function displayNameOf(name: string): string {
  if (name.startsWith("_")) return `${name.slice(1)}[]`;
  // ANY is a reserved word.
  return name === "any" ? '"any"' : name;
}

export const PSEUDO_TYPES: readonly PseudoType[] = ROWS.map(
  ([name, oid, size, category = "P", arrayOid = 0, elementOid = 0]) => ({
    name,
    oid,
    size,
    category,
    arrayOid,
    elementOid,
    displayName: displayNameOf(name),
  }),
);

export const pseudoTypeOfOid = (oid: number): PseudoType | undefined =>
  PSEUDO_TYPES.find((type) => type.oid === oid);

export const pseudoTypeNamed = (name: string): PseudoType | undefined =>
  PSEUDO_TYPES.find((type) => type.name === name || type.displayName === name);
