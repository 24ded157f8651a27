import { type CheckName, inOrder, PROBLEM_KINDS } from "../catalogue.ts";
import type { Health } from "../health-types.ts";
import type { HealthProblem } from "../problem.ts";

export type Verdict = Pick<Health, "state" | "reason" | "healthy" | "problems">;

const isCritical = ({ severity }: HealthProblem): boolean => severity === "critical";

/** @param phase - the state of the replication protocol, which a problem may override */
export function verdictOf(phase: Health["state"], found: readonly HealthProblem[]): Verdict {
  const problems = inOrder(found);
  const critical = problems.filter(isCritical);
  const [forced] = critical.flatMap(({ code }) => PROBLEM_KINDS[code].state ?? []);
  const isLeaderless = phase === "ready" && critical.some(({ code }) => code === "no_leader");
  const first = problems.find((one) => isCritical(one) || PROBLEM_KINDS[one.code].isReason);
  return {
    state: forced ?? (isLeaderless ? "unavailable" : phase),
    reason: first?.message ?? null,
    healthy: critical.length === 0,
    problems,
  };
}

/** Adds problems that were found outside the replication thread. */
export function withProblems(health: Health, more: readonly HealthProblem[]): Health {
  if (more.length === 0) return health;
  return { ...health, ...verdictOf(health.state, [...health.problems, ...more]) };
}

/** The first problem that fails a readiness check. */
export function failureOf(
  check: CheckName,
  problems: readonly HealthProblem[],
): HealthProblem | undefined {
  return problems.find((one) => isCritical(one) && PROBLEM_KINDS[one.code].check === check);
}

/** Whether the problem fails `nornicctl status`, which scripts use as a check of one node. */
export function isFailure({ severity }: HealthProblem): boolean {
  return severity === "critical" || severity === "error";
}

/** Whether the problem fails `nornicctl doctor`, which passes only a fully working deployment. */
export function needsAttention({ severity }: HealthProblem): boolean {
  return severity !== "warning";
}
