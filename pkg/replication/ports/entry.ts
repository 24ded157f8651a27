import type { LogIndex, Term } from "../../base/index.js";

/**
 * What an entry is for. `command`: for the state machine. `noop`: the first entry of a leader's
 * term. `config`: membership. `marker`: a position at which all nodes note their digests. `level`:
 * raises the format level; programs from before there were levels refuse logs and messages with it.
 */
export type EntryKind = "command" | "noop" | "config" | "marker" | "level";

/** Kinds that travel by name; an entry without one is a command. */
export const NAMED_KINDS: readonly EntryKind[] = ["noop", "config", "marker", "level"];

/**
 * One entry of the log. `payload` is the UTF-8 JSON of the command as it travels in frames
 * (`{"Type":…,"Data":…,"Timestamp":…,"RequestID":…}`, see `docs/architecture/wire-protocols.md`),
 * encoded once where the command entered; empty for a `noop`. It is never changed after creation.
 */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
}

/** For messages: `entry 7` or `entries 7 to 9`. */
export function describeRange(entries: readonly Entry[]): string {
  const [first, last] = [entries[0]?.index, entries.at(-1)?.index];
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}
