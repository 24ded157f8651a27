import { parseRequestId } from "../base/index.js";
import type { AnyReplicator } from "../replication/client/index.js";
import {
  type Health,
  type ReadLevel,
  type ReadOptions,
  type Receipt,
  ReplicationError,
  type WriteOptions,
} from "../replication/index.js";
import { READ_LEVELS } from "../replication/replicator.js";
import type { DefinedStateMachine } from "./defined-state-machine.js";
import { findNonJson } from "./json-check.js";
import { JSON_COMMAND } from "./machine-state.js";

export interface CommandOptions extends WriteOptions {
  /**
   * The idempotency key: 1 to 128 printable ASCII characters. A command is applied once per id, and
   * a retry receives the first result. Generated if missing.
   */
  readonly requestId?: string | undefined;
}

export interface StateReadOptions
  extends Pick<ReadOptions, "after" | "maxLagEntries" | "timeoutMs"> {
  /** The read consistency level. Default: the setting `NORNICDB_CLUSTER_READ_CONSISTENCY`. */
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

/** One running node of a state machine; see `openStateMachine`. */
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

export class StateMachineNode<State extends object, Command, Result>
  implements ReplicatedStateMachine<State, Command, Result>
{
  readonly replicator: AnyReplicator;
  readonly #machine: DefinedStateMachine<State>;
  readonly #readLevel: ReadLevel;

  constructor(
    replicator: AnyReplicator,
    machine: DefinedStateMachine<State>,
    readLevel: ReadLevel,
  ) {
    this.replicator = replicator;
    this.#machine = machine;
    this.#readLevel = readLevel;
  }

  async apply(command: Command, options: CommandOptions = {}): Promise<CommandReceipt<Result>> {
    const problem = findNonJson(command, "command", true);
    if (problem !== undefined) throw invalid("command", `${problem}, and commands must be JSON`);
    const given = options.requestId;
    const requestId = typeof given === "string" ? parseRequestId(given) : undefined;
    if (given !== undefined && requestId === undefined) {
      throw invalid("requestId", "requestId must be 1 to 128 printable ASCII characters");
    }
    const data = Buffer.from(JSON.stringify(command));
    const receipt = await this.replicator.apply({ type: JSON_COMMAND, data, requestId }, options);
    const { index, term, durability, replayed } = receipt;
    const result = receipt.result === "" ? undefined : JSON.parse(receipt.result as string);
    return { index, term, durability, replayed, result };
  }

  async read<T>(query: (state: Readonly<State>) => T, options: StateReadOptions = {}): Promise<T> {
    const { level = this.#readLevel } = options;
    if (!READ_LEVELS.includes(level)) {
      throw invalid("level", `level must be one of ${READ_LEVELS.join(", ")}`);
    }
    await this.replicator.read(level, options);
    return query(this.#machine.state);
  }

  async health(): Promise<Health> {
    const health = await this.replicator.health();
    return { ...health, reason: health.reason ?? this.#machine.snapshotDefect ?? null };
  }

  close(): Promise<void> {
    return this.replicator.shutdown();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function invalid(field: string, message: string): ReplicationError {
  return new ReplicationError("INVALID", message, { field });
}
