import { isError } from "../base/built-ins.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { Replicator, ReplicatorEvent } from "../replication/replicator.ts";
import { type Cancel, delay, type Logger, type Timers } from "../runtime/index.ts";

/** One period in which this node leads. */
export interface Leadership {
  /** Aborts when this node no longer leads, cannot renew its lease, or closes. */
  readonly signal: AbortSignal;
  /** A fencing token: every later leader has a greater term. */
  readonly term: number;
}

export interface LeaderTasksDeps {
  readonly timers: Timers;
  readonly logger: Logger;
}

interface Task {
  readonly run: (leadership: Leadership) => unknown;
  current?: { readonly term: number; readonly controller: AbortController } | undefined;
}

const RESTART_DELAY_MS = 1_000;
/** How often a leader without a lease for its tasks checks whether it has one. */
const LEASE_POLL_MS = 25;
/** A task may ignore its signal, or may itself be waiting for `close`. */
const CLOSE_WAIT_MS = 5_000;

/** SM-21: runs an application's tasks while this node is the leader. */
export class LeaderTasks {
  readonly #replicator: Replicator;
  readonly #deps: LeaderTasksDeps;
  readonly #tasks = new Set<Task>();
  /** Includes the runs that were aborted and have not returned yet. */
  readonly #runs = new Set<Promise<void>>();
  /** Counts events, so that a health report which one of them has outdated is ignored. */
  #events = 0;
  #isClosed = false;
  #cancelRefresh: Cancel | undefined;

  constructor(replicator: Replicator, deps: LeaderTasksDeps) {
    this.#replicator = replicator;
    this.#deps = deps;
    replicator.onEvent((event) => this.#onEvent(event));
  }

  /** @returns a function that aborts and removes the task */
  add(run: Task["run"]): () => void {
    if (this.#isClosed) throw new ReplicationError("CLOSED", "the node has stopped");
    const task: Task = { run };
    this.#tasks.add(task);
    void this.#refresh();
    return () => {
      this.#tasks.delete(task);
      abort(task);
    };
  }

  /** Aborts the tasks, and waits for them. Returns undefined if none is running. */
  close(): Promise<void> | undefined {
    this.#stop();
    if (this.#runs.size === 0) return undefined;
    const expired = Promise.withResolvers<void>();
    const cancel = this.#deps.timers.after(CLOSE_WAIT_MS, () => {
      const text = `A leader task has not returned ${CLOSE_WAIT_MS / 1_000} s after its signal aborted; the node closes without it`;
      this.#deps.logger.log("error", "leader_task_abandoned", text);
      expired.resolve();
    });
    return Promise.race([Promise.all(this.#runs), expired.promise]).then(() => cancel());
  }

  #stop(): void {
    this.#isClosed = true;
    this.#cancelRefresh?.();
    this.#tasks.forEach(abort);
    this.#tasks.clear();
  }

  #onEvent(event: ReplicatorEvent): void {
    this.#events += 1;
    if (event.kind === "state" && ["stopping", "failed"].includes(event.state)) this.#stop();
    if (!this.#replicator.isLeader()) this.#tasks.forEach(abort);
    void this.#refresh();
  }

  /** Events name a new leader early. Its health does so once it has applied all earlier entries. */
  async #refresh(): Promise<void> {
    if (this.#tasks.size === 0) return;
    const events = this.#events;
    const health = await this.#replicator.health().catch(() => undefined);
    if (events !== this.#events || this.#isClosed) return;
    if (health === undefined) {
      this.#refreshAfter(RESTART_DELAY_MS);
      return;
    }
    // RA-50: no event reports the start or the end of a lease, because the leader stays the same.
    const { isLeader, taskLeaseMs } = health;
    if (taskLeaseMs !== undefined) this.#refreshAfter(taskLeaseMs || LEASE_POLL_MS);
    const term = isLeader && taskLeaseMs !== 0 ? health.term : undefined;
    for (const task of this.#tasks) {
      if (task.current?.term === term) continue;
      abort(task);
      if (term === undefined) continue;
      const run: Promise<void> = this.#run(task, term).finally(() => this.#runs.delete(run));
      this.#runs.add(run);
    }
  }

  #refreshAfter(delayMs: number): void {
    this.#cancelRefresh?.();
    this.#cancelRefresh = this.#deps.timers.after(delayMs, () => void this.#refresh());
  }

  async #run(task: Task, term: number): Promise<void> {
    const controller = new AbortController();
    const { signal } = controller;
    task.current = { term, controller };
    while (!signal.aborted) {
      try {
        await task.run({ term, signal });
        return;
      } catch (error) {
        if (!signal.aborted) this.#report(error, term);
        await delay(this.#deps.timers, RESTART_DELAY_MS, signal).catch(() => {});
      }
    }
  }

  #report(error: unknown, term: number): void {
    const isFailover =
      error instanceof ReplicationError &&
      ["NOT_LEADER", "NO_LEADER", "NO_STANDBY", "COMMIT_UNKNOWN"].includes(error.code);
    const text = `A leader task failed, and restarts in 1 s if this node still leads: ${error}`;
    const stack = isError(error) ? error.stack : undefined;
    this.#deps.logger.log(isFailover ? "warn" : "error", "leader_task_failed", text, {
      term,
      stack,
    });
  }
}

function abort(task: Task): void {
  const { current } = task;
  task.current = undefined;
  current?.controller.abort();
}
