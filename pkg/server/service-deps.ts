import type { Config } from "../config/index.js";
import type { StateKind } from "../data-dir/identity.js";
import { sendAdminCommand } from "../replication/admin/send.js";
import type { Health, ReplicatorClient } from "../replication/index.js";
import type { StateMachine } from "../replication/ports/index.js";
import { nodeFileSystem } from "../runtime/node/file-system.js";
import type { ReplicasReport } from "../service/index.js";
import { toSavedSnapshot } from "../wiring/restore/saved-snapshot.js";

/**
 * Timeout for fetching the leader's health report. Short, so that a failing leader does not delay
 * health requests.
 */
const LEADER_TIMEOUT_MS = 1_000;

async function verifyRegions(replicator: ReplicatorClient): Promise<ReplicasReport> {
  const report = (await sendAdminCommand(replicator, "verify regions")) as ReplicasReport;
  return { ...report, equal: report.result === "equal" };
}

function clusterDeps(config: Config, replicator: ReplicatorClient) {
  return {
    verifyReplicas: async () => (await sendAdminCommand(replicator, "verify")) as ReplicasReport,
    verifyRegions: config.mode === "multi_region" ? () => verifyRegions(replicator) : undefined,
    failovers: () => sendAdminCommand(replicator, "failovers", {}, LEADER_TIMEOUT_MS),
    leaderHealth: async () =>
      (await sendAdminCommand(replicator, "describe", {}, LEADER_TIMEOUT_MS)) as unknown as Health,
  };
}

/** The dependencies of a service that reach the node's disk and its peers. */
export function nodeServiceDeps(
  config: Config,
  replicator: ReplicatorClient,
  storage: StateMachine,
  kind: StateKind,
) {
  const fileSystem = nodeFileSystem();
  // An application that opens its own state machine need not have a data directory.
  const directory = kind === "custom" ? config.cluster.dataDir : config.dataDir;
  return {
    freeBytes: () => fileSystem.freeBytes(directory),
    snapshot: async () => toSavedSnapshot(await storage.snapshot(), { config, replicator, kind }),
    ...(config.mode === "standalone" ? {} : clusterDeps(config, replicator)),
  };
}
