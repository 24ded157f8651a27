import type { ClusterApplication } from "../../../replication/client/cluster-application.ts";
import type { Health } from "../../../replication/index.ts";

/**
 * Adds the application of `run` to a response and to its members, if the cluster has one.
 * @param cluster - the leader's health report, or this node's if the leader is out of reach
 */
export function withApplication<Body extends { readonly members: readonly { id: string }[] }>(
  body: Body,
  application: ClusterApplication | undefined,
  cluster: Pick<Health, "isLeader">,
): object {
  if (application === undefined) return body;
  const { isServing, summary, members } = application;
  const reports = members.flatMap(({ report }) => report ?? []);
  const ofMember = (id: string): object => {
    const { state = "unknown", cause, report } = members.find((one) => one.id === id) ?? {};
    const problems = report?.problems.filter(({ severity }) => severity !== "warning") ?? [];
    return {
      state,
      cause: cause ?? null,
      waiting: report?.status.state === "not_serving" && report.status.isWaiting,
      failures: report?.failures ?? null,
      problem: problems[0]?.cause ?? null,
      replaced_sets: report?.replacedSets,
    };
  };
  // A member measures its files against its own log, which may lack the leader's entries.
  const filesOf = (id: string): object | undefined => {
    const status = members.find((one) => one.id === id)?.files?.status;
    return cluster.isLeader ? status : status && { ...status, pending: null, lagMs: null };
  };
  return {
    ...body,
    members: body.members.map((one) => ({
      ...one,
      application: ofMember(one.id),
      files: filesOf(one.id),
    })),
    application: {
      serving: isServing,
      summary,
      instances: reports[0]?.instances ?? null,
      stop_timeout_ms: Math.max(0, ...reports.map(({ stopTimeoutMs }) => stopTimeoutMs)),
    },
  };
}

/** The members' problems with the application and its files, in the form of health reports. */
export function applicationReports(application: ClusterApplication | undefined): Partial<Health>[] {
  return (application?.members ?? []).map(({ id, report, files }) => ({
    nodeId: id as Health["nodeId"],
    problems: [...(report?.problems ?? []), ...(files?.problems ?? [])],
  }));
}
