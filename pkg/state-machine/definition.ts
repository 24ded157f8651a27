// This file must have no imports, because its type declarations are also published for CommonJS.

export const REJECTION_CODES = [
  "INVALID",
  "FORBIDDEN",
  "NOT_FOUND",
  "CONFLICT",
  "CONSTRAINT_VIOLATED",
  "VERSION_MISMATCH",
  "TOO_LARGE",
] as const;

/** The error codes with which `apply` can reject a command. */
export type RejectionCode = (typeof REJECTION_CODES)[number];

/** A registered symbol, because the package's entry points may each have a copy of this file. */
const REJECTION = Symbol.for("nornic-replication.rejection");

/** One of the library's codes, or the application's own. */
type AnyCode = RejectionCode | (string & Record<never, never>);

export type ErrorClass = abstract new (...args: never) => Error;

export interface Rejection {
  /** The code and message of the caller's `ReplicationError`. */
  readonly code: RejectionCode;
  readonly message: string;
  /** The application's own error. */
  readonly fields: {
    readonly name: string;
    readonly message: string;
    readonly [field: string]: unknown;
  };
}

/**
 * Fails a command, in `apply` or `validate`. It rolls nothing back, so call it before you change the
 * state. TypeScript narrows types after a call of this function; after the equivalent
 * `context.reject` it does so only if `context` has a type annotation.
 * @param code - with a code of your own, the caller's `error.code` is `INVALID`
 * @param data - JSON. The caller finds all three arguments in `error.rejection`.
 * @example
 * ```ts
 * import { defineStateMachine, reject } from "nornic-replication";
 *
 * export const account = defineStateMachine({
 *   initial: () => ({ balance: 100 }),
 *   apply(state, amount: number) {
 *     if (amount > state.balance) reject("CONFLICT", "insufficient funds");
 *     state.balance -= amount;
 *   },
 * });
 * ```
 */
export function reject(code: AnyCode, message: string, data?: unknown): never {
  const fields = { name: "Rejection", code, message: `${message ?? code}`, data };
  // Peers and clients know only the library's codes, so another one also travels in the message.
  const rejection: Rejection = REJECTION_CODES.includes(code as RejectionCode)
    ? { code: code as RejectionCode, message, fields }
    : {
        code: "INVALID",
        message: message === undefined ? `${code}` : `${code}: ${message}`,
        fields,
      };
  const error = new Error(`${rejection.code}:${rejection.message}`);
  throw Object.assign(error, { code, data, [REJECTION]: rejection });
}

/** @returns undefined unless `thrown` comes from `reject`, or is an instance of a declared class */
export function rejectionOf(
  thrown: unknown,
  declared: readonly ErrorClass[] = [],
): Rejection | undefined {
  const classes = declared.filter((one) => thrown instanceof one);
  if (classes.length === 0) return Object(thrown)[REJECTION];
  const { name } = classes.reduce((base, one) => (one.prototype instanceof base ? one : base));
  const { stack: _stack, cause: _cause, code, message, ...own } = Object(thrown);
  const fields = { ...own, name, code, message: `${message}` };
  return { code: "INVALID", message: `${name}: ${message}`, fields };
}

/** Deterministic metadata of the command being applied. Every value is equal on all replicas. */
export interface ApplyContext {
  /** The command's position in the log: unique and increasing, so usable as a version or an id. */
  readonly index: number;
  /** The term of the leader that logged the command. Optional only for contexts built in tests. */
  readonly term?: number | undefined;
  /** The leader's time, in milliseconds. It never decreases. Use it instead of the local clock. */
  readonly timestampMs: number;
  readonly requestId: string;
  /** See `CommandContext`. */
  readonly version?: number;
  /**
   * Ends `apply`; the caller receives a `ReplicationError` with this code. Nothing is rolled back,
   * so reject before changing the state.
   */
  reject(code: AnyCode, message: string, data?: unknown): never;
  /** Call during a long command, or the node counts as stalled after the apply timeout. */
  reportProgress(): void;
}

