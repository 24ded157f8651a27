import type { JsonValue } from "../../base/index.ts";

/**
 * An optimistic concurrency precondition of a command. `version` is the log index of an earlier
 * write.
 */
export interface VersionGuard {
  readonly version: number;
  /**
   * The key of the record whose version must equal `version`. Null for a range precondition: no
   * record in the range may be newer than `version`.
   */
  readonly key: string | null;
}

/**
 * Hooks for replaying a former primary's unreplicated commands on the new primary. The commands get
 * new log indexes there, so the record versions in their preconditions must be translated.
 */
export interface VersionGuards {
  /**
   * @returns the entry's payload with the version of each precondition replaced by `versionOf`; the
   * same object if no version changes
   */
  rewrite(payload: Uint8Array, versionOf: (guard: VersionGuard) => number): Uint8Array;
  /**
   * Adds preconditions to a command that has none but must not overwrite later writes.
   * @param versionMaxOf - called for each record that the command writes; returns the highest version
   * that the record may have
   */
  guard?(payload: Uint8Array, versionMaxOf: (key: string) => number): Uint8Array;
  /**
   * @param result - the result of a replayed command
   * @returns the versions, by key, of the records that the command targeted but did not modify
   */
  unchanged(result: JsonValue): Readonly<Record<string, number>>;
  /** Returns a command's parsed data as an operator reads it, with its preconditions spelled out. */
  expand?(data: JsonValue): JsonValue;
  /** Returns the readable part of a command whose data is not JSON, if it has one. */
  summarize?(data: Uint8Array): string | undefined;
}
