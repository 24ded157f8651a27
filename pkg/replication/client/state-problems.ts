import type { HealthProblem } from "../health/problem.js";

/** Kept beside the replicator, because a method would become part of its public interface. */
const sources = new WeakMap<object, () => readonly HealthProblem[]>();

/** Adds the problems of a state in this thread to each health report of its replicator. */
export function reportStateProblems(
  replicator: object,
  source: () => readonly HealthProblem[],
): void {
  sources.set(replicator, source);
}

export function stateProblemsOf(replicator: object): readonly HealthProblem[] {
  return sources.get(replicator)?.() ?? [];
}