/** The context that a node passes to `apply`. A test may pass any `ApplyContext`. */
export interface CommandContext extends ApplyContext {
  /** The version in force at this command, which may be below the definition's. */
  readonly version: number;
  readonly term: number;
}

export interface SchemaResult {
  readonly value?: unknown;
  readonly issues?:
    | readonly {
        readonly message: string;
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
      }[]
    | undefined;
}

/**
 * A Standard Schema, whose output is logged in place of the command, or a function that rejects by
 * throwing or by returning `false` or a message. Either may be asynchronous.
 */
export type CommandValidator<Command> =
  | { readonly "~standard": { validate(value: unknown): SchemaResult | Promise<SchemaResult> } }
  // A method's type keeps definitions assignable to those of a wider command type.
  | { check(command: Command, context: { readonly version: number }): unknown }["check"];

/** An application's state and how commands change it. Only `validate` may be asynchronous. */
export interface StateMachineDefinition<
  State extends object,
  Command,
  Result,
  Snapshot = unknown,
  Context = ApplyContext,
> {
  /**
   * Increase it with every change of what `apply` does, and keep the earlier rules under
   * `context.version`. It comes into force once every member has it. Default: 1.
   */
  readonly version?: number;
  /**
   * Converts the state of `version - 1`, in place or by returning a new state. It runs once for each
   * version from 2 on, in a new cluster too, and must be deterministic.
   */
  migrate?(state: NoInfer<State>, version: number): unknown;
  /** Checks a command on the node that receives it, before it is logged. */
  readonly validate?: CommandValidator<NoInfer<Command>>;
  /**
   * The classes of expected errors. Throwing one is like calling `reject`: nothing is rolled back,
   * so throw it before any change. The caller finds it in `error.rejection`.
   */
  readonly errors?: readonly ErrorClass[];
  /**
   * What any other exception in `apply` does. `abort`, the default, fails that call and discards its
   * changes. `stop` stops the node.
   */
  readonly onException?: "abort" | "stop";
  /** Returns a new, empty state of version 1. */
  initial(): State;
  /**
   * Changes `state` in place. It must be deterministic: no clock, randomness, I/O or variables
   * outside `state`. Commands and results are JSON. It may run more than once for a command.
   */
  apply(state: State, command: Command, context: Context): Result;
  /**
   * Returns the whole state as a value that `structuredClone` accepts. It is serialized at once, so
   * it need not be a copy. Default: the state itself.
   */
  snapshot?(state: State, ...version: VersionArgument<Context>): Snapshot;
  /** The inverse of `snapshot`. Default: the snapshot itself. */
  restore?(snapshot: Snapshot, ...version: VersionArgument<Context>): State;
  /**
   * Returns the value that is compared between replicas, and between a state and its restored
   * snapshot. Use it to exclude caches. Default: the state itself.
   */
  digest?(state: State, ...version: VersionArgument<Context>): unknown;
}

/** The state's version. Only a definition that has a `version` receives it. */
type VersionArgument<Context> = Context extends CommandContext
  ? [version: number]
  : [version?: number];

/** One function like `apply` for each value of a command's `op`. */
export type CommandHandlers<State> = Record<
  string,
  (state: State, command: never, context: CommandContext) => unknown
>;

/** The commands of `Handlers` whose `op` is `Op`. */
export type CommandOf<Handlers, Op extends keyof Handlers = keyof Handlers> = {
  [Name in Op]: { readonly op: Name } & (Handlers[Name] extends (
    state: never,
    command: infer Fields,
    context: never,
  ) => unknown
    ? [Fields] extends [never]
      ? unknown
      : Fields
    : never);
}[Op];

export type ResultOf<Handlers, Op extends keyof Handlers = keyof Handlers> = Handlers[Op] extends (
  ...args: never
) => infer Result
  ? Result
  : never;

