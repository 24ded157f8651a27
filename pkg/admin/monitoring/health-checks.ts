import type { Awaitable } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { CHECK_NAMES, type CheckName, problem, problemIf } from "../../replication/catalogue.ts";
import { failureOf } from "../../replication/health/verdict.ts";
import type { Health, Replicator } from "../../replication/index.ts";
import { ReplicationError } from "../../replication/index.ts";
import type { HealthProblem, ProblemCode } from "../../replication/problem.ts";
import type { Timers } from "../../runtime/index.ts";

export { CHECK_NAMES, type CheckName };

/** The result of one health check. `reason` describes the failure; null if the check passed. */
export interface CheckResult {
  readonly name: CheckName;
  readonly ok: boolean;
  readonly reason: string | null;
}

export interface HealthSources {
  readonly replicator: Pick<Replicator, "health">;
  readonly storage: { getWALPosition(): Awaitable<unknown> };
  readonly timers: Timers;
  /** The threads that run statements. Without them, the `queries` check passes. */
  readonly workers?: { stuckReason(): string | null } | undefined;
  readonly limits: { readonly checkTimeoutMs: number };
}

/**
 * Runs the named checks, each with a timeout of `checkTimeoutMs`.
 * @returns one result per name, in the same order
 */
export async function runChecks(
  names: readonly CheckName[],
  sources: HealthSources,
): Promise<readonly CheckResult[]> {
  return resultsOf(names, (await examine(names, sources)).problems);
}

export interface Examination {
  /** Undefined if the node did not respond, or no check needed its report. */
  readonly health: Health | undefined;
  readonly problems: readonly HealthProblem[];
}

/** Collects the problems that the named checks depend on. */
export async function examine(
  names: readonly CheckName[],
  sources: HealthSources,
): Promise<Examination> {
  const problems: HealthProblem[] = [];
  const call = <T>(code: ProblemCode, run: () => Awaitable<T>): Promise<T | undefined> =>
    withCheckTimeout(run, sources).catch(
      (error) => void problems.push(problem(code, messageOf(error))),
    );
  const [health] = await Promise.all([
    names.some(needsReport)
      ? call("node_unresponsive", () => sources.replicator.health())
      : undefined,
    names.includes("storage") &&
      call("storage_unresponsive", () => sources.storage.getWALPosition()),
  ]);
  const reported = health?.problems ?? [];
  return { health, problems: [...problems, ...reported, ...workerProblems(sources)] };
}

export function workerProblems({ workers }: Pick<HealthSources, "workers">): HealthProblem[] {
  return problemIf("queries_stuck", workers?.stuckReason());
}

/** A check that could not be examined, because the node does not respond, fails. */
export function resultsOf(
  names: readonly CheckName[],
  problems: readonly HealthProblem[],
): readonly CheckResult[] {
  const unresponsive = problems.find(({ code }) => code === "node_unresponsive");
  return names.map((name) => {
    const unexamined = needsReport(name) ? unresponsive : undefined;
    const failure = unexamined ?? failureOf(name, problems);
    return { name, ok: failure === undefined, reason: failure?.message ?? null };
  });
}

function needsReport(name: CheckName): boolean {
  return name !== "storage" && name !== "queries";
}

/** @throws ReplicationError `INVALID`, listing the valid names */
export function toCheckName(text: string): CheckName {
  const name = CHECK_NAMES.find((known) => known === text);
  if (name) return name;
  throw new ReplicationError("INVALID", `unknown health check`, {
    field: "check",
    hint: `the checks are ${CHECK_NAMES.join(", ")}`,
  });
}

/** Rejects if `run` takes longer than `checkTimeoutMs`. */
function withCheckTimeout<T>(
  run: () => Awaitable<T>,
  sources: Pick<HealthSources, "timers" | "limits">,
): Promise<T> {
  const { timers, limits } = sources;
  return new Promise<T>((resolve, reject) => {
    const cancel = timers.after(limits.checkTimeoutMs, () =>
      reject(new Error(`no response within ${limits.checkTimeoutMs / 1_000} s`)),
    );
    Promise.resolve()
      .then(run)
      .then(resolve, reject)
      .finally(cancel)
      .catch(() => {});
  });
}
