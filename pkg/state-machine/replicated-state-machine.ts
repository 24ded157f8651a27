import { isPromiseLike } from "../base/index.js";
import type { AnyReplicator } from "../replication/client/index.js";
import { ReplicationError } from "../replication/errors.js";
import type {
  Health,
  ReadLevel,
  ReadOptions,
  Receipt,
  WriteOptions,
} from "../replication/index.js";
import type { DefinedStateMachine } from "./defined-state-machine.js";
import type { CommandOf, ResultOf } from "./definition.js";
import { findNonJson } from "./json-check.js";
import { type Leadership, LeaderTasks, type LeaderTasksDeps } from "./leader-tasks.js";
import { JSON_COMMAND } from "./machine-state.js";
import { OwnWrites } from "./own-writes.js";
import { validateCommand } from "./validate-command.js";
import type { FirstVersion } from "./versions.js";
import { type WatchEvent, Watchers, type WatchOptions } from "./watchers.js";

export type CommandOptions = WriteOptions;

export interface StateReadOptions
  extends Pick<ReadOptions, "after" | "maxLagEntries" | "timeoutMs"> {
  /**
   * The read consistency level. Without it, `NORNICDB_CLUSTER_READ_CONSISTENCY` applies, and the
   * read also sees every write that this node has acknowledged.
   */
  readonly level?: ReadLevel | undefined;
}

/**
 * The result and log position of an applied command. Pass the receipt as `after` to read this write
 * on another node.
 */
export interface CommandReceipt<Result> extends Omit<Receipt, "result"> {
  /** What `apply` returned. */
  readonly result: Result;
}

/** What a leader-only task receives; see `whileLeader`. */
export interface LeaderContext<Command, Result> extends Leadership {
  /** As the node's `apply`, but fails with `NOT_LEADER` unless this node still leads in `term`. */
  readonly apply: ReplicatedStateMachine<unknown, Command, Result>["apply"];
}

/** The core of an `ApplicationNode`. Applications implement it in tests, so it gains no members. */
export interface ReplicatedStateMachine<State, Command, Result> extends AsyncDisposable {
  /** The underlying replicator, which exposes leadership, membership and events. */
  readonly replicator: AnyReplicator;
  /**
   * Replicates a command through the leader, from any node.
   * @throws ReplicationError: `COMMIT_UNKNOWN` if the command may have been applied; with any other
   * code it was not
   */
  apply(command: Command, options?: CommandOptions): Promise<CommandReceipt<Result>>;
  /**
   * Runs `query` on this node's state once the state is recent enough for the read consistency
   * level. `query` must be synchronous and must not change the state. If it returns an object from
   * the state, later commands change that object, so copy what you keep.
   */
  read<T>(query: (state: Readonly<State>) => T, options?: StateReadOptions): Promise<T>;
  /** As `Replicator.health`; `reason` also reports a snapshot that cannot be taken. */
  health(): Promise<Health>;
  /** Finishes the commands in flight, saves a snapshot and stops the node. Idempotent. */
  close(): Promise<void>;
}

/** One running node of a state machine; see `openStateMachine`. */
export interface ApplicationNode<State, Command, Result>
  extends ReplicatedStateMachine<State, Command, Result> {
  /** The version in force on this node. During a rollout it is below the definition's. */
  readonly version: number;
  /**
   * Streams the commands that this node applies, with their results. Pass the last event as `after`
   * to resume, on any node. The stream ends when `signal` aborts or the node closes.
   */
  watch<View = undefined>(
    options?: WatchOptions<Readonly<State>, View>,
  ): AsyncIterableIterator<WatchEvent<Command, Result, View>>;
  /**
   * Starts `task` each time this node becomes the leader, and aborts its signal when that ends. A
   * task that throws is logged and started again after a second.
   * @returns a function that aborts and removes the task
   */
  whileLeader(task: (leader: LeaderContext<Command, Result>) => unknown): () => void;
}

