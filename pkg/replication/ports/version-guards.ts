import type { JsonValue } from "../../base/index.js";

/** A precondition of a command that names a version, which is the index of an earlier entry. */
export interface VersionGuard {
  readonly version: number;
  /** The record that must have exactly this version; null: no record of a range may be newer. */
  readonly key: string | null;
}

/** The hooks that salvage replay needs to move a state machine's commands to other log indexes. */
export interface VersionGuards {
  /**
   * @returns the entry's payload with each guard's version replaced; the same object if none
   * differs
   */
  rewrite(payload: Uint8Array, versionOf: (guard: VersionGuard) => number): Uint8Array;
  /**
   * @returns the versions, by key, of the records that a command with this result did not modify
   */
  unchanged(result: JsonValue): Readonly<Record<string, number>>;
}
