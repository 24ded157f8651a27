import { type Explanation, explain, type Oracle } from "./explain.ts";
import { type Operation, validateOperation } from "./operation.ts";
import { toProblem } from "./problem.ts";
import { Search, type SearchResult } from "./search.ts";

export interface CheckLimits {
  /** Maximum search steps per key, which bounds the time. A step examines one pending operation. */
  readonly stepsPerKeyMax: number;
  /** Maximum search steps for the whole history. Keys not checked by then are undecided. */
  readonly stepsMax: number;
  /** Maximum memoized dead-end configurations per key, which bounds the memory. */
  readonly deadEndsPerKeyMax: number;
  /** Maximum search steps for building one explanation. */
  readonly explanationStepsMax: number;
  /** Maximum violated keys that get an explanation. The rest are only listed. */
  readonly explainedKeysMax: number;
}

export const CHECK_LIMITS: CheckLimits = {
  stepsPerKeyMax: 60_000_000,
  stepsMax: 600_000_000,
  deadEndsPerKeyMax: 200_000,
  explanationStepsMax: 100_000_000,
  explainedKeysMax: 5,
};

/** A single search may use at most 1/20 of an explanation's step budget. */
const SEARCHES_MIN = 20;
/** The cost of preprocessing one operation, in search steps. */
const PREPARING_STEPS = 50;

/** `undecided` means that a limit was reached. It is not a pass. */
export type Verdict = "linearizable" | "violation" | "undecided";

export interface CheckReport {
  readonly verdict: Verdict;
  readonly keys: number;
  readonly operations: number;
  readonly violated: readonly string[];
  readonly undecided: readonly string[];
  readonly explanations: readonly Explanation[];
  /** Search steps used, excluding explanations. */
  readonly steps: number;
  /** The verdict and all explanations, in readable form. */
  readonly text: string;
}

/**
 * Checks that each key behaves as a linearizable register that starts absent: some order of its
 * operations must respect real time and explain every response. Keys are checked independently.
 * @param history - in any order; not modified
 * @throws HistoryError for a malformed operation
 */
export function checkLinearizability(
  history: readonly Operation[],
  limits: Partial<CheckLimits> = {},
): CheckReport {
  const bounds = { ...CHECK_LIMITS, ...limits };
  const byKey = groupByKey(history);
  const violated: string[] = [];
  const undecided: string[] = [];
  const explanations: Explanation[] = [];
  let steps = 0;
  for (const [key, operations] of byKey) {
    const stepsMax = Math.min(bounds.stepsPerKeyMax, bounds.stepsMax - steps);
    const result = search(operations, stepsMax, bounds);
    steps += result.steps;
    if (result.verdict === "undecided") undecided.push(key);
    if (result.verdict === "violation") violated.push(key);
  }
  for (const key of violated.slice(0, bounds.explainedKeysMax)) {
    explanations.push(explain(byKey.get(key) ?? [], new BoundedOracle(bounds)));
  }
  const info = { keys: byKey.size, operations: history.length, violated, undecided, explanations };
  const verdict = verdictOf(violated, undecided);
  return { verdict, ...info, steps, text: textOf(verdict, info) };
}

function search(
  operations: readonly Operation[],
  stepsMax: number,
  bounds: CheckLimits,
): SearchResult {
  const limits = { stepsMax, deadEndsMax: bounds.deadEndsPerKeyMax };
  return new Search(toProblem(operations), limits).run();
}

/**
 * Treats a search that exceeds its budget as "not violated", which only makes the explanation less
 * minimal.
 */
class BoundedOracle implements Oracle {
  readonly #bounds: CheckLimits;
  #stepsLeft: number;
  #wasCutShort = false;

  constructor(bounds: CheckLimits) {
    this.#bounds = bounds;
    this.#stepsLeft = bounds.explanationStepsMax;
  }

  get isExhausted(): boolean {
    return this.#stepsLeft <= 0;
  }

  get wasCutShort(): boolean {
    return this.#wasCutShort || this.isExhausted;
  }

  isViolated(operations: readonly Operation[]): boolean {
    const stepsMax = this.#bounds.explanationStepsMax / SEARCHES_MIN;
    const result = search(operations, stepsMax, this.#bounds);
    this.#stepsLeft -= result.steps + operations.length * PREPARING_STEPS;
    this.#wasCutShort ||= result.verdict === "undecided";
    return result.verdict === "violation";
  }
}

function groupByKey(history: readonly Operation[]): Map<string, Operation[]> {
  const byKey = new Map<string, Operation[]>();
  for (const [at, operation] of history.entries()) {
    validateOperation(operation, at);
    const operations = byKey.get(operation.key);
    if (operations === undefined) byKey.set(operation.key, [operation]);
    else operations.push(operation);
  }
  return byKey;
}

function verdictOf(violated: readonly string[], undecided: readonly string[]): Verdict {
  if (violated.length > 0) return "violation";
  return undecided.length > 0 ? "undecided" : "linearizable";
}

const NAMED_MAX = 20;

function textOf(
  verdict: Verdict,
  info: Pick<CheckReport, "keys" | "operations" | "violated" | "undecided" | "explanations">,
): string {
  const lines = [`${verdict}: ${info.operations} operations on ${info.keys} keys`];
  const name = (what: string, keys: readonly string[]) => {
    if (keys.length === 0) return;
    const more = keys.length > NAMED_MAX ? ` and ${keys.length - NAMED_MAX} more` : "";
    lines.push(`${what}: ${keys.slice(0, NAMED_MAX).join(", ")}${more}`);
  };
  name("violated keys", info.violated);
  name("undecided keys (a limit was reached)", info.undecided);
  return [lines.join("\n"), ...info.explanations.map(({ text }) => text)].join("\n\n");
}
