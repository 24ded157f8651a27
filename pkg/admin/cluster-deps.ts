import { isActiveActive } from "../config/config.ts";
import type { Config } from "../config/index.ts";
import { sendAdminCommand } from "../replication/client/send.ts";
import type { Health, ReplicatorClient } from "../replication/index.ts";
import type { ReplicasReport } from "./admin-api.ts";
import { readAvailability } from "./read-availability.ts";

/** Short, so that a failing leader does not delay health requests. */
const LEADER_TIMEOUT_MS = 1_000;

async function verifyRegions(replicator: ReplicatorClient): Promise<ReplicasReport> {
  const report = (await sendAdminCommand(replicator, "verify regions")) as ReplicasReport;
  return { ...report, equal: report.result === "equal" };
}

/** The dependencies of a service that reach the node's peers. */
export function clusterDeps(config: Config, replicator: ReplicatorClient) {
  if (config.mode === "standalone") return {};
  return {
    canRead: readAvailability(config, replicator),
    verifyReplicas: async () => (await sendAdminCommand(replicator, "verify")) as ReplicasReport,
    verifyRegions: isActiveActive(config) ? () => verifyRegions(replicator) : undefined,
    failovers: () => sendAdminCommand(replicator, "failovers", {}, LEADER_TIMEOUT_MS),
    leaderHealth: async () =>
      (await sendAdminCommand(replicator, "describe", {}, LEADER_TIMEOUT_MS)) as unknown as Health,
  };
}
