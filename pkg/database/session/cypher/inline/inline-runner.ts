import { type ByteBudget, NO_POSITION, type Position } from "../../../../base/index.ts";
import { InlineScheduler, type InlineSchedulerDeps } from "../../inline/inline-scheduler.ts";
import { Candidates } from "./candidates.ts";
import type {
  InlineEngine,
  InlineReplay,
  InlineRun,
  ReplayRequest,
  RunRequest,
} from "./inline-engine.ts";
import { RecentCommits } from "./recent-commits.ts";

export interface InlineRunnerDeps extends InlineSchedulerDeps {
  /** The database file. */
  readonly path: string;
  /** Makes everything up to the position readable. */
  readonly committed: (at: Position) => Promise<Position>;
  readonly readCache: ByteBudget;
  /** With this budget, a large row moves its statement to a worker, which can keep it reserved. */
  readonly results?: ByteBudget | undefined;
}

export interface InlineRequest extends RunRequest {
  /** The result must reflect the log up to here. */
  readonly position: Position;
}

/** About the cost of a store commit. Reads that have spent as much on avoiding one wait for it instead. */
const COMMIT_MS = 0.3;

/** Attempts Cypher statements on the calling thread. A worker reports any error. */
export class InlineRunner extends InlineScheduler {
  readonly candidates = new Candidates();
  readonly commits = new RecentCommits();
  readonly #deps: InlineRunnerDeps;
  #engine: InlineEngine | undefined;
  #loading: Promise<InlineEngine> | undefined;
  /** The position of the latest snapshot. The next one is at least as new. */
  #visible: Position = NO_POSITION;
  /** The time of the speculative reads that required this log index. */
  #stale = { index: 0, ms: 0 };

  constructor(deps: InlineRunnerDeps) {
    super(deps);
    this.#deps = deps;
  }

  /** See `InlineState.generation`. */
  get generation(): number {
    return this.#engine?.generation ?? 0;
  }

  /** @returns undefined if the statement must run on a worker */
  async run(request: InlineRequest): Promise<InlineRun | undefined> {
    const { position, candidate } = request;
    const { clock, committed } = this.#deps;
    const engine = this.#engine ?? (await this.#load());
    while (this.mustYield) await this.nextTurn();
    if (this.#visible.index < position.index && this.#speculates(request)) {
      const startMs = clock.monotonicMs();
      const ran = this.#run(engine, request, true);
      if (ran === undefined) return undefined;
      if (!candidate.writes) this.#stale.ms += clock.monotonicMs() - startMs;
      const isValid = this.#isValid(ran, position);
      candidate.profile.onSpeculated(isValid);
      if (isValid) return ran;
    } else candidate.profile.onSuitable();
    if (this.#visible.index < position.index) await committed(position);
    const ran = this.#run(engine, request, false);
    return this.#visible.index >= position.index ? ran : undefined;
  }

  /** @returns undefined if the transaction must be replayed on a worker */
  async replay(request: ReplayRequest, position: Position): Promise<InlineReplay | undefined> {
    while (this.mustYield) await this.nextTurn();
    if (this.#visible.index < position.index) await this.#deps.committed(position);
    return this.attempt(undefined, () => this.#engine?.replay(request));
  }

  protected release(): void {
    this.#engine?.release();
    this.#visible = NO_POSITION;
    this.commits.clear();
  }

  /** A server that repeats no statement keeps the engine out of its main thread. */
  #load(): Promise<InlineEngine> {
    this.#loading ??= import("./inline-engine.ts").then(({ InlineEngine }) => {
      const { path, clock, readCache, results } = this.#deps;
      this.#engine = new InlineEngine(path, clock, readCache, results);
      return this.#engine;
    });
    return this.#loading;
  }

  #run(engine: InlineEngine, request: RunRequest, recordsReads: boolean): InlineRun | undefined {
    const ran = this.attempt(request.candidate.profile, () => engine.run(request, recordsReads));
    if (ran !== undefined) this.#visible = ran.started.intent.snapshot;
    return ran;
  }

  #speculates({ position, candidate, state }: InlineRequest): boolean {
    // An older snapshot makes a replay likelier, which can fail once the client has seen records.
    if (!candidate.profile.speculates || (candidate.writes && state !== undefined)) return false;
    if (position.index !== this.#stale.index) this.#stale = { index: position.index, ms: 0 };
    return this.#stale.ms < COMMIT_MS && this.commits.covers(this.#visible, position);
  }

  #isValid({ started, reads }: InlineRun, position: Position): boolean {
    const { intent, first, violation } = started;
    if (intent.snapshot.index >= position.index) return true;
    // The lookups for warnings and for constraints are not in the read set.
    if (violation !== undefined || first.summary?.notices.length !== 0) return false;
    return (
      reads !== undefined &&
      this.commits.covers(intent.snapshot, position) &&
      !this.commits.hasChanged(intent.snapshot, reads)
    );
  }
}
