/** What the supervisor adds to its node's health report. */

import { problem } from "../replication/catalogue.ts";
import type { ApplicationStatus } from "../replication/client/application-status.ts";
import type { ClusterApplication } from "../replication/client/cluster-application.ts";
import type { HealthProblem } from "../replication/problem.ts";
import { notServing } from "./core/serving.ts";
import type { Progress, SupervisorOptions, SupervisorState } from "./core/state.ts";
import { isEnding } from "./core/step.ts";

export function statusOf(state: SupervisorState, options: SupervisorOptions): ApplicationStatus {
  const { phase, mandate, isStopping, move } = state;
  if (mandate === undefined || (isStopping && !isEnding(state))) return { state: "idle" };
  if (isStopping) return { state: "stopping", cause: "the member is stopping" };
  if (move !== undefined) return { state: "stopping", cause: "the leadership is about to move" };
  if (phase.name === "running") return statusOfRunning(state, options, phase.progress);
  const cause =
    phase.name === "preparing" ? "it has not started" : "the previous instance is still stopping";
  return beforeService(state, cause);
}

function statusOfRunning(
  state: SupervisorState,
  options: SupervisorOptions,
  { seen, hasServed }: Progress,
): ApplicationStatus {
  if (seen === undefined) return beforeService(state, "it has not started");
  const reason = notServing(seen, options);
  if (reason === undefined) return { state: "serving" };
  const { kind, cause } = reason;
  // A liveness probe must not end a migration or a bulk load.
  if (kind === "blocked" && !seen.isWaiting) return { state: "blocked", cause };
  const isDefect = kind === "path";
  if (hasServed || isDefect)
    return { state: "not_serving", cause, isWaiting: seen.isWaiting && !isDefect };
  return beforeService(state, cause, seen.listener === "other" ? `; ${cause}` : "");
}

function beforeService(state: SupervisorState, cause: string, more = ""): ApplicationStatus {
  return state.failures > 0
    ? { state: "failed", cause: `${failureOf(state)}${more}` }
    : { state: "starting", cause };
}

/** @param cluster - as of the last survey */
export function problemsOf(
  state: SupervisorState,
  options: SupervisorOptions,
  cluster: ClusterApplication | undefined,
): HealthProblem[] {
  const { failures, hasFailedToStart, leaderWithoutCommand: subject } = state;
  const status = statusOf(state, options);
  const problems: HealthProblem[] = [];
  if (subject !== undefined) {
    const cause = `the application does not run, because the leader ${subject} has no command`;
    problems.push(problem("application_unassigned", cause, { subject }));
  } else if (status.state === "idle" && cluster?.isServing === false)
    problems.push(problem("application_down", `the application ${cluster.summary}`));
  // Until the command has been stable here, a failover to this member may not restore service.
  if ((failures >= options.limits.failuresMax || hasFailedToStart) && status.state !== "failed")
    problems.push(problem("application_unstable", failureOf(state)));
  else if (failures > 0 && status.state === "serving") {
    const remedy = { text: "see the error that it printed" };
    const cause = `${failureOf(state)}, and was restarted`;
    problems.push(problem("application_unstable", cause, { severity: "warning", remedy }));
  }
  return problems;
}

function failureOf({ failures, lastFailure }: SupervisorState): string {
  const count = failures === 1 ? "" : ` (${failures} failures in a row)`;
  return `the application's command ${lastFailure}${count}`;
}
