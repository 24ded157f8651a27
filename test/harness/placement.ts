/**
 * Chooses where the nodes of a test file run. Tests of writes, reads, failover, storage and memory
 * use processes with the default threads, as does every file in `npm run release-check`.
 */

import { repeated } from "../support/lane-sampling.ts";
import { setInProcessStart } from "./nornicd.ts";

/** These test an operator's procedures or a stored format, and start many short-lived nodes. */
const IN_PROCESS = [
  /^accidents/,
  /^compat\/(encryption-upgrade|initial-level|numeric-conversion|released-data|split-regions)/,
  /^console\/browser/,
  /^frontend\/(documents|proxies)/,
  /^operations\/(mode-change|owner|rejoin)/,
  /^raft\/raft-(join|operations|recover)/,
  /^regions\/(multi-region-operations|region-recovery|region-revert)/,
  /^security\/users/,
  /^standby\/ha-(lost-history|nornicdb|operations)/,
  /^transfer\/(offline-)?modes/,
];

/** These need processes for their procedures. On one thread, a node takes 40 % less CPU time. */
const ON_ONE_THREAD = [
  /^(cluster|ha|regions|arbiter|live-changes|deploy)-docs/,
  /^backup\/(commands|runbook|s3)/,
  /^cli\/cluster-command/,
  /^console\//,
  /^library\/(admin-listener|state-kinds|stopped-nodes)/,
  /^operations\/(doctor|recovery-processes|running-remedies)/,
  /^sqlite\/(adoption-space|application-admin|driver-builds|first-start|guard-file)/,
  /^sqlite\/(import-export|plain-files|run-only-files|run-start|run-unlisted)/,
  /^compat\/(application-upgrade|supervised-application)/,
];

/** Also sets the variable that the file's processes and `clusterEnvironments` inherit. */
export async function placeNodesOf(file: string): Promise<void> {
  const name = repeated(file.split(/test\/(?:integration\/|(?=compat))/)[1], undefined) ?? "";
  const isIn = (patterns: readonly RegExp[]) => patterns.some((pattern) => pattern.test(name));
  setInProcessStart(
    isIn(IN_PROCESS) ? (await import("./in-process.ts")).startInProcess : undefined,
  );
  if (isIn(IN_PROCESS) || isIn(ON_ONE_THREAD)) process.env.NORNICDB_CLUSTER_THREADS ??= "single";
}
