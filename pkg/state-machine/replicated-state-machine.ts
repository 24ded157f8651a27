import { andThen } from "../base/index.ts";
import { CallQueue, type HoldQueue } from "../replication/client/call-queue.ts";
import { startCountdown } from "../replication/client/countdown.ts";
import type { AnyReplicator } from "../replication/client/index.ts";
import { reportStateProblems } from "../replication/client/state-problems.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { Health, Receipt, WriteOptions } from "../replication/index.ts";
import { READ_OPTIONS, WRITE_OPTIONS } from "../replication/options/call-options.ts";
import type { StateReadOptions } from "../replication/replicator.ts";
import type { Logger } from "../runtime/index.ts";
import { withDeclaredClass } from "./application-error.ts";
import type { DefinedStateMachine } from "./defined-state-machine.ts";
import type { CommandOf, ResultOf } from "./definition.ts";
import { findNonJson } from "./json-check.ts";
import type { Leadership } from "./leader-tasks.ts";
import { JSON_COMMAND } from "./machine-state.ts";
import { BaseNode, type Fence, type NodeHandle, type NodeHandleDeps } from "./node-handle.ts";
import { RolloutGuard, type RolloutGuardDeps } from "./rollout-guard.ts";
import { awaitSharedStep } from "./shared-step.ts";
import { validateCommand } from "./validate-command.ts";
import type { FirstVersion } from "./versions.ts";
import { type WatchEvent, Watchers, type WatchOptions } from "./watchers.ts";

export type CommandOptions = WriteOptions;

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

type Writes<Command, Result> = Pick<LeaderContext<Command, Result>, "apply">;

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
  /** The node's status. Its problems include defects of the definition, and commands that threw. */
  health(): Promise<Health>;
  /** Finishes the commands in flight, saves a snapshot and stops the node. Idempotent. */
  close(): Promise<void>;
}

/** One running node of a state machine. It gains no members either; see `ApplicationHandle`. */
export interface ApplicationNode<State, Command, Result>
  extends ReplicatedStateMachine<State, Command, Result>,
    Pick<NodeHandle<Writes<Command, Result>>, "whileLeader"> {
  /** The version in force on this node. During a rollout it is below the definition's. */
  readonly version: number;
  /**
   * Streams the commands that this node applies, with their results. Pass the last event as `after`
   * to resume, on any node. The stream ends when `signal` aborts or the node closes, and throws
   * `LAGGING` if the node is cut off.
   */
  watch<View = undefined>(
    options?: WatchOptions<Readonly<State>, View>,
  ): AsyncIterableIterator<WatchEvent<Command, Result, View>>;
}

interface TypedWrites<Handlers> {
  apply<Op extends keyof Handlers>(
    command: { readonly op: Op } & CommandOf<Handlers>,
    options?: CommandOptions,
  ): Promise<CommandReceipt<ResultOf<Handlers, Op>>>;
}

/** TypeScript narrows a union only by a direct field, so an event repeats its command's `op`. */
interface TypedWatch<State, Handlers> {
  watch<View = undefined>(
    options?: WatchOptions<Readonly<State>, View>,
  ): AsyncIterableIterator<
    | Extract<WatchEvent<never, never, View>, { kind: "reset" }>
    | {
        [Op in keyof Handlers]: { readonly op: Op } & Extract<
          WatchEvent<CommandOf<Handlers, Op>, ResultOf<Handlers, Op>>,
          { kind: "command" }
        >;
      }[keyof Handlers]
  >;
}

/** A node of a definition with `commands`: the command's `op` selects the type of the result. */
export type CommandsNode<State, Handlers> = TypedWrites<Handlers> &
  ApplicationNode<State, CommandOf<Handlers>, ResultOf<Handlers>>;

/** What `openStateMachine` returns. */
export type ApplicationHandle<State, Command, Result> = ApplicationNode<State, Command, Result> &
  NodeHandle<Writes<Command, Result>>;

/** What `openStateMachine` returns for a definition with `commands`. */
export type CommandsHandle<State, Handlers> = NodeHandle<
  TypedWrites<Handlers> & Writes<CommandOf<Handlers>, ResultOf<Handlers>>
> &
  TypedWatch<State, Handlers> &
  CommandsNode<State, Handlers>;

