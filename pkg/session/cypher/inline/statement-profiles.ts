import type { JsonValue } from "../../../base/index.js";
import { QUERY_LIMITS } from "../../limits.js";
import type { StatementText, StatementType } from "../protocol.js";

/**
 * Constructs whose cost the step allowance does not bound, or that need more than a snapshot: files,
 * procedures, batches, the session registry and regular expressions. A false match, as in a string
 * literal, only costs a round trip.
 */
const NEEDS_WORKER = /=~|\b(?:csv|call|show|terminate|apoc)\b/i;

const PROFILES_MAX = 1_000;
const SLOW_RUNS_MAX = 5;
const SKIPS_MIN = 8;
const SKIPS_MAX = 1_024;
/** The size that any parameter value counts as, beside its characters. */
const VALUE_CHARS = 16;

/** How a statement text has fared on the calling thread. Its cost may depend on its parameters. */
export class StatementProfile {
  readonly writes: boolean;
  /** Executions that go to a worker before the next attempt. */
  #skips = 0;
  #backoff = 0;
  #slowRuns = 0;

  constructor(writes: boolean) {
    this.writes = writes;
  }

  /** Counts one execution. */
  takeTurn(): boolean {
    if (this.#skips === 0) return true;
    this.#skips -= 1;
    return false;
  }

  /** One slow execution proves nothing, because the system may have descheduled the thread. */
  onCompleted(ms: number): void {
    this.#slowRuns = ms > QUERY_LIMITS.inlineMsMax ? this.#slowRuns + 1 : 0;
    if (this.#slowRuns >= SLOW_RUNS_MAX) this.onTooLong();
    else this.#backoff = Math.max(0, this.#backoff - 1);
  }

  onTooLong(): void {
    this.#backoff = Math.min(Math.max(2 * this.#backoff, SKIPS_MIN), SKIPS_MAX);
    this.#skips = this.#backoff;
  }
}

/**
 * Chooses the statements to attempt on the calling thread. A text qualifies once it has succeeded on
 * a worker, so statements that occur only once are never compiled here.
 */
export class StatementProfiles {
  readonly #profiles = new Map<string, StatementProfile>();

  learn(text: string, type: StatementType): void {
    if (type === "s" || text.length > QUERY_LIMITS.inlineTextCharsMax) return;
    if (this.#profiles.has(text) || NEEDS_WORKER.test(text)) return;
    if (this.#profiles.size >= PROFILES_MAX) this.#profiles.clear();
    this.#profiles.set(text, new StatementProfile(type !== "r"));
  }

  /** @returns undefined if this execution belongs on a worker */
  choose({ text, parameters }: StatementText): StatementProfile | undefined {
    const profile = this.#profiles.get(text);
    if (profile === undefined) return undefined;
    const isSmall = remainingChars(parameters, QUERY_LIMITS.inlineParameterCharsMax) >= 0;
    return isSmall && profile.takeTurn() ? profile : undefined;
  }
}

/** Subtracts the value's approximate size, and stops as soon as the result is negative. */
function remainingChars(value: JsonValue | undefined, chars: number): number {
  let rest = chars - VALUE_CHARS;
  if (typeof value === "string") return rest - value.length;
  if (typeof value !== "object" || value === null) return rest;
  for (const item of Array.isArray(value) ? value : Object.values(value)) {
    if (rest < 0) break;
    rest = remainingChars(item, rest);
  }
  return rest;
}
