import type { PackedResult } from "../../format/command.ts";
import { SQLITE_LIMITS } from "../../limits.ts";

/** A new index can turn a statement into a point read. */
const RECLASSIFY_RUNS = 1_000;

/** What the past executions of one SQL text allow for the next. */
export class ReadProfile {
  /** The version of the schema in which the statement is a point read. */
  pointVersion: number | undefined;
  /** The last execution was short, and had a small result. */
  mayBatch = false;
  #runsUntilClassified = 0;
  #isDemoted = false;

  /** Whether to classify this execution. Not the first, because a text with literals may never recur. */
  takeClassification(): boolean {
    if (!this.mayBatch) return false;
    const isDue = this.#runsUntilClassified === 0;
    this.#runsUntilClassified = isDue ? RECLASSIFY_RUNS : this.#runsUntilClassified - 1;
    return isDue;
  }

  record(isShort: boolean, pointVersion?: number): void {
    this.mayBatch = isShort && !this.#isDemoted;
    this.pointVersion = this.mayBatch ? (pointVersion ?? this.pointVersion) : undefined;
    if (!this.mayBatch) this.#runsUntilClassified = 0;
  }

  /** The statement's cost depends on its parameters, so from now on it runs alone in a process. */
  demote(): void {
    this.#isDemoted = true;
    this.record(false);
  }
}

export function isSmallResult(
  [, , , rows = []]: PackedResult,
  bytesMax: number = SQLITE_LIMITS.smallResultBytes,
): boolean {
  let bytes = 0;
  for (const row of rows) {
    for (const value of row)
      bytes += 8 + (typeof value === "string" || Buffer.isBuffer(value) ? value.length : 0);
    if (bytes > bytesMax) return false;
  }
  return true;
}
