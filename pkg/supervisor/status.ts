/** What the supervisor adds to its node's health report. */

import type { ApplicationStatus } from "../replication/client/application-status.js";
import { problem } from "../replication/health/catalogue.js";
import type { HealthProblem } from "../replication/health/problem.js";
import type { SupervisorOptions, SupervisorState } from "./core/state.js";

export interface InstanceHealth {
  /** Why the instance cannot serve requests; undefined if it can. */
  readonly pendingCause: string | undefined;
  blockedMs(): number;
}

export function statusOf(
  state: SupervisorState,
  instance: InstanceHealth | undefined,
): ApplicationStatus {
  const { phase, mandate, isStopping, failures } = state;
  if (mandate === undefined || isStopping || instance === undefined) return { state: "idle" };
  const cause =
    phase.name === "running" ? instance.pendingCause : "the previous instance is still stopping";
  if (cause === undefined) return { state: "running", blockedMs: instance.blockedMs() };
  return failures > 0 ? { state: "failed", cause: failureOf(state) } : { state: "starting", cause };
}

export function problemsOf(
  state: SupervisorState,
  { limits }: SupervisorOptions,
  status: ApplicationStatus,
): HealthProblem[] {
  const { failures, leaderWithoutCommand: subject } = state;
  const problems: HealthProblem[] = [];
  if (subject !== undefined) {
    const cause = `the application does not run, because the leader ${subject} has no command`;
    problems.push(problem("application_unassigned", cause, { subject }));
  }
  // Until the command has been stable here, a failover to this member may not restore service.
  if (failures >= limits.failuresMax && status.state !== "failed")
    problems.push(problem("application_unstable", failureOf(state)));
  else if (failures > 0 && status.state === "running") {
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
