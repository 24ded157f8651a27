import { type ByteBudget, NO_POSITION, type Position } from "../../../base/index.js";
import { STABLE_SHAPE } from "../../../base/stable-shape.js";
import type { Clock, Timers } from "../../../runtime/index.js";
import { QUERY_LIMITS } from "../../limits.js";
import type { HostedTransaction } from "../hosted-transaction.js";
import type {
  Changes,
  Started,
  StatementText,
  StatementType,
  TransactionStart,
} from "../protocol.js";
import type { Statement } from "../statement-run.js";
import type { InlineEngine } from "./inline-engine.js";
import { RecentCommits } from "./recent-commits.js";
import { type StatementProfile, StatementProfiles } from "./statement-profiles.js";

export interface InlineRunnerDeps {
  /** The database file. */
  readonly path: string;
  /** Makes everything up to the position readable. */
  readonly committed: (at: Position) => Promise<Position>;
  readonly readCache: ByteBudget;
  readonly clock: Clock;
  readonly timers: Pick<Timers, "soon">;
}

/** An autocommit statement that may run on the calling thread. */
export interface InlineRequest {
  readonly statement: Statement;
  readonly start: TransactionStart;
  readonly profile: StatementProfile;
  /** The result must reflect the log up to here. */
  readonly position: Position;
}

/**
 * Attempts short autocommit statements on the calling thread, which costs less than a round trip to a
 * worker. An attempt only computes rows and a write set. If it fails or needs more than its allowance,
 * it is discarded, and the caller runs the statement on a worker, which also reports any error.
 */
export class InlineRunner {
  readonly commits = new RecentCommits();
  readonly #deps: InlineRunnerDeps;
  readonly #profiles = new StatementProfiles();
  #engine: InlineEngine | undefined;
  #loading: Promise<void> | undefined;
  #isSuspended = false;
  #isClosed = false;
  /** The position of the latest snapshot. The next one is at least as new. */
  #visible: Position = NO_POSITION;
  /** The time of the attempts since they last waited for an event loop turn. */
  #busyMs = 0;
  #turn: Promise<void> | undefined;
  /** The time of the reads that required this log index and avoided its barrier. */
  #stale = { index: 0, ms: 0 };

  constructor(deps: InlineRunnerDeps) {
    this.#deps = deps;
  }

  /** Records a statement that has succeeded. */
  learn(text: string, type: StatementType): void {
    this.#profiles.learn(text, type);
  }

  /** @returns undefined if this execution belongs on a worker */
  choose(given: StatementText): StatementProfile | undefined {
    return this.#profiles.choose(given);
  }

  /** @returns the whole result, or undefined if the statement must run on a worker */
  async attempt(request: InlineRequest): Promise<Started | undefined> {
    const { position } = request;
    if (this.#engine === undefined) await this.#load();
    while (this.#busyMs > QUERY_LIMITS.sliceMs) await this.#nextTurn();
    if (this.#visible.index < position.index) {
      if (position.index !== this.#stale.index) this.#stale = { index: position.index, ms: 0 };
      const isWorthwhile =
        this.#stale.ms < BARRIER_MS && this.commits.covers(this.#visible, position);
      const outcome = isWorthwhile ? this.#run(request, true) : STALE;
      if (outcome !== STALE) return outcome;
      await this.#deps.committed(position);
    }
    const outcome = this.#run(request, false);
    return outcome === STALE ? undefined : outcome;
  }

  /** Closes the database file, and discards every attempt until `resume`. */
  suspend(): void {
    this.#isSuspended = true;
    this.#engine?.release();
    this.#visible = NO_POSITION;
    this.commits.clear();
  }

  resume(): void {
    this.#isSuspended = this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    this.suspend();
  }

  /** A server that repeats no statement keeps the engine out of its main thread. */
  #load(): Promise<void> {
    this.#loading ??= import("./inline-engine.js").then(({ InlineEngine }) => {
      const { path, clock, readCache } = this.#deps;
      this.#engine = new InlineEngine(path, clock, readCache);
    });
    return this.#loading;
  }

  /** Without this, an application that awaits one query after another would starve its timers. */
  #nextTurn(): Promise<void> {
    this.#turn ??= new Promise((resolve) => {
      this.#deps.timers.soon(() => {
        this.#turn = undefined;
        this.#busyMs = 0;
        resolve();
      });
    });
    return this.#turn;
  }

  /** @param mayBeStale - record the reads, because the snapshot may lack entries that are required */
  #run(request: InlineRequest, mayBeStale: boolean): Started | typeof STALE | undefined {
    if (this.#isSuspended || this.#engine === undefined) return undefined;
    const { statement, start, profile, position } = request;
    const { clock } = this.#deps;
    const startMs = clock.monotonicMs();
    const transaction = this.#engine.begin(
      mayBeStale ? { ...STABLE_SHAPE, ...start, isolation: "serializable" } : start,
    );
    const started = runWhole(transaction, statement);
    const ms = clock.monotonicMs() - startMs;
    this.#busyMs += ms;
    if (mayBeStale && !profile.writes) this.#stale.ms += ms;
    if (started === undefined) {
      profile.onTooLong();
      return undefined;
    }
    profile.onCompleted(ms);
    const { snapshot, reads } = started.intent as Changes;
    this.#visible = snapshot;
    const isCurrent =
      snapshot.index >= position.index ||
      (this.commits.covers(snapshot, position) &&
        // The lookups for warnings are not in the read set.
        started.first.summary?.notices.length === 0 &&
        mayBeStale &&
        !this.commits.hasChanged(snapshot, reads ?? transaction.changes().reads ?? []));
    if (!isCurrent) return STALE;
    if (reads === undefined) return started;
    // The statement is not serializable, so the leader must not validate its reads.
    return { ...started, intent: { ...(started.intent as Changes), reads: undefined } };
  }
}

const STALE = Symbol("stale");

/** About the cost of a read barrier. Reads that have spent as much on avoiding one pass it instead. */
const BARRIER_MS = 0.3;

/** @returns undefined unless the statement succeeds at once, with all its rows in one batch */
function runWhole(transaction: HostedTransaction, statement: Statement): Started | undefined {
  try {
    const step = transaction.run(statement).next();
    if (!step.done || !("first" in step.value)) return undefined;
    return step.value.first.summary === undefined ? undefined : step.value;
  } catch {
    return undefined;
  } finally {
    transaction.free();
  }
}
