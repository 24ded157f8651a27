import { dirname } from "node:path";
import { toLogIndex } from "../../base/index.ts";
import { volumeBytes } from "../../runtime/node/volume.ts";
import { resultUnavailable } from "../../state-machine/check-results.ts";
import type { AppliedRow } from "../apply/state-engine.ts";
import type { SqliteRows } from "./applied-rows.ts";
import type { Connection, Statement } from "./connection.ts";

const MIB = 1024 * 1024;
const DEFAULT_BYTES_MAX = 1024 * MIB;
/** Results are retained for at least as many bytes as in the other kinds of state. */
const RESULT_BYTES_MIN = 32 * MIB;
/** A result up to this length is retained as long as its request id. */
const SHORT_RESULT_CHARS_MAX = 256;
/** A commit trims what it has added and this much more, so that a backlog does not stall writes. */
const BACKLOG_BYTES = MIB;

/** Follows the size of one column of the `applied` table, from a cursor to the newest row. */
class ColumnWindow {
  /** The rows that end at or before this index have left the window. */
  cursor = 0;
  readonly #bytesMax: number;
  readonly #sum: Statement;
  readonly #next: Statement;
  #countedTo = 0;
  #bytes = 0;

  constructor(connection: Connection, column: "effects" | "results", bytesMax: number) {
    const size = `octet_length(${column})`;
    const from = "FROM applied WHERE last_index > ? AND last_index <= ?";
    this.#bytesMax = bytesMax;
    this.#sum = connection.prepare(`SELECT total(${size}) ${from}`).pluck();
    this.#next = connection.prepare(`SELECT last_index, ${size} ${from} ORDER BY 1 LIMIT 1`).raw();
  }

  reset(cursor: number): void {
    this.cursor = cursor;
    this.#countedTo = cursor;
    this.#bytes = 0;
  }

  /** Call before the rows up to this index are deleted. */
  skipTo(index: number): void {
    if (index >= this.#countedTo) this.reset(index);
    if (index <= this.cursor) return;
    this.#bytes -= this.#sum.get(this.cursor, index) as number;
    this.cursor = index;
  }

  /** Yields each row up to `upTo` whose successors fill the window by themselves. */
  *evict(upTo: number, lastRow: number): Generator<number> {
    this.#count(upTo);
    let budget = this.#count(lastRow) + BACKLOG_BYTES;
    while (this.#bytes > this.#bytesMax && budget > 0) {
      const [index, bytes = 0] = (this.#next.get(this.cursor, upTo) ?? []) as [number, number] | [];
      if (index === undefined || this.#bytes - bytes < this.#bytesMax) return;
      this.#bytes -= bytes;
      budget -= bytes;
      this.cursor = index;
      yield index;
    }
  }

  #count(upTo: number): number {
    if (upTo <= this.#countedTo) return 0;
    const added = this.#sum.get(this.#countedTo, upTo) as number;
    this.#countedTo = upTo;
    this.#bytes += added;
    return added;
  }
}

/**
 * ST-120: bounds the effects and the long results in the `applied` table. Request ids stay, so no
 * entry is applied differently, and each replica may have its own bound.
 */
export class HistoryRetention {
  readonly #rows: SqliteRows;
  readonly #effects: ColumnWindow;
  readonly #results: ColumnWindow;
  readonly #bytesMax: number;
  readonly #fileBytes: () => number;

  constructor(
    connection: Connection,
    rows: SqliteRows,
    bytesMax: number = Math.min(
      DEFAULT_BYTES_MAX,
      volumeBytes(dirname(connection.name)) / 10 || Infinity,
    ),
  ) {
    const pages = connection.prepare("PRAGMA page_count").pluck();
    const pageBytes = connection.pragma("page_size", { simple: true }) as number;
    this.#fileBytes = () => (pages.get() as number) * pageBytes;
    this.#bytesMax = bytesMax;
    this.#rows = rows;
    this.#effects = new ColumnWindow(connection, "effects", bytesMax);
    this.#results = new ColumnWindow(connection, "results", Math.max(bytesMax, RESULT_BYTES_MIN));
  }

  /** The change stream has lost the entries up to this index. */
  get changesFrom(): number {
    return this.#effects.cursor;
  }

  reload(changesFrom: number): void {
    this.#effects.reset(changesFrom);
    this.#results.reset(0);
  }

  /** Deletes the rows that have left the idempotency window. */
  dropUpTo(index: number): void {
    this.#effects.skipTo(index);
    this.#results.skipTo(index);
    this.#rows.dropApplied(index);
  }

  /**
   * @param committed - later rows are left alone, because no consumer has seen them yet
   * @returns whether a row was trimmed
   */
  trim(committed: number): boolean {
    if (this.#fileBytes() <= this.#bytesMax) return false;
    const rows = this.#rows;
    let count = 0;
    for (const index of this.#effects.evict(committed, rows.lastRow)) {
      rows.rewrite(index, (row) => ({ ...row, effects: "[]" }));
      count += 1;
    }
    for (const index of this.#results.evict(committed, rows.lastRow)) {
      rows.rewrite(index, withoutLongResults);
      count += 1;
    }
    return count > 0;
  }
}

export function withoutLongResults(row: AppliedRow): AppliedRow {
  if (row.results.length <= SHORT_RESULT_CHARS_MAX) return row;
  const requests: readonly unknown[] = JSON.parse(row.requests);
  const outcomes: readonly { value?: unknown; request?: number }[] = JSON.parse(row.results);
  const shortened = outcomes.map((outcome, at) => {
    const { value, request } = outcome;
    const isLong =
      Array.isArray(value) &&
      value.length > 1 &&
      JSON.stringify(value).length > SHORT_RESULT_CHARS_MAX;
    if (!isLong) return outcome;
    // A retried Cypher transaction reads only its note.
    const note = value.find((result) => result?.op === "note");
    if (note?.text.startsWith('{"asked":')) return { ...outcome, value: [note] };
    const index = toLogIndex(requests[3 * at] as number);
    const { index: _, ...result } = resultUnavailable(index, "it is no longer retained", true);
    return { ...result, request };
  });
  return { ...row, results: JSON.stringify(shortened) };
}
