import type { Column, ConnectionResult } from "../api/connection.ts";
import type { PackedResult } from "../format/command.ts";

export const NO_RESULT = toResult([0, 0]);

export function toResult(packed: PackedResult): ConnectionResult {
  const [changes, rowid, , rows = []] = packed;
  return { columns: columnsOf(packed), rows, changes, lastInsertRowid: BigInt(rowid) };
}

export function columnsOf([, , names = [], , types]: PackedResult): Column[] {
  return names.map((name, at) => ({ name, declaredType: types?.[at] ?? null }));
}
