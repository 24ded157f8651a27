import { isError } from "../base/built-ins.ts";
import type { AnyReplicator } from "../replication/client/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { Health } from "../replication/health-types.ts";
import { WAIT_OPTIONS } from "../replication/options/call-options.ts";
import type { OptionChecker } from "../replication/options/checker.ts";
import type { WriteOptions } from "../replication/replicator.ts";
import { delay } from "../runtime/index.ts";
import { type Leadership, LeaderTasks, type LeaderTasksDeps } from "./leader-tasks.ts";

export interface ReadyOptions {
  /** In milliseconds. By default there is no timeout. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * What every entry point returns, whatever the kind of state.
 * @typeParam Writes - the write methods that a leader task receives
 */
export interface NodeHandle<Writes = unknown> extends AsyncDisposable {
  /** The underlying replicator, which exposes leadership, membership and events. */
  readonly replicator: AnyReplicator;
  /**
   * Resolves when this node knows a leader, has caught up with it, and has set up its state.
   * @throws ReplicationError `NO_LEADER` with the reason if the wait times out or is aborted;
   * `CLOSED` or `STORAGE_FAILED` if the node stops
   */
  ready(options?: ReadyOptions): Promise<void>;
  /** The node's status and problems, as `Replicator.health` returns them. */
  health(): Promise<Health>;
  /**
   * Starts `task` each time this node becomes the leader, and aborts its signal when that ends. Its
   * writes then fail with `NOT_LEADER`. A task that throws is logged and restarted after a second.
   * @returns a function that aborts and removes the task
   */
  whileLeader(task: (leader: Leadership & Writes) => unknown): () => void;
  /**
   * Aborts the leader tasks and waits up to 5 s for them, finishes the writes in flight, stops the
   * node and unlocks its data directory. Idempotent.
   */
  close(): Promise<void>;
}

export interface NodeHandleDeps extends LeaderTasksDeps {
  readonly replicator: AnyReplicator;
  /** Stops the node. Default: `replicator.shutdown`. */
  readonly close?: () => Promise<void>;
}

/** Checks the options of a write, and restricts it to the term of a leader task. */
export type Fence = <Options extends Pick<WriteOptions, "term">>(
  checker: OptionChecker<Options>,
  options: unknown,
) => Options;

/** No event reports that a node has caught up, so `ready` polls. */
const READY_POLL_MS = 25;

export abstract class BaseNode<Writes> implements NodeHandle<Writes> {
  readonly replicator: AnyReplicator;
  readonly #deps: NodeHandleDeps;
  readonly #tasks: LeaderTasks;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(deps: NodeHandleDeps) {
    this.replicator = deps.replicator;
    this.#deps = deps;
    this.#tasks = new LeaderTasks(deps.replicator, deps);
  }

  protected abstract leaderWrites(fence: Fence): Writes;

  /** For calls that another layer would refuse as `SHUTTING_DOWN`, which invites a retry. */
  protected checkOpen(): void {
    if (this.#isClosed) throw stopped();
  }

  /** Returns why the state cannot serve requests yet, and throws if it never will. */
  protected pendingSetup(): string | undefined {
    return undefined;
  }

  async ready(options?: ReadyOptions): Promise<void> {
    const { timers, logger } = this.#deps;
    const { timeoutMs, signal } = WAIT_OPTIONS.check(options, logger);
    let isExpired = false;
    const expire = (): void => {
      isExpired = true;
    };
    const cancel = timeoutMs ? timers.after(timeoutMs, expire) : undefined;
    try {
      for (let reason = await this.#whyNotReady(); reason; reason = await this.#whyNotReady()) {
        if (isExpired || signal?.aborted) {
          const hint = "start the other nodes, or find the cause: nornicctl explain leader";
          throw new ReplicationError("NO_LEADER", `the node is not ready: ${reason}`, { hint });
        }
        await delay(timers, READY_POLL_MS);
      }
    } finally {
      cancel?.();
    }
  }

  async #whyNotReady(): Promise<string | undefined> {
    const health = await this.replicator.health().catch((error: ReplicationError) => error);
    const setup = this.pendingSetup();
    if (this.#closing !== undefined) throw stopped();
    if (!isError(health)) return whyNotServing(health) ?? setup;
    // The node is still replaying its log, or its thread is busy.
    if (health.code === "NO_LEADER" || health.code === "LAGGING") return setup ?? health.message;
    throw health.code === "SHUTTING_DOWN" ? stopped() : health;
  }

  health(): Promise<Health> {
    return this.replicator.health();
  }

  whileLeader(task: (leader: Leadership & Writes) => unknown): () => void {
    if (typeof task !== "function")
      throw new ReplicationError("INVALID", "task must be a function", { field: "task" });
    const { logger } = this.#deps;
    return this.#tasks.add(({ term, signal }) => {
      const fence: Fence = (checker, options) => ({ ...checker.check(options, logger), term });
      return task({ term, signal, ...this.leaderWrites(fence) });
    });
  }

  close(): Promise<void> {
    const { close = () => this.replicator.shutdown() } = this.#deps;
    this.#closing ??= (this.#tasks.close()?.then(close) ?? close()).finally(() => {
      this.#isClosed = true;
    });
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** A node that is read-only for lack of disk space counts as serving: it must be able to delete. */
function whyNotServing(health: Health): string | undefined {
  const { state, reason, leaderId, nodeId, isLeader, catchingUp } = health;
  if (state === "stopping") throw stopped();
  if (state === "failed")
    throw new ReplicationError("STORAGE_FAILED", `the node failed: ${reason}`);
  if (state !== "ready" && state !== "read_only") return reason ?? `it is ${state}`;
  if (leaderId === null) return reason ?? "no leader is known";
  if (leaderId === nodeId && !isLeader) return reason ?? "it is taking over as the leader";
  return catchingUp ?? undefined;
}

function stopped(): ReplicationError {
  return new ReplicationError("CLOSED", "the node has stopped");
}
