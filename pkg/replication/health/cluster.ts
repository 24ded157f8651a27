import { problem } from "../catalogue.ts";
import type { Health } from "../health-types.ts";
import type { HealthProblem } from "../problem.ts";

/**
 * Lists a node's problems, followed by those that only other members report.
 * @param others - the reports that were received
 * @param asked - the members whose reports were requested. By default that is the leader, which
 * alone examines the other members, the regions and the backup.
 */
export function clusterProblems(
  own: Partial<Health>,
  others: readonly Partial<Health>[],
  asked: readonly string[] = own.leaderId ? [own.leaderId] : [],
): HealthProblem[] {
  const reported = others.flatMap((other) =>
    (other.problems ?? []).map((one) => (other.nodeId === own.nodeId ? one : relayed(one, other))),
  );
  const found = [...(own.problems ?? []), ...reported];
  const missing = asked
    .filter((id) => ![own, ...others].some(({ nodeId }) => nodeId === id))
    .filter((id) => !found.some(({ subject }) => subject === id))
    .map((subject) => problem("not_examined", `${subject} did not return its report`, { subject }));
  return [...found, ...missing].filter(
    (one, at, all) => at === all.findIndex(({ cause }) => cause === one.cause),
  );
}

/** Another member's outage leaves this node serving. */
function relayed(found: HealthProblem, { nodeId }: Partial<Health>): HealthProblem {
  const severity = found.severity === "critical" ? "degraded" : found.severity;
  return { ...found, severity, reportedBy: found.reportedBy ?? nodeId };
}
