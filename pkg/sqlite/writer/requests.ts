import type { ErrorCode } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/state-machine.ts";
import type { Admission } from "../../state-machine/deduplicate.ts";
import { IdempotencyCache } from "../../state-machine/idempotency-cache.ts";
import { type ChunkTable, RequestArchive } from "../../state-machine/request-archive.ts";
import type { Connection, Statement } from "../file/connection.ts";
import type { Metadata } from "../file/metadata.ts";
import { ENTRY_LIMITS } from "../limits.ts";

const { requestsMax, shortResultCharsMax, longResultCharsMax } = ENTRY_LIMITS;

/** Without a code, `text` is the encoded result. Otherwise it is the error message. */
export interface Outcome {
  readonly code: ErrorCode | null;
  readonly text: string;
}

interface RequestRow {
  readonly id: string;
  readonly atMs: number;
  readonly code: ErrorCode | null;
  /** The outcome's text, or its key in `_nornic_results`. */
  readonly result: string | number;
}

/**
 * The idempotency cache. New rows stay in memory until `write`, because `OR ROLLBACK` in a later
 * entry can undo the open transaction. The archive's chunks are the rows of `_nornic_results` with
 * negative keys.
 */
export class Requests {
  readonly archive: RequestArchive;
  /** Set if the archive could not be read. No entry may then be applied. */
  readonly corruption: StateMachineError | undefined;
  readonly #chunks: ChunkTable;
  readonly #metadata: Metadata;
  readonly #rows = new Map<number, RequestRow>();
  readonly #longResults = new Map<number, string>();
  readonly #lookup = new IdempotencyCache({ window: requestsMax, idAt: (at) => this.#row(at)?.id });
  readonly #requests: Record<"select" | "insert" | "prune", Statement>;
  readonly #results: Record<"select" | "insert" | "prune", Statement>;

  constructor(connection: Connection, metadata: Metadata) {
    this.#metadata = metadata;
    const prepare = (sql: string): Statement => connection.prepare(sql);
    this.#requests = {
      select: prepare("SELECT id, code, result FROM _nornic_requests WHERE log_index = ?"),
      insert: prepare("INSERT INTO _nornic_requests VALUES (?, ?, ?, ?, ?)"),
      prune: prepare("DELETE FROM _nornic_requests WHERE log_index <= ?"),
    };
    this.#results = {
      select: prepare("SELECT result FROM _nornic_results WHERE end_offset = ?").pluck(),
      insert: prepare("REPLACE INTO _nornic_results VALUES (?, ?)"),
      prune: prepare("DELETE FROM _nornic_results WHERE end_offset BETWEEN ? AND ?"),
    };
    this.#chunks = {
      put: (key, chunk) => this.#results.insert.run(-key, chunk),
      delete: (first, last) => this.#results.prune.run(-last, -first),
    };
    const chunks = prepare(
      "SELECT result FROM _nornic_results WHERE end_offset < 0 ORDER BY end_offset DESC",
    );
    try {
      this.archive = new RequestArchive(chunks.pluck().iterate() as Iterable<Buffer>);
    } catch (error) {
      if (!(error instanceof StateMachineError)) throw error;
      this.archive = new RequestArchive();
      this.corruption = error;
    }
    const stored = prepare(
      `SELECT log_index AS "index", at_ms AS timestampMs, id AS requestId
       FROM _nornic_requests ORDER BY log_index`,
    ).iterate();
    this.#lookup.reload(metadata.horizonMs, stored as Parameters<IdempotencyCache["reload"]>[1]);
  }

  find(requestId: string, index: number): Outcome | "evicted" | undefined {
    const first = this.#lookup.find(requestId, index);
    if (first === undefined) return undefined;
    const { code, result } = this.#row(first) as RequestRow;
    if (typeof result === "string") return { code, text: result };
    if (result <= this.#metadata.resultChars - longResultCharsMax) return "evicted";
    return {
      code,
      text: this.#longResults.get(result) ?? (this.#results.select.get(result) as string),
    };
  }

  get horizonMs(): number {
    return this.#lookup.horizonMs;
  }

  isExpired(requestId: string, timestampMs: number): boolean {
    return this.#lookup.isExpired(requestId, timestampMs);
  }

  /** Every log index is passed either to this method or to `add`. */
  skip(index: number): void {
    this.#lookup.advance(index, 0);
  }

  add(index: number, id: string, atMs: number, { code, text }: Outcome): void {
    this.#lookup.advance(index, atMs);
    if (id !== "") this.#lookup.add(id, index);
    if (code !== null || text.length <= shortResultCharsMax) {
      this.#rows.set(index, { id, atMs, code, result: text.slice(0, shortResultCharsMax) });
      return;
    }
    this.#metadata.resultChars += text.length;
    this.#longResults.set(this.#metadata.resultChars, text);
    this.#rows.set(index, { id, atMs, code, result: this.#metadata.resultChars });
  }

  /** Replaces the outcome of the last request, whose commit has failed. */
  reject(index: number, { code, text }: Outcome, admission: Admission | undefined): void {
    const row = this.#rows.get(index) as RequestRow;
    const id = admission?.refusedKey ?? row.id;
    this.#rows.set(index, { ...row, id, code, result: text });
    if (admission?.onApplied !== undefined) this.archive.removeLast();
    if (id === row.id) return;
    this.#lookup.removeLast(row.id, index);
    this.#lookup.add(id, index);
  }

  write(): void {
    const metadata = this.#metadata;
    metadata.horizonMs = this.#lookup.horizonMs;
    this.#requests.prune.run(metadata.position.index - requestsMax);
    for (const [index, { id, atMs, code, result }] of this.#rows) {
      this.#requests.insert.run(index, id, atMs, code, result);
    }
    for (const [end, text] of this.#longResults) this.#results.insert.run(end, text);
    if (this.#longResults.size > 0)
      this.#results.prune.run(0, metadata.resultChars - longResultCharsMax);
    if (this.archive.isChanged) this.archive.save(this.#chunks);
  }

  onCommitted(): void {
    this.#rows.clear();
    this.#longResults.clear();
    if (this.archive.isChanged) this.archive.onSaved();
  }

  #row(index: number): RequestRow | undefined {
    return this.#rows.get(index) ?? (this.#requests.select.get(index) as RequestRow | undefined);
  }
}
