import { TABLES, type TableLock, type WriteSet } from "../../sql/index.ts";
import { rowKey } from "../../txn/coordinator/row-footprint.ts";
import type { Execution, LockMode, LockSet } from "../../txn/index.ts";
import type { ChosenRow } from "./chosen-rows.ts";

/** A table is locked by the key of its definition, so DDL counts as a write to the locked key. */
export const tableKey = (table: string): string => rowKey(TABLES, table);

type Modes = { [Mode in LockMode]?: string[] };

function add(locks: Modes, mode: LockMode, key: string): void {
  const keys = locks[mode];
  if (keys === undefined) locks[mode] = [key];
  else keys.push(key);
}

const rowMode = ({ isShared }: ChosenRow): LockMode => (isShared ? "row share" : "exclusive");

/**
 * The locks that a statement waits for.
 * @param known - the table locks of the prepared statement
 * @param isDdl - DDL needs no row locks: its table locks exclude every writer of the rows
 */
export function statementLocks(
  changes: WriteSet,
  known: readonly TableLock[],
  chosen: readonly ChosenRow[],
  isDdl: boolean,
): LockSet {
  const locks: Modes = {};
  for (const { table, mode } of tableLocksOf(changes, known)) add(locks, mode, tableKey(table));
  if (isDdl) return locks;
  for (const { space, key } of [...changes.rows, ...changes.lockedRows])
    add(locks, "exclusive", rowKey(space, key));
  for (const { space, prefix } of changes.rangeGuards)
    add(locks, "exclusive", rowKey(space, prefix));
  for (const { space, prefix } of changes.insertedRanges)
    add(locks, "row share", rowKey(space, prefix));
  for (const row of chosen) if (row.waits) add(locks, rowMode(row), rowKey(row.space, row.key));
  return locks;
}

/**
 * Adds the locks that keep written and guarded definitions unchanged. A weaker lock is omitted
 * beside an exclusive one, because acquiring it first would invite an upgrade deadlock.
 */
function tableLocksOf(changes: WriteSet, known: readonly TableLock[]): readonly TableLock[] {
  const modes = new Map<string, Set<LockMode>>();
  const lock = (table: string, mode: LockMode): void =>
    void modes.set(table, (modes.get(table) ?? new Set<LockMode>()).add(mode));
  for (const { table, mode } of [...known, ...changes.tableLocks]) lock(table, mode);
  for (const { space, key } of changes.rows) if (space === TABLES) lock(key, "exclusive");
  for (const { space, key } of changes.versionGuards)
    if (space === TABLES && !modes.get(key)?.has("row exclusive")) lock(key, "row share");
  return [...modes].flatMap(([table, all]) => {
    const strongest = EXCLUSIVE_MODES.find((mode) => all.has(mode));
    return (strongest === undefined ? [...all] : [strongest]).map((mode) => ({ table, mode }));
  });
}

const EXCLUSIVE_MODES: readonly LockMode[] = ["access exclusive", "exclusive"];

/** The locks of `NOWAIT` and `SKIP LOCKED`. A refusal lists all locked rows of their tables. */
export function noWaitLocks(chosen: readonly ChosenRow[]): Execution["noWait"] {
  const rows = chosen.filter(({ waits }) => !waits);
  if (rows.length === 0) return undefined;
  const locks: Modes = {};
  for (const row of rows) add(locks, rowMode(row), rowKey(row.space, row.key));
  const prefixes = [...new Set(rows.map(({ space }) => rowKey(space, "")))];
  const mode = locks.exclusive === undefined ? "row share" : "exclusive";
  return { locks, report: { mode, prefixes } };
}
