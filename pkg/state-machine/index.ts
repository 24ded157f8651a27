/**
 * Replicated state machines supplied by applications. `CheckedStateMachine` wraps any of them and
 * validates what it returns. `defineStateMachine` builds one from a few functions: a command is
 * JSON in a log entry, `MachineState` applies it once per request id, and `DefinedStateMachine`
 * makes the state durable through snapshots.
 *
 * Invariant: the log is truncated only up to a snapshot that is on disk and has been restored and
 * compared with the state.
 */
export { CheckedStateMachine } from "./checked-state-machine.ts";
export { type DecodedEntry, decodeEntry } from "./decode-entry.ts";
export { DefinedStateMachine } from "./defined-state-machine.ts";
export {
  type ApplyContext,
  type CommandContext,
  type CommandOf,
  type CommandsDefinition,
  type CommandValidator,
  type DeepReadonly,
  defineStateMachine,
  type RejectionCode,
  type ResultOf,
  reject,
  type StateMachineDefinition,
  withChecks,
} from "./definition.ts";
export {
  type ApplicationHandle,
  type ApplicationNode,
  type CommandOptions,
  type CommandReceipt,
  type CommandsHandle,
  type CommandsNode,
  type LeaderContext,
  type ReplicatedStateMachine,
  StateMachineNode,
} from "./replicated-state-machine.ts";
export { SnapshotStore } from "./snapshot-store.ts";
export type { WatchEvent, WatchOptions } from "./watchers.ts";
