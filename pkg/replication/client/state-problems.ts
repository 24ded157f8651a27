import type { HealthProblem, ProblemCode } from "../problem.ts";

export type ProblemSource = () => readonly HealthProblem[];

/** Kept beside the replicator, because a method would become part of its public interface. */
const sources = new WeakMap<object, readonly ProblemSource[]>();

/** What the start of a replicator waits for, before its node exists and can report it. */
export const startObstacles = new WeakMap<object, string>();

/** Adds the problems of a component in this thread to each health report of its replicator. */
export function reportStateProblems(replicator: object, source: ProblemSource): void {
  sources.set(replicator, [...(sources.get(replicator) ?? []), source]);
}

/** Lists each problem once, although two listeners may report the same file. */
export function stateProblemsOf(replicator: object): readonly HealthProblem[] {
  const found = sources.get(replicator)?.flatMap((source) => source()) ?? [];
  return [...new Map(found.map((one) => [one.message, one])).values()];
}

/** With this problem, the application cannot work on this member. */
export function pathDefectIn(problems: readonly HealthProblem[] = []): HealthProblem | undefined {
  return problems.find(
    ({ code, severity }) =>
      code === "sqlite_file_replaced" || (code === "files_omitted" && severity !== "warning"),
  );
}

/** They keep the application from working on the member that reports them. */
const OF_APPLICATION: readonly ProblemCode[] = [
  "application_blocked",
  "application_failed",
  "application_starting",
  "application_not_serving",
  "application_unstable",
  "files_refused",
  "sqlite_file_replaced",
  "files_omitted",
];

export function applicationProblemsOf(replicator: object): readonly HealthProblem[] {
  return stateProblemsOf(replicator).filter(({ code }) => OF_APPLICATION.includes(code));
}

/** The problems of the next start's files and of the application, which `doctor` shows everywhere. */
export function fileProblemsOf(replicator: object): readonly HealthProblem[] {
  const codes = ["secret_not_loaded", "settings_changed", ...OF_APPLICATION];
  return stateProblemsOf(replicator).filter(
    ({ code }) => codes.includes(code) || code.startsWith("files_"),
  );
}