export class StateMachineNode<State extends object, Command, Result>
  extends BaseNode<Writes<Command, Result>>
  implements ApplicationNode<State, Command, Result>
{
  readonly #machine: DefinedStateMachine<State>;
  readonly #firstVersion: FirstVersion;
  readonly #rollout: RolloutGuard;
  readonly #logger: Logger;
  readonly #time: Pick<RolloutGuardDeps, "clock" | "timers">;
  readonly #queue: CallQueue;
  readonly #watchers: Watchers;

  constructor(
    machine: DefinedStateMachine<State>,
    firstVersion: FirstVersion,
    deps: NodeHandleDeps & RolloutGuardDeps,
  ) {
    super(deps);
    this.#machine = machine;
    this.#logger = deps.logger;
    this.#time = deps;
    this.#queue = new CallQueue(deps.timers, machine.definition.validate && notValidated);
    this.#watchers = new Watchers(deps.replicator, machine.feed, deps.logger, deps.timers);
    this.#firstVersion = firstVersion;
    this.#rollout = new RolloutGuard(() => machine.format(), deps);
    reportStateProblems(deps.replicator, () => machine.problems());
  }

  get version(): number {
    return this.#machine.format().version;
  }

  async apply(input: Command, given?: CommandOptions): Promise<CommandReceipt<Result>> {
    const options = WRITE_OPTIONS.check(given, this.#logger);
    const left = startCountdown(options, this.#time.clock);
    let command: unknown = input;
    if (this.#firstVersion.isPending || this.#rollout.isPending) {
      // The caller may change the object once the call has returned.
      if (findNonJson(input, "command", true) === undefined)
        command = JSON.parse(JSON.stringify(input));
      for (const step of [this.#firstVersion, this.#rollout])
        if (step.isPending) await awaitSharedStep(step, left?.().timeoutMs, this.#time.timers);
    }
    const { definition } = this.#machine;
    const encoded = definition.validate
      ? andThen(validateCommand(definition, command, this.version), (valid) => this.#encode(valid))
      : this.#encode(command);
    const receipt = await this.#queue.send(encoded, left?.() ?? options, (data, hold) =>
      this.#machine.quarantine.isActive
        ? this.#sendIfAdmitted(data, left?.() ?? options, hold)
        : this.#send(data, left?.() ?? options),
    );
    const { index, term, durability, replayed } = receipt;
    const result = receipt.result === "" ? undefined : JSON.parse(receipt.result as string);
    return { index, term, durability, replayed, result };
  }

  #encode(command: unknown): Buffer {
    const problem = findNonJson(command, "command", true);
    if (problem !== undefined) {
      const message = `${problem}, and commands must be JSON`;
      throw new ReplicationError("INVALID", message, { field: "command" });
    }
    this.#rollout.check(command);
    this.#machine.checkFields();
    return Buffer.from(JSON.stringify(command));
  }

  #sendIfAdmitted(data: Buffer, options: CommandOptions, hold: HoldQueue): Promise<Receipt> {
    const admission = this.#machine.quarantine.admit(data);
    if (admission instanceof ReplicationError) return Promise.reject(admission);
    const receipt = this.#send(data, options);
    return admission === "alone" ? receipt.finally(hold()) : receipt;
  }

  async #send(data: Buffer, options: CommandOptions): Promise<Receipt> {
    try {
      return await this.replicator.apply({ type: JSON_COMMAND, data }, options);
    } catch (error) {
      const { errors } = this.#machine.definition;
      await this.#firstVersion.settleCommand(withDeclaredClass(error, errors), options.timeoutMs);
      return this.replicator
        .apply({ type: JSON_COMMAND, data }, options)
        .catch((again: unknown) => Promise.reject(withDeclaredClass(again, errors)));
    }
  }

  async read<T>(query: (state: Readonly<State>) => T, given?: StateReadOptions): Promise<T> {
    let options = READ_OPTIONS.check(given, this.#logger);
    if (this.#firstVersion.isPending) {
      const left = startCountdown(options, this.#time.clock);
      await awaitSharedStep(this.#firstVersion, options.timeoutMs, this.#time.timers);
      options = left?.() ?? options;
    }
    await this.replicator.read(options);
    while (this.#machine.rebuilding) await this.#machine.rebuilding;
    return query(this.#machine.state);
  }

  watch<View = undefined>(
    options: WatchOptions<Readonly<State>, View> = {},
  ): AsyncIterableIterator<WatchEvent<Command, Result, View>> {
    return this.#watchers.open(options, {
      read: (read) => ({ view: read(this.#machine.state) }),
      unavailable: () => this.#machine.rebuilding,
      command: ({ type, data }) =>
        type === JSON_COMMAND ? JSON.parse(data.toString()) : undefined,
      fields: this.#machine.definition.commands && ((command) => ({ op: Object(command).op })),
      result: (text) => (text === "" ? undefined : JSON.parse(text as string)),
    });
  }

  protected leaderWrites(fence: Fence): Writes<Command, Result> {
    return {
      apply: async (command, options) => this.apply(command, fence(WRITE_OPTIONS, options)),
    };
  }
}

function notValidated(): ReplicationError {
  const message =
    "the command was not sent: validate() had not finished with it or an earlier command when the call timed out or was aborted";
  return new ReplicationError("OVERLOADED", message, { field: "validate" });
}