/** A node of a definition with `commands`: the command's `op` selects the type of the result. */
export type CommandsNode<State, Handlers> = {
  apply<Op extends keyof Handlers>(
    command: { readonly op: Op } & CommandOf<Handlers>,
    options?: CommandOptions,
  ): Promise<CommandReceipt<ResultOf<Handlers, Op>>>;
} & ApplicationNode<State, CommandOf<Handlers>, ResultOf<Handlers>>;

export class StateMachineNode<State extends object, Command, Result>
  implements ApplicationNode<State, Command, Result>
{
  readonly replicator: AnyReplicator;
  readonly #machine: DefinedStateMachine<State>;
  readonly #firstVersion: FirstVersion;
  readonly #ownWrites: OwnWrites;
  readonly #tasks: LeaderTasks;
  readonly #watchers: Watchers;

  constructor(
    replicator: AnyReplicator,
    machine: DefinedStateMachine<State>,
    firstVersion: FirstVersion,
    readLevel: ReadLevel,
    deps: LeaderTasksDeps,
  ) {
    this.replicator = replicator;
    this.#machine = machine;
    this.#ownWrites = new OwnWrites(replicator, readLevel, () => machine.getWALPosition());
    this.#tasks = new LeaderTasks(replicator, deps);
    this.#watchers = new Watchers(replicator, machine.feed);
    this.#firstVersion = firstVersion;
  }

  get version(): number {
    return this.#machine.format().version;
  }

  async apply(input: Command, options: CommandOptions = {}): Promise<CommandReceipt<Result>> {
    let command: unknown = input;
    if (this.#firstVersion.isPending) {
      // The caller may change the object once the call has returned.
      if (findNonJson(input, "command", true) === undefined)
        command = JSON.parse(JSON.stringify(input));
      await this.#firstVersion.settle(options.timeoutMs);
    }
    const { validate } = this.#machine;
    if (validate !== undefined) {
      command = validateCommand(validate, command, this.version);
      if (isPromiseLike(command)) command = await command;
    }
    const problem = findNonJson(command, "command", true);
    if (problem !== undefined) throw invalid("command", `${problem}, and commands must be JSON`);
    const data = Buffer.from(JSON.stringify(command));
    let receipt: Receipt;
    try {
      receipt = await this.replicator.apply({ type: JSON_COMMAND, data }, options);
    } catch (error) {
      await this.#firstVersion.settleCommand(error, options.timeoutMs);
      receipt = await this.replicator.apply({ type: JSON_COMMAND, data }, options);
    }
    this.#ownWrites.record(receipt);
    const { index, term, durability, replayed } = receipt;
    const result = receipt.result === "" ? undefined : JSON.parse(receipt.result as string);
    return { index, term, durability, replayed, result };
  }

  async read<T>(query: (state: Readonly<State>) => T, options: StateReadOptions = {}): Promise<T> {
    if (this.#firstVersion.isPending) await this.#firstVersion.settle(options.timeoutMs);
    await this.#ownWrites.barrier(options);
    return query(this.#machine.state);
  }

  watch<View = undefined>(
    options: WatchOptions<Readonly<State>, View> = {},
  ): AsyncIterableIterator<WatchEvent<Command, Result, View>> {
    return this.#watchers.open(options, {
      read: (read) => ({ view: read(this.#machine.state) }),
      command: ({ type, data }) =>
        type === JSON_COMMAND ? JSON.parse(data.toString()) : undefined,
      result: (text) => (text === "" ? undefined : JSON.parse(text as string)),
    });
  }

  whileLeader(task: (leader: LeaderContext<Command, Result>) => unknown): () => void {
    if (typeof task !== "function") throw invalid("task", "task must be a function");
    return this.#tasks.add(({ term, signal }) =>
      task({
        term,
        signal,
        apply: (command, options) => this.apply(command, { ...options, term }),
      }),
    );
  }

  async health(): Promise<Health> {
    const health = await this.replicator.health();
    return { ...health, reason: health.reason ?? this.#machine.snapshotDefect ?? null };
  }

  close(): Promise<void> {
    this.#tasks.close();
    return this.replicator.shutdown();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function invalid(field: string, message: string): ReplicationError {
  return new ReplicationError("INVALID", message, { field });
}
