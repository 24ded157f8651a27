import { EXIT } from "../../../exit-codes.ts";
import type { Client } from "../../client.ts";
import type { CommandResult } from "../../output.ts";
import { type ClusterDiagnostics, fetchDiagnostics } from "./diagnostics.ts";
import { type Explanation, TOPICS, type Topic } from "./explanation.ts";
import { explainFailover, explainLeader } from "./failover.ts";
import { explainLag, explainWrites } from "./latency.ts";

const EXPLAIN = {
  leader: explainLeader,
  failover: explainFailover,
  lag: explainLag,
  writes: explainWrites,
} satisfies Readonly<Record<Topic, (cluster: ClusterDiagnostics) => Explanation>>;

/**
 * Prints a diagnosis of the cluster's leader, last failover, replication lag or write latency.
 * @param topic - the topic to explain; undefined selects all topics
 */
export async function explain(
  client: Client,
  topic: Topic | undefined,
  nowMs: number,
): Promise<CommandResult> {
  const cluster = await fetchDiagnostics(client, nowMs);
  const answers = (topic === undefined ? TOPICS : [topic]).map((one) => EXPLAIN[one](cluster));
  return {
    exit: EXIT.ok,
    json: { endpoint: client.endpoint, answers },
    text: answers.map(textOf).join("\n"),
  };
}

function textOf({ question, lines, next }: Explanation): string {
  const all = [question, ...lines.map((line) => `  ${line}`)];
  if (next !== undefined) all.push(`  next: ${next}`);
  return `${all.join("\n")}\n`;
}
