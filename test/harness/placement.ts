/** Chooses the thread placement of the nodes that a test file starts. */

import { repeated } from "../support/lane-sampling.ts";

/**
 * These files test an operator's procedures, and start many short-lived nodes. On one thread, such
 * a node needs 40 % less CPU time. Tests of writes, reads, failover, storage and memory always use
 * the default threads, and `npm run release-check` uses them for every file.
 */
const PROCEDURES = [
  /^(cluster|ha|regions|arbiter|live-changes|deploy)-docs/,
  /^accidents/,
  /^backup\/(commands|runbook|s3)/,
  /^cli\/cluster-command/,
  /^console\//,
  /^frontend\/proxies/,
  /^library\/(admin-listener|state-kinds|stopped-nodes)/,
  /^operations\/(doctor|mode-change|owner|recovery-processes|rejoin|running-remedies)/,
  /^raft\/raft-(join|operations|recover)/,
  /^regions\/(multi-region-operations|region-revert)/,
  /^security\/users/,
  /^standby\/ha-(lost-history|nornicdb|operations)/,
  /^transfer\/(offline-)?modes/,
];

/** Sets the variable that the file's processes and `clusterEnvironments` inherit. */
export function placeNodesOf(file: string): void {
  const name = file.split("test/integration/")[1] ?? "";
  const isProcedure = PROCEDURES.some((pattern) => pattern.test(name));
  if (repeated(isProcedure, false)) process.env.NORNICDB_CLUSTER_THREADS ??= "single";
}
