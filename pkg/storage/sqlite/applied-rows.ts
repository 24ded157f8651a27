import { crc32 } from "node:zlib";
import type { LogIndex, Position } from "../../base/index.ts";
import type { AppliedRow, AppliedRows } from "../apply/state-engine.ts";
import type { Change, Effect } from "../graph/graph.ts";
import { checkAfter, checkLimit, toChanges } from "../graph/queries.ts";
import { corruptionError, guardRead } from "../integrity/corruption.ts";
import { COMPRESSED_BYTES_MIN, compressBytes, expandText } from "./compressed-text.ts";
import type { Connection, Statement } from "./connection.ts";
import { readState } from "./schema.ts";

const COLUMNS =
  'first_index AS "firstIndex", last_index AS "lastIndex", requests, results, effects';

/** A row as SQLite returns it. Its checksums cover the expanded texts. */
interface StoredRow extends Omit<AppliedRow, "results" | "effects"> {
  readonly results: string | Buffer;
  readonly effects: string | Buffer;
}

function expanded(row: StoredRow): AppliedRow {
  return { ...row, results: expandText(row.results), effects: expandText(row.effects) };
}

/** The `applied` table, which every model has; see `AppliedRow`. */
export class SqliteRows implements AppliedRows {
  readonly #connection: Connection;
  readonly #compresses: boolean;
  readonly #append: Statement;
  readonly #covering: Statement;
  readonly #delete: Statement;
  readonly #drop: Statement;
  readonly #newest: Statement;
  /** Tracked outside the table, so that lost trailing rows are detected. */
  #lastRow = 0;

  /** @param compresses - whether long results and effects are written compressed */
  constructor(connection: Connection, compresses = false) {
    this.#connection = connection;
    this.#compresses = compresses;
    this.#append = connection.prepare("INSERT INTO applied VALUES (?, ?, ?, ?, ?)");
    this.#covering = connection.prepare(
      `SELECT ${COLUMNS} FROM applied WHERE last_index >= ? ORDER BY last_index LIMIT 1`,
    );
    this.#newest = connection.prepare("SELECT max(last_index) FROM applied").pluck();
    this.#delete = connection.prepare("DELETE FROM applied WHERE last_index = ?");
    this.#drop = connection.prepare("DELETE FROM applied WHERE last_index <= ?");
  }

  get lastRow(): number {
    return this.#lastRow;
  }

  /** @param lastRow - see `EngineState.lastRow` */
  reload(lastRow: number | undefined): void {
    this.#lastRow = lastRow ?? (this.#newest.get() as number | null) ?? 0;
  }

  appendApplied(row: AppliedRow): void {
    this.#insert(row, this.#lastRow);
    this.#lastRow = row.lastIndex;
  }

  /** Changes the results or effects of a row. A corrupt row stays, so that a scrub reports it. */
  rewrite(lastIndex: number, change: (row: AppliedRow) => AppliedRow): void {
    const old = expanded(this.#covering.get(lastIndex) as StoredRow);
    if (!isValidRow(old)) return;
    const row = change(old);
    if (row.results === old.results && row.effects === old.effects) return;
    const before = SEAL.exec(row.requests)?.[3];
    // Unlike an update, a delete merges the pages that it leaves nearly empty.
    this.#delete.run(lastIndex);
    const requests = row.requests.replace(SEAL, "]");
    this.#insert({ ...row, requests }, before === undefined ? undefined : Number(before));
  }

  /** @param before - the last index of the previous row; undefined for a row without checksums */
  #insert(
    { lastIndex, firstIndex, requests, ...texts }: AppliedRow,
    before: number | undefined,
  ): void {
    // A long text is converted to UTF-8 once, for both its checksum and its compression.
    const encoded = (text: string): string | Buffer =>
      this.#compresses && text.length >= COMPRESSED_BYTES_MIN ? Buffer.from(text) : text;
    const stored = (value: string | Buffer): string | Buffer =>
      typeof value === "string" ? value : compressBytes(value);
    const results = encoded(texts.results);
    const effects = encoded(texts.effects);
    const sealed = before === undefined ? requests : seal({ requests, results, effects }, before);
    this.#append.run(lastIndex, firstIndex, sealed, stored(results), stored(effects));
  }

  appliedRow(index: number): AppliedRow | undefined {
    const row = this.#covering.get(index) as StoredRow | undefined;
    return row && verifyAppliedRow(expanded(row));
  }

  /** The rows that end after log index `above`, oldest first, without results and effects. */
  *requestRows(above: number): Iterable<AppliedRow> {
    const rows = this.#connection
      .prepare(
        `SELECT first_index AS "firstIndex", last_index AS "lastIndex", requests, '' AS results,
         '' AS effects FROM applied WHERE last_index > ? ORDER BY last_index`,
      )
      .iterate(above) as IterableIterator<AppliedRow>;
    for (const row of rows) yield verifyRequests(row);
  }

  dropApplied(upTo: number): void {
    this.#drop.run(upTo);
  }
}

