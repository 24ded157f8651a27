import type { HealthProblem } from "../health/problem.js";

export type ProblemSource = () => readonly HealthProblem[];

/** Kept beside the replicator, because a method would become part of its public interface. */
const sources = new WeakMap<object, readonly ProblemSource[]>();

/** Adds the problems of a component in this thread to each health report of its replicator. */
export function reportStateProblems(replicator: object, source: ProblemSource): void {
  sources.set(replicator, [...(sources.get(replicator) ?? []), source]);
}

/** Lists each problem once, although two listeners may report the same file. */
export function stateProblemsOf(replicator: object): readonly HealthProblem[] {
  const found = sources.get(replicator)?.flatMap((source) => source()) ?? [];
  return [...new Map(found.map((one) => [one.message, one])).values()];
}

/** The problems of the files that the next start reads, which `doctor` shows on every member. */
export function fileProblemsOf(replicator: object): readonly HealthProblem[] {
  return stateProblemsOf(replicator).filter(
    ({ code }) => code === "secret_not_loaded" || code === "settings_changed",
  );
}
