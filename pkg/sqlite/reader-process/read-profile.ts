import type { PackedResult } from "../command.js";
import { SQLITE_LIMITS } from "../limits.js";

/** A new index can turn a statement into a point read. */
const RECLASSIFY_RUNS = 1_000;

/** What the past executions of one SQL text allow for the next. */
export class ReadProfile {
  /** The version of the schema in which the statement is a point read. */
  pointVersion: number | undefined;
  /** Consecutive executions that were short, and had a small result. */
  #shortRuns = 0;
  #isDemoted = false;

  get mayBatch(): boolean {
    return this.#shortRuns > 0;
  }

  /** Not at the first execution, because a text with literals may never recur. */
  get needsClassification(): boolean {
    return this.#shortRuns % RECLASSIFY_RUNS === 1;
  }

  record(isShort: boolean, pointVersion?: number): void {
    const counts = isShort && !this.#isDemoted;
    this.#shortRuns = counts ? this.#shortRuns + 1 : 0;
    this.pointVersion = counts ? (pointVersion ?? this.pointVersion) : undefined;
  }

  /** The statement's cost depends on its parameters, so from now on it runs alone in a process. */
  demote(): void {
    this.#isDemoted = true;
    this.record(false);
  }
}

export function isSmallResult([, , , rows = []]: PackedResult): boolean {
  let bytes = 0;
  for (const row of rows) {
    for (const value of row)
      bytes += 8 + (typeof value === "string" || Buffer.isBuffer(value) ? value.length : 0);
    if (bytes > SQLITE_LIMITS.smallResultBytes) return false;
  }
  return true;
}
