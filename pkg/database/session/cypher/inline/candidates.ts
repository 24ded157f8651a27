import { INLINE_LIMITS } from "../../inline/limits.ts";
import { fits } from "../../inline/size.ts";
import { StatementProfile } from "../../inline/statement-profile.ts";
import type { StatementText, StatementType } from "../protocol.ts";

/**
 * Constructs whose cost the step allowance does not bound, or that need more than a snapshot: files,
 * procedures, batches, the session registry and regular expressions. A false match, as in a string
 * literal, only costs a round trip.
 */
const NEEDS_WORKER = /=~|\b(?:csv|call|show|terminate|apoc)\b/i;

const CANDIDATES_MAX = 1_000;

export interface Candidate {
  readonly writes: boolean;
  readonly profile: StatementProfile;
}

/**
 * The statements to attempt on the calling thread. A text qualifies once it has succeeded on a
 * worker, so statements that occur only once are never compiled here.
 */
export class Candidates {
  readonly #byText = new Map<string, Candidate>();

  /** Records a statement that has succeeded. */
  learn(text: string, type: StatementType): void {
    if (type === "s" || text.length > INLINE_LIMITS.textCharsMax) return;
    if (this.#byText.has(text) || NEEDS_WORKER.test(text)) return;
    if (this.#byText.size >= CANDIDATES_MAX) this.#byText.clear();
    this.#byText.set(text, { writes: type !== "r", profile: new StatementProfile() });
  }

  get(text: string): Candidate | undefined {
    return this.#byText.get(text);
  }
}

/** Counts one execution. @returns whether to attempt it on the calling thread */
export function takeTurn({ profile }: Candidate, { parameters }: StatementText): boolean {
  return fits(parameters, INLINE_LIMITS.dataCharsMax) && profile.takeTurn();
}
