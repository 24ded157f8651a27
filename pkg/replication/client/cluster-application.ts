/** Where the application of `run` serves, or why it does not, from the reports of the supervisors. */

import { formatList } from "../../base/index.js";
import type { Health } from "../health-types.js";
import type { HealthProblem } from "../problem.js";
import type { ApplicationStatus } from "./application-status.js";
import type { MemberCalls, MemberResponse } from "./member-calls.js";

/** A peer format, like the fields of `ApplicationReport`. */
export const SUPERVISOR_TOPIC = "supervisor report";
export const REPORT_TIMEOUT_MS = 500;

export interface ApplicationReport {
  readonly status: ApplicationStatus;
  readonly instances: "one" | "all";
  readonly stopTimeoutMs: number;
  /** The command's failures in a row on this member. */
  readonly failures: number;
  readonly problems: readonly HealthProblem[];
}

export interface SupervisorResponse {
  readonly command: string;
  readonly application: ApplicationReport;
}

export interface MemberApplication {
  readonly id: string;
  /** `unknown`: the member did not respond. */
  readonly state: ApplicationStatus["state"] | "no_command" | "unknown";
  readonly cause?: string | undefined;
  readonly report?: ApplicationReport;
}

export interface ClusterApplication {
  /** Null if the member that should run the application has not reported its state. */
  readonly isServing: boolean | null;
  /** Continues a sentence whose subject is the application. */
  readonly summary: string;
  readonly members: readonly MemberApplication[];
}

export interface Member {
  readonly memberCalls: MemberCalls;
  nodeId(): string;
  leaderId(): string | null;
  mode(): string;
  health(): Promise<Pick<Health, "region">>;
}

const expected = new WeakSet<object>();

/** Marks a node whose cluster may have members under `run`. No other node asks for their reports. */
export function expectSupervisors(replicator: object): void {
  expected.add(replicator);
}

export function mayHaveSupervisors(replicator: object): replicator is Member {
  return expected.has(replicator);
}

/** Asks every member, also this one. @returns undefined if none of them has a supervisor */
export async function clusterApplicationOf(
  replicator: object,
): Promise<ClusterApplication | undefined> {
  if (!mayHaveSupervisors(replicator)) return undefined;
  const { memberCalls } = replicator;
  const others =
    replicator.mode() === "standalone"
      ? []
      : memberCalls.call<SupervisorResponse>(null, SUPERVISOR_TOPIC, {}, REPORT_TIMEOUT_MS);
  const own = memberCalls.callOwn<SupervisorResponse>(replicator.nodeId(), SUPERVISOR_TOPIC, {});
  // A node that has stopped or failed reaches nobody.
  const responses = (await Promise.all([own, Promise.resolve(others).catch(() => [])])).flat();
  if (!responses.some((one) => "value" in one)) return undefined;
  return summarize(responses.map(toMemberApplication), replicator.leaderId());
}

export function toMemberApplication(one: MemberResponse<SupervisorResponse>): MemberApplication {
  const id = one.node;
  if ("failure" in one)
    return one.failure === "unsupported"
      ? { id, state: "no_command" }
      : { id, state: "unknown", cause: "it does not respond" };
  const report = one.value.application;
  return { id, ...report.status, report };
}

export function summarize(
  members: readonly MemberApplication[],
  leaderId: string | null,
): ClusterApplication {
  const result = (isServing: boolean | null, summary: string) => ({ isServing, summary, members });
  const isEverywhere = members.some(({ report }) => report?.instances === "all");
  const assigned = members.filter(({ id }) => isEverywhere || id === leaderId);
  const serving = assigned.filter(({ state }) => state === "serving").map(({ id }) => id);
  if (serving.length > 0) return result(true, `serves on ${formatList(serving.toSorted())}`);
  const unknown = assigned.find(({ state }) => state === "unknown");
  if (unknown !== undefined)
    return result(null, `may serve on ${unknown.id}, but ${unknown.cause}`);
  const [first] = [...assigned.filter(({ cause }) => cause !== undefined), ...assigned];
  if (first === undefined)
    return leaderId === null
      ? result(false, "does not serve: no member leads")
      : result(null, `may serve on ${leaderId}, which has not reported yet`);
  const {
    id,
    state,
    cause = state === "idle" ? "it has not started" : "it has no command",
  } = first;
  return result(false, `does not serve on ${id}: ${cause}`);
}
