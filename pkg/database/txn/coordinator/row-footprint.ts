import type { RowCommand } from "../../../storage/index.ts";

/** The lock and validation key of a table row or an index entry. */
export const rowKey = (space: string, key: string): string => `${space}\0${key}`;

/** The validation key of a scan: every write to the keyspace changes it. */
export const keyspaceKey = (space: string): string => `*${space}`;

/** The keys that a row command may change. */
export function rowFootprint({ rows, drop = [] }: RowCommand): string[] {
  const spaces = new Set(drop);
  const keys: string[] = [];
  for (const step of rows) {
    if (!("key" in step) || step.data === undefined) continue;
    keys.push(rowKey(step.space, step.key));
    spaces.add(step.space);
  }
  for (const space of spaces) keys.push(keyspaceKey(space));
  return keys;
}
