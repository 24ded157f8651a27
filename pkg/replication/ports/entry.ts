import type { LogIndex, Term } from "../../base/index.ts";

/**
 * The kind of a log entry:
 * - `command`: a write for the state machine.
 * - `noop`: the first entry of a leader's term.
 * - `config`: a cluster membership configuration.
 * - `marker`: a position at which all replicas record their checksums for comparison.
 * - `level`: raises the format level, the version of the rules by which the state machine applies
 *   commands. Releases that predate format levels reject it.
 */
export type EntryKind = "command" | "noop" | "config" | "marker" | "level";

/**
 * The entry kinds that are encoded explicitly in peer messages. An entry without a kind is a
 * command.
 */
export const NAMED_KINDS: readonly EntryKind[] = ["noop", "config", "marker", "level"];

/**
 * An immutable log entry. For a command, `payload` is its UTF-8 JSON in wire format
 * (`{"Type":…,"Data":…,"Timestamp":…,"RequestID":…}`, see `docs/architecture/formats.md`),
 * encoded once by the node that received it. It is empty for a `noop`.
 */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
}

/** Formats the index range of the entries for messages: `entry 7` or `entries 7 to 9`. */
export function describeRange(entries: readonly Entry[]): string {
  const [first, last] = [entries[0]?.index, entries.at(-1)?.index];
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}