/** What `defineStateMachine` returns for a definition with `commands`. */
export interface CommandsDefinition<State extends object, Handlers, Snapshot = unknown>
  extends StateMachineDefinition<State, CommandOf<Handlers>, ResultOf<Handlers>, Snapshot> {
  readonly commands: Handlers;
}

type Members = Readonly<Record<string, unknown>>;

const REQUIRED = ["initial", "apply"];
const FUNCTIONS = [...REQUIRED, "snapshot", "restore", "digest", "migrate"];
const MEMBERS = [...FUNCTIONS, "commands", "version", "validate", "errors", "onException"];
/** A new cluster calls `migrate` once for each version. */
const VERSION_MAX = 100_000;
/** Marks an `apply` that was derived from `commands`. */
const DISPATCHER = Symbol.for("nornic-replication.dispatcher");
/** The member of a definition that is true in checking mode. */
export const CHECKS: unique symbol = Symbol.for("nornic-replication.checks");

/**
 * Like the form with `apply`, with one function for each value of the command's `op`. Each command
 * then has its own result type.
 */
export function defineStateMachine<
  State extends object,
  Handlers extends CommandHandlers<State>,
  Snapshot = State,
>(
  definition: Omit<
    StateMachineDefinition<
      State,
      { readonly op: string; readonly [field: string]: unknown },
      unknown,
      Snapshot,
      CommandContext
    >,
    "apply"
  > & {
    readonly commands: Handlers & CommandHandlers<NoInfer<State>>;
  },
): CommandsDefinition<State, Handlers, Snapshot>;
/**
 * Checks a definition and infers its types. Pass the result to `openStateMachine`, or to `simulate`
 * of `nornic-replication/testing`. It holds no state, so any number of nodes can share it.
 * @throws TypeError for a missing, unknown or asynchronous member
 * @example
 * ```ts
 * import { defineStateMachine } from "nornic-replication";
 *
 * export const notes = defineStateMachine({
 *   initial: () => ({ texts: new Map<number, string>() }),
 *   apply(state, text: string, context) {
 *     state.texts.set(context.index, text);
 *     return context.index;
 *   },
 * });
 * ```
 */
export function defineStateMachine<State extends object, Command, Result, Snapshot = State>(
  definition: StateMachineDefinition<State, Command, Result, Snapshot, CommandContext>,
): StateMachineDefinition<State, Command, Result, Snapshot>;
export function defineStateMachine(given: object): object {
  const members: Members = Object(given);
  const definition = Object.hasOwn(members, "commands") ? withDispatcher(members) : members;
  const problem =
    findProblem(definition) ?? findUpgradeProblem(definition) ?? findErrorsProblem(definition);
  if (problem !== undefined) throw invalid(problem);
  return definition;
}

/** `T` without the assignments and the collection methods that would change it, at any depth. */
export type DeepReadonly<T> = T extends
  | string
  | number
  | bigint
  | boolean
  | Date
  | RegExp
  | ArrayBufferLike
  | ArrayBufferView
  | ((...args: never) => unknown)
  ? T
  : T extends ReadonlyMap<infer Key, infer Value>
    ? ReadonlyMap<Key, DeepReadonly<Value>>
    : T extends ReadonlySet<infer Member>
      ? ReadonlySet<DeepReadonly<Member>>
      : T extends object
        ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> }
        : T;

/** Like the form with `apply`, for a definition with `commands`. */
export function withChecks<State extends object, Handlers, Snapshot>(
  definition: CommandsDefinition<State, Handlers, Snapshot>,
  enabled?: boolean,
): CommandsDefinition<DeepReadonly<State>, Handlers, Snapshot>;
/**
 * Returns the definition in checking mode: a read cannot change the state, and a rejection after a
 * change stops the node. Each command then takes time proportional to the state's size.
 * @param enabled - false keeps only the read-only type of the state. Default: true.
 * @example
 * openStateMachine(withChecks(stock, process.env.NODE_ENV !== "production"), { env: process.env });
 */
