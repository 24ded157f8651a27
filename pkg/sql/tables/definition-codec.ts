import { invertNames, renameKeys } from "../../base/index.js";
import type { TableDefinition, VersionedTable } from "./definition.js";

/**
 * Maps field names in the code to their names in a stored table definition, where the two differ.
 * Applies to nested objects too.
 */
const STORED_NAMES = {
  keyspace: "space",
  storageName: "lookUp",
  parentKeyspace: "target",
  missingValue: "missing",
  referencedBy: "referredBy",
  dependencies: "uses",
} as const;
const CODE_NAMES = invertNames(STORED_NAMES);

/**
 * Encodes a table definition as a stored row that holds one JSON string. The `version` field is
 * omitted, because decoding takes it from the version of the stored row.
 */
export function encodeDefinition(table: TableDefinition & { readonly version?: number }): string {
  const { version: _, ...definition } = table;
  return JSON.stringify([JSON.stringify(renameKeys(definition, STORED_NAMES))]);
}

export function decodeDefinition(data: string, version: number): VersionedTable {
  const [text] = JSON.parse(data) as readonly [string];
  return { ...(renameKeys(JSON.parse(text), CODE_NAMES) as TableDefinition), version };
}
