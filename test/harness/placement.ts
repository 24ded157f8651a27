/**
 * Chooses where the nodes of a test file run. By default, a plain `nornicd` runs in the test's
 * process, and every other node on one thread. In `npm run release-check`, every file uses
 * processes with the default threads.
 */

import { repeated } from "../support/lane-sampling.ts";
import { setInProcessStart } from "./nornicd.ts";

/** These test threads, memory, storage, or a failover under load, so they keep all defaults. */
const AS_DEPLOYED = [
  /memory|threads|thread-messages|many-clients/,
  /^backup\/applications/,
  /^cypher\/(cypher-transactions|long-expressions|queries)/,
  /^library\/(embedding|entry-points|examples|growing|node-tools|occupied-pool)/,
  /^library\/(process-managers|watch-mode|wiring)/,
  /^operations\/(dense-input|failed-start|monitoring|settings-in-effect|start-stop|systemd)/,
  /^raft\/raft\.test/,
  /^regions\/multi-region\.test/,
  /^sqlite\/(cluster|drivers|execute-first|hrana-node|replay|standalone)\.test/,
  /^sqlite\/run(?!-only-files|-start|-unlisted)/,
  /^standby\/ha-standby/,
  /^storage\//,
  /^transactions\/long-statements/,
];

/** These signal or inspect a process. On one thread, a node takes a third less CPU time. */
const IN_PROCESSES = [
  /-docs/,
  /^backup\/(commands|ownership|runbook|s3)/,
  /^cli\/cluster-command/,
  // A pool's `end` does not await its sockets, to which a node in this process would send an error.
  /^clients\//,
  /^compat\/(application-upgrade|supervised-)/,
  /^console\/(?!browser)/,
  /^frontend\/(bolt|server|silent-upstream)\.test/,
  /^library\//,
  /^operations\/(doctor|recovery-processes|running-remedies)/,
  /^security\/(anonymous|audit)/,
  /^sql\/(postgres|sql-locks|sql-tables)/,
  /^sqlite\//,
];

/** Also sets the variable that the file's processes and `clusterEnvironments` inherit. */
export async function placeNodesOf(file: string): Promise<void> {
  const name = repeated(file.split(/test\/(?:integration\/|(?=compat))/)[1], undefined) ?? "";
  const isIn = (patterns: readonly RegExp[]) => patterns.some((pattern) => pattern.test(name));
  const isOnOneThread = name !== "" && !isIn(AS_DEPLOYED);
  const isInProcess = isOnOneThread && !isIn(IN_PROCESSES);
  setInProcessStart(isInProcess ? (await import("./in-process.ts")).startInProcess : undefined);
  if (isOnOneThread) process.env.NORNICDB_CLUSTER_THREADS ??= "single";
}