export function withChecks<State extends object, Command, Result, Snapshot>(
  definition: StateMachineDefinition<State, Command, Result, Snapshot, CommandContext>,
  enabled?: boolean,
): StateMachineDefinition<DeepReadonly<State>, Command, Result, Snapshot>;
export function withChecks(definition: object, enabled: boolean = true): object {
  if (typeof enabled !== "boolean")
    throw new TypeError("the second argument of withChecks must be a boolean");
  const copy: Record<PropertyKey, unknown> = { ...definition, [CHECKS]: enabled };
  // A spread omits the methods of a class instance.
  for (const name of MEMBERS.filter((one) => one in definition && !(one in copy))) {
    const member = (definition as Members)[name];
    // The identity of the code is a hash of the functions' source text.
    const source = { toString: (): string => String(member) };
    copy[name] =
      typeof member === "function" ? Object.assign(member.bind(definition), source) : member;
  }
  return copy;
}

const invalid = (problem: string): TypeError =>
  new TypeError(`invalid state machine definition: ${problem}`);

function withDispatcher(members: Members): Members {
  if (members.apply !== undefined && !(DISPATCHER in Object(members.apply))) {
    throw invalid("give either apply or commands");
  }
  const handlers = new Map(Object.entries(Object(members.commands) as CommandHandlers<object>));
  if (handlers.size === 0) throw invalid("commands must be an object of functions");
  for (const [op, handler] of handlers) {
    const problem = findFunctionProblem(`commands.${op}`, handler);
    if (problem !== undefined) throw invalid(problem);
  }
  const apply = (state: object, command: never, context: CommandContext): unknown => {
    const { op } = Object(command);
    const handler = handlers.get(op) ?? reject("INVALID", `unknown op ${JSON.stringify(op)}`);
    return handler.call(members.commands, state, command, context);
  };
  return { ...members, apply: Object.assign(apply, { [DISPATCHER]: true }) };
}

function findFunctionProblem(name: string, member: unknown): string | undefined {
  if (typeof member !== "function") return `${name} must be a function`;
  return member.constructor.name === "AsyncFunction" ? `${name} must be synchronous` : undefined;
}

function findUpgradeProblem({ version = 1, migrate, validate }: Members): string | undefined {
  if (!Number.isInteger(version) || Number(version) < 1 || Number(version) > VERSION_MAX) {
    return `version must be an integer from 1 to ${VERSION_MAX}`;
  }
  if (migrate !== undefined && version === 1) {
    return "migrate needs version 2 or higher; a definition without a version has version 1";
  }
  const check = Object(validate)["~standard"]?.validate ?? validate;
  if (validate === undefined || typeof check === "function") return undefined;
  return "validate must be a function or a Standard Schema";
}

function findErrorsProblem({ errors = [] }: Members): string | undefined {
  if (!Array.isArray(errors)) return "errors must be an array of classes";
  for (const [at, one] of errors.entries()) {
    if (typeof one !== "function" || !("message" in Object(one.prototype)) || !one.name)
      return `errors[${at}] must be a named class that extends Error`;
    if (one === Reflect.get(globalThis, one.name) && String(one).includes("[native code]"))
      return `errors cannot list ${one.name}, which a bug may throw after a change; declare a subclass`;
    if (errors.some((other) => other !== one && other?.name === one.name))
      return `errors has two classes named ${one.name}`;
  }
  return undefined;
}

function findProblem(members: Members): string | undefined {
  const unknown = Object.keys(members).find((name) => !MEMBERS.includes(name));
  if (unknown !== undefined) return `unknown member ${unknown}; use ${MEMBERS.join(", ")}`;
  for (const name of FUNCTIONS) {
    if (members[name] === undefined && !REQUIRED.includes(name)) continue;
    const problem = findFunctionProblem(name, members[name]);
    if (problem !== undefined) return problem;
  }
  if (![undefined, "abort", "stop"].includes(members.onException as string))
    return 'onException must be "abort" or "stop"';
  if ((members.snapshot === undefined) === (members.restore === undefined)) return undefined;
  return "give both snapshot and restore, or neither";
}
