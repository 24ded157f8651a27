import type { Column, ConnectionResult } from "../api/connection.js";
import type { PackedResult } from "../format/command.js";

export const NO_RESULT = toResult([0, 0]);

export function toResult(packed: PackedResult): ConnectionResult {
  const [changes, rowid, , rows = []] = packed;
  return { columns: columnsOf(packed), rows, changes, lastInsertRowid: BigInt(rowid) };
}

export function columnsOf([, , names = [], , types]: PackedResult): Column[] {
  return names.map((name, at) => ({ name, declaredType: types?.[at] ?? null }));
}
