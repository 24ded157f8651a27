/** Where the application of `run` serves, or why it does not, from the reports of the supervisors. */

import { formatList } from "../../base/index.ts";
import type { Health } from "../health-types.ts";
import type { HealthProblem } from "../problem.ts";
import type { ApplicationStatus } from "./application-status.ts";
import type { MemberCalls, MemberResponse } from "./member-calls.ts";

/** A peer format, like the fields of `ApplicationReport`. */
export const SUPERVISOR_TOPIC = "supervisor report";
export const REPORT_TIMEOUT_MS = 500;

export interface ApplicationReport {
  readonly status: ApplicationStatus;
  readonly instances: "one" | "all";
  readonly stopTimeoutMs: number;
  /** The command's failures in a row on this member. */
  readonly failures: number;
  /** The set-aside sets that may hold files of its release. */
  readonly replacedSets?: readonly string[] | undefined;
  readonly problems: readonly HealthProblem[];
}

/** A peer format, like the fields of `FilesReport`. */
export const FILES_TOPIC = "files report";

export interface FilesReport {
  /** As `GET /admin/files` responds; undefined if no path is listed. */
  readonly status: object | undefined;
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
  readonly files?: FilesReport | undefined;
}

export interface ClusterApplication {
  /** Null if the member that should run the application is not known, or has not reported. */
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
  order(action: "record move", args: { readonly cause: string }): Promise<unknown>;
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
  const [responses, files] = await Promise.all([
    askAll<SupervisorResponse>(replicator, SUPERVISOR_TOPIC),
    askAll<FilesReport>(replicator, FILES_TOPIC),
  ]);
  if (!responses.some((one) => "value" in one)) return undefined;
  const reports = new Map(files.map((one) => [one.node, "value" in one ? one.value : undefined]));
  const members = responses.map((one) => ({
    ...toMemberApplication(one),
    files: reports.get(one.node),
  }));
  return summarize(members, replicator.leaderId());
}

async function askAll<T>(replicator: Member, topic: string): Promise<MemberResponse<T>[]> {
  const { memberCalls } = replicator;
  const isAlone = replicator.mode() === "standalone";
  const responses = await Promise.all([
    memberCalls.callOwn<T>(replicator.nodeId(), topic, {}),
    // A node that has stopped or failed reaches nobody.
    isAlone ? [] : memberCalls.call<T>(null, topic, {}, REPORT_TIMEOUT_MS).catch(() => []),
  ]);
  return responses.flat();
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
      ? result(null, "may serve elsewhere; that is unknown here, because no leader is known")
      : result(null, `may serve on ${leaderId}, which has not reported yet`);
  const {
    id,
    state,
    cause = state === "idle" ? "it has not started" : "it has no command",
  } = first;
  return result(false, `does not serve on ${id}: ${cause}`);
}