const SLICE_ROWS_MAX = 17;
const SLICE_BYTES_MAX = 4 * 1024 * 1024;

/** A slice that is not the last has at least two rows. */
function readSlice(rows: Iterable<StoredRow>): {
  readonly rows: StoredRow[];
  readonly isEnd: boolean;
} {
  const slice: StoredRow[] = [];
  let bytes = 0;
  for (const row of rows) {
    slice.push(row);
    bytes += row.results.length + row.effects.length;
    if (slice.length > 1 && bytes > SLICE_BYTES_MAX) return { rows: slice, isEnd: false };
  }
  return { rows: slice, isEnd: slice.length < SLICE_ROWS_MAX };
}

/**
 * Scans all rows in batches, verifying their checksums and their links to the previous row.
 * @throws StateMachineError `STORAGE_DAMAGED`
 */
export function* checkedRows(
  connection: Connection,
  { floor, lastRow }: RetainedRange,
): Iterable<void> {
  const slice = connection.prepare(
    `SELECT ${COLUMNS} FROM applied WHERE last_index >= ? ORDER BY last_index LIMIT ${SLICE_ROWS_MAX}`,
  );
  // Batches overlap by one row, so that a row lost between two batches is detected.
  let from = -1;
  for (;;) {
    const { rows, isEnd } = readSlice(slice.iterate(from) as Iterable<StoredRow>);
    const retained = { floor: Math.max(floor, from), lastRow: isEnd ? lastRow : undefined };
    // Rows are expanded one at a time, because each may be large.
    for (const { lastIndex } of verifyRows(rows, retained)) from = lastIndex;
    yield;
    if (isEnd) return;
  }
}

/** Returns the first row that ends after log index `after`, without verifying its checksums. */
export function nextRow(connection: Connection, after: number): AppliedRow | undefined {
  const row = connection
    .prepare(`SELECT ${COLUMNS} FROM applied WHERE last_index > ? ORDER BY last_index LIMIT 1`)
    .get(after) as StoredRow | undefined;
  return row && expanded(row);
}

/**
 * Reads the committed change stream in one read transaction.
 * @throws ReplicationError `COMPACTED`
 */
export function readChanges<E = Effect>(
  connection: Connection,
  rememberedRequestsMax: number,
  after: LogIndex | Position,
  limit: number,
  charsMax?: number,
): Change<E>[] {
  checkLimit(limit);
  return guardRead(
    connection.transaction(() =>
      changesInSnapshot<E>(connection, rememberedRequestsMax, after, limit, charsMax),
    ),
  );
}

/** `readChanges` for a caller that holds the read transaction. */
export function changesInSnapshot<E = Effect>(
  connection: Connection,
  rememberedRequestsMax: number,
  after: LogIndex | Position,
  limit: number,
  charsMax?: number,
): Change<E>[] {
  const state = readState(connection);
  const index = checkAfter(after, state, rememberedRequestsMax);
  const rows = connection
    .prepare(`SELECT ${COLUMNS} FROM applied WHERE last_index > ? ORDER BY last_index`)
    .iterate(index);
  const retained = { floor: index, lastRow: state?.lastRow };
  const verified = verifyRows(rows as IterableIterator<StoredRow>, retained);
  return toChanges<E>(verified, index, limit, state, charsMax);
}

