import { invertNames, renameKeys } from "../../../base/index.ts";
import type { ForeignKey, TableDefinition, VersionedTable } from "./definition.ts";

/** The stored names of fields, also of nested objects, where they differ from the code's. */
const STORED_NAMES = {
  keyspace: "space",
  storageName: "lookUp",
  parentKeyspace: "target",
  missingValue: "missing",
  referencedBy: "referredBy",
  dependencies: "uses",
} as const;
const CODE_NAMES = invertNames(STORED_NAMES);

const EVENTS = ["onDelete", "onUpdate"] as const;

/** Released versions treat an unknown action as SET NULL, so RESTRICT is stored as NO ACTION and a flag. */
type StoredForeignKey = ForeignKey & { readonly restricts?: readonly (typeof EVENTS)[number][] };

const actionsOf = (events: readonly string[], action: ForeignKey["onDelete"]) =>
  Object.fromEntries(events.map((event) => [event, action]));

function toStored(foreign: ForeignKey): StoredForeignKey {
  const restricts = EVENTS.filter((event) => foreign[event] === "restrict");
  return restricts.length === 0
    ? foreign
    : { ...foreign, ...actionsOf(restricts, "none"), restricts };
}

const fromStored = ({ restricts = [], ...foreign }: StoredForeignKey): ForeignKey => ({
  ...foreign,
  ...actionsOf(restricts, "restrict"),
});

const withForeignKeys = (table: TableDefinition, map: (key: ForeignKey) => ForeignKey) =>
  table.foreign === undefined ? table : { ...table, foreign: table.foreign.map(map) };

/** Omits `version`, because decoding takes it from the stored row. */
export function encodeDefinition(table: TableDefinition & { readonly version?: number }): string {
  const { version: _, ...definition } = table;
  const stored = renameKeys(withForeignKeys(definition, toStored), STORED_NAMES);
  return JSON.stringify([JSON.stringify(stored)]);
}

export function decodeDefinition(data: string, version: number): VersionedTable {
  const [text] = JSON.parse(data) as readonly [string];
  const stored = renameKeys(JSON.parse(text), CODE_NAMES) as TableDefinition;
  return { ...withForeignKeys(stored, fromStored), version };
}
