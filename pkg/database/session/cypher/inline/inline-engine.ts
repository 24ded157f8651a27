import {
  type ByteBudget,
  byteBudget,
  partOfBudget,
  type QueryMemory,
} from "../../../../base/index.ts";
import type { Clock } from "../../../../runtime/index.ts";
import { LOW_LATENCY_TUNING } from "../../../../storage/cache/read-cache.ts";
import { GraphSnapshots } from "../../../../storage/sqlite/graph/graph-snapshots.ts";
import { CypherEngine } from "../../../cypher/index.ts";
import { INLINE_LIMITS } from "../../inline/limits.ts";
import { fits } from "../../inline/size.ts";
import { TOKENS_MAX } from "../../token-limit.ts";
import {
  HostedTransaction,
  type HostedTransactionDeps,
  type Plans,
} from "../hosted-transaction.ts";
import type {
  Batch,
  Changes,
  Replayed,
  SavedTransaction,
  Shown,
  Started,
  TransactionStart,
} from "../protocol.ts";
import { type Statement, terminated } from "../statement-run.ts";
import type { Steps } from "../steps.ts";
import type { Candidate } from "./candidates.ts";

/** A transaction between two statements. It is immutable, so an abandoned attempt leaves no trace. */
export interface InlineState {
  readonly saved: SavedTransaction;
  readonly plans: Plans;
  /** Each statement's rows, without those that the client had seen before the latest replay. */
  readonly rows: readonly Batch[];
  /** What COMMIT proposes; undefined if no statement writes. */
  readonly changes: Changes | undefined;
  /** Identifies the database file, which a restore replaces. */
  readonly generation: number;
}

export interface RunRequest {
  readonly statement: Statement;
  readonly candidate: Candidate;
  readonly start: TransactionStart;
  /** Undefined for the first statement. */
  readonly state: InlineState | undefined;
}

export interface InlineRun {
  readonly started: Started;
  readonly state: InlineState;
  readonly reads: readonly string[] | undefined;
}

export interface ReplayRequest {
  readonly start: TransactionStart;
  readonly state: InlineState;
  readonly shown: readonly Shown[];
}

export interface InlineReplay {
  readonly replayed: Replayed;
  readonly state: InlineState;
}

/** Attempts run one at a time, so they need no share of the total budget. */
const MEMORY: QueryMemory = {
  queryBytesMax: INLINE_LIMITS.memoryBytes,
  total: byteBudget(Infinity),
};

/** The calling thread's largest share of the read cache. */
const CACHE_SHARE = 1 / 4;

/** A Cypher engine without procedures, whose statements fail at their first pause. */
export class InlineEngine {
  generation = 0;
  readonly #reads: HostedTransactionDeps;
  /** They have no cache: a write reads whole records, and would only pay for following its commits. */
  readonly #writes: HostedTransactionDeps;

  constructor(path: string, clock: Clock, readCache: ByteBudget, results?: ByteBudget) {
    this.#writes = {
      engine: new CypherEngine({ tokensMax: TOKENS_MAX }),
      snapshots: new GraphSnapshots(path),
      memory: { ...MEMORY, results },
      clock,
      importDir: null,
      checkpoint: () => {
        throw terminated();
      },
    };
    const budget = partOfBudget(readCache, Math.floor(readCache.bytesMax * CACHE_SHARE));
    this.#reads = {
      ...this.#writes,
      snapshots: new GraphSnapshots(path, budget, LOW_LATENCY_TUNING),
    };
  }

  /** @returns undefined unless the statement succeeds at once, with all its rows in one batch */
  run(request: RunRequest, recordsReads: boolean): InlineRun | undefined {
    const { statement, candidate, start, state: before } = request;
    const deps = candidate.writes ? this.#writes : this.#reads;
    const transaction = new HostedTransaction(deps, this.#resuming(start, before), recordsReads);
    return unlessFailed(transaction, () => {
      const started = atOnce(transaction.run(statement));
      if (!("first" in started)) return undefined;
      const commitsLater =
        !start.isStatement && (candidate.writes || before?.changes !== undefined);
      const state = {
        saved: transaction.save(),
        plans: before?.plans.concat(transaction.plans) ?? transaction.plans,
        rows: [...(before?.rows ?? []), started.first],
        changes: commitsLater ? transaction.changes() : undefined,
        generation: this.generation,
      };
      return canKeep(state, start) ? { started, state, reads: transaction.readKeys } : undefined;
    });
  }

  /** @returns undefined also if the results differ, which this engine's limits may have caused */
  replay({ start, state: before, shown }: ReplayRequest): InlineReplay | undefined {
    const transaction = new HostedTransaction(this.#writes, this.#resuming(start, before));
    return unlessFailed(transaction, () => {
      const replayed = atOnce(transaction.replay(shown, before.plans));
      if (replayed.changes === undefined) return undefined;
      const state = {
        saved: transaction.save(),
        plans: transaction.plans,
        rows: before.rows.map((_, at) => atOnce(transaction.fetch(at))),
        changes: { ...replayed.changes, locks: {} },
        generation: this.generation,
      };
      return canKeep(state, start) ? { replayed, state } : undefined;
    });
  }

  /** Closes the connections to the database file. The next statement reopens it. */
  release(): void {
    this.generation += 1;
    this.#reads.snapshots.release();
    this.#writes.snapshots.release();
  }

  #resuming(start: TransactionStart, state: InlineState | undefined): TransactionStart {
    if (state === undefined) return start;
    const resumed = { saved: state.saved, isRestored: state.generation !== this.generation };
    return { ...start, resumed };
  }
}

function canKeep({ saved, rows }: InlineState, { isStatement }: TransactionStart): boolean {
  const isWhole = rows.every(({ summary }) => summary !== undefined);
  return isWhole && (isStatement || fits([saved, rows], INLINE_LIMITS.stateCharsMax));
}

function atOnce<T>(steps: Steps<T>): T {
  const step = steps.next();
  if (!step.done) throw terminated();
  return step.value;
}

function unlessFailed<T>(transaction: HostedTransaction, run: () => T): T | undefined {
  try {
    return run();
  } catch {
    return undefined;
  } finally {
    transaction.free();
  }
}