/**
 * Matches the trailer of a row: two checksums and the last log index of the previous row. The
 * trailer is appended to the JSON array in the `requests` column, so it needs no column of its own.
 * Older releases ignore it, because they read that array only in complete (index, timestamp,
 * request id) triples.
 */
const SEAL = /,"=([0-9a-f]{8}):([0-9a-f]{8}):(\d+)"\]$/;

function seal(
  { requests, results, effects }: Pick<StoredRow, "requests" | "results" | "effects">,
  before: number,
): string {
  const sums = `${hex(crc32(requests, before))}:${hex(crc32(effects, crc32(results)))}`;
  return `${requests.slice(0, -1)},"=${sums}:${before}"]`;
}

function hex(sum: number): string {
  return sum.toString(16).padStart(8, "0");
}

/**
 * Verifies the checksum of a row's `requests` column. A row written by a release without checksums
 * is only checked for valid JSON.
 */
function verifyRequests<R extends AppliedRow>(row: R): R {
  const found = SEAL.exec(row.requests);
  if (found === null) {
    const items: readonly unknown[] = parsed(row, row.requests);
    if (items.length % 3 !== 0) throw corruptRowError(row);
    return row;
  }
  const requests = `${row.requests.slice(0, found.index)}]`;
  if (found[1] !== hex(crc32(requests, Number(found[3])))) throw corruptRowError(row);
  return row;
}

/** @throws StateMachineError `STORAGE_DAMAGED` if the row does not match its checksums */
export function verifyAppliedRow(row: AppliedRow): AppliedRow {
  const found = SEAL.exec(verifyRequests(row).requests);
  if (found === null) {
    parsed(row, row.results);
    parsed(row, row.effects);
  } else if (found[2] !== hex(crc32(row.effects, crc32(row.results)))) throw corruptRowError(row);
  return row;
}

export function isValidRow(row: AppliedRow): boolean {
  try {
    verifyAppliedRow(row);
    return true;
  } catch {
    return false;
  }
}

/** Whether the row has checksums and matches them. */
export function matchesChecksums(row: AppliedRow): boolean {
  return SEAL.test(row.requests) && isValidRow(row);
}

function parsed(row: AppliedRow, text: string) {
  try {
    return JSON.parse(text);
  } catch {
    throw corruptRowError(row);
  }
}

export function areRowsValid(connection: Connection, retained: RetainedRange): boolean {
  try {
    for (const _ of checkedRows(connection, retained));
    return true;
  } catch {
    return false;
  }
}

/** The range of applied rows that must exist. */
interface RetainedRange {
  /** Rows that end at or before this index may have been pruned. */
  readonly floor: number;
  /** Last index of the newest row; undefined if unknown. */
  readonly lastRow: number | undefined;
}

/**
 * Yields each row after verifying its checksums and its link to the previous row.
 * @throws StateMachineError `STORAGE_DAMAGED` for a corrupt or missing row
 */
function* verifyRows(rows: Iterable<StoredRow>, { floor, lastRow = 0 }: RetainedRange) {
  let last: number | undefined;
  for (const stored of rows) {
    const row = expanded(stored);
    const seal = SEAL.exec(verifyAppliedRow(row).requests)?.[3];
    const before = seal === undefined ? undefined : Number(seal);
    if (last !== undefined && row.firstIndex <= last) throw corruptRowError(row);
    if (before !== undefined && (last === undefined ? before > floor : before !== last)) {
      throw missingRowsError(last ?? floor, before);
    }
    last = row.lastIndex;
    yield row;
  }
  if ((last ?? floor) < lastRow) throw missingRowsError(last ?? floor, lastRow);
}

function missingRowsError(after: number, upTo: number) {
  return corruptionError(`the applied row of entries ${after + 1} to ${upTo}`);
}

function corruptRowError({ firstIndex, lastIndex }: AppliedRow) {
  return corruptionError(`the applied row of entries ${firstIndex} to ${lastIndex}`);
}
