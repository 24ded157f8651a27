import { problem, problemIf } from "../../../pkg/replication/catalogue.ts";
import { clusterProblems } from "../../../pkg/replication/health/cluster.ts";
import { needsAttention } from "../../../pkg/replication/health/verdict.ts";
import type { Health } from "../../../pkg/replication/health-types.ts";
import type { HealthProblem } from "../../../pkg/replication/problem.ts";
import type { Client, Json } from "../client.ts";
import { Failure } from "../failure.ts";
import { attributed, ownReport } from "../health-reports.ts";
import { list, object, show, unexpected } from "../response-fields.ts";
import type { Finding } from "./finding.ts";

export interface NodeExamination {
  /** The `replication` object of `/health`. */
  readonly health: Json;
  /** Those of the node, then those that its members report. */
  readonly problems: readonly HealthProblem[];
}

/** Collects the problems of a running node and of every other member. */
export async function examineNode(client: Client): Promise<NodeExamination> {
  // Only a node under `run` has this route.
  const scan = await client.json("/admin/files/scan", { method: "POST", body: {} }).catch(() => {});
  const ofFiles = list(scan?.problems) as unknown as HealthProblem[];
  const health = object((await client.json("/health", { alsoOk: [503] })).replication);
  if (health.node_id === undefined) throw unexpected(client, "/health");
  const own = ownReport(health);
  // A failed node runs no admin command, and its store may be closed.
  if (own.state === "failed") return { health, problems: own.problems ?? [] };
  const [failed] = list((await client.json("/readyz/storage", { alsoOk: [503] })).failed);
  const ofStore = problemIf("storage_unresponsive", failed && `the store: ${show(failed.reason)}`);
  return { health, problems: [...ofStore, ...(await withMembers(client, own)), ...ofFiles] };
}

async function withMembers(
  client: Client,
  own: Partial<Health>,
): Promise<readonly HealthProblem[]> {
  const known = own.problems ?? [];
  const members = (own.peers ?? []).map(({ id }) => id);
  if (members.length === 0) return known;
  try {
    const diagnostics = Object.values(await client.json("/admin/accounts"));
    const reports = diagnostics.flatMap((one) => object(one).health ?? []) as Health[];
    // The request has repeated the rehearsals, which may have found more on this node too.
    const found = reports
      .filter(({ nodeId }) => nodeId === own.nodeId)
      .flatMap(({ problems }) => problems)
      .filter(({ code }) => !known.some((one) => one.code === code));
    const others = reports.filter(({ nodeId }) => nodeId !== own.nodeId);
    return clusterProblems({ ...own, problems: [...known, ...found] }, others, members);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const cause = `the other members were not examined: ${error.message}`;
    return [...known, problem("not_examined", cause, { remedy: { text: error.next } })];
  }
}

export function toFinding(found: HealthProblem): Finding {
  const { code, severity, cause, remedy } = found;
  const status = severity === "unknown" ? severity : needsAttention(found) ? "fail" : "warn";
  return { name: show(code), status, detail: attributed(found, cause), next: show(remedy.text) };
}
