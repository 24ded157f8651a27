/** BK-20: decides whether an empty node restores the backup, or copies its peers. */

import type { NodeId } from "../../base/index.js";
import { formatHostPort } from "../../config/address.js";
import type { Config } from "../../config/index.js";
import { callAdminCommand } from "../../replication/driver/peers/admin-rpc.js";
import { ReplicationError } from "../../replication/errors.js";
import type { Health } from "../../replication/index.js";
import type { PeerConnection } from "../../replication/ports/index.js";
import {
  BOOTSTRAP_REPORT_ACTION,
  decodeBootstrapReport,
} from "../../replication/raft/membership/bootstrap-report.js";
import { delay, type Logger, noMetrics, silentLogger } from "../../runtime/index.js";
import { createTransport } from "../../transport/index.js";
import { toPort } from "../modes/node-setup.js";
import type { NodeSystem } from "../node-system.js";

const CALL_TIMEOUT_MS = 2_000;
const ROUND_MS = 500;
const WAIT_MS_MAX = 300_000;
/** These connections carry no data, so they are compatible with every format level. */
const ANY_FORMAT = { current: { level: 1, newest: Number.MAX_SAFE_INTEGER } };

/** `source`: the node gets its data, or its membership, through this peer. */
type Finding = "empty" | "source" | { readonly waitsFor: string };

/** The address with which a restored Raft node becomes the only voter, whom the others then join. */
export function voterAddressOf({ mode, cluster }: Config): string | undefined {
  return mode === "raft" ? formatHostPort(cluster.advertise) : undefined;
}

/**
 * Only the node that would bootstrap an empty cluster restores, when every peer is empty too. It
 * does not listen meanwhile, so the others cannot bootstrap without it.
 * @throws ReplicationError `NO_LEADER` if the state of the peers stays unknown
 */
export async function shouldRestore(
  config: Config,
  system: NodeSystem,
  logger: Logger,
): Promise<boolean> {
  const addresses = peersOfFounder(config);
  if (addresses === undefined) return false;
  if (addresses.length === 0) return true;
  const transport = createTransport({
    ...system,
    ...toPort(config),
    nodeId: (config.nodeId ?? "restoring") as NodeId,
    clusterId: config.cluster.clusterId,
    format: ANY_FORMAT,
    limits: { backoffMaxMs: CALL_TIMEOUT_MS },
    logger: silentLogger,
    metrics: noMetrics,
  });
  const peers = addresses.map((address) => ({
    address,
    connection: transport.connect({ address }),
  }));
  const deadlineMs = system.clock.monotonicMs() + WAIT_MS_MAX;
  let reason = "";
  try {
    while (system.clock.monotonicMs() < deadlineMs) {
      const findings = await Promise.all(
        peers.map((peer) => survey(peer.address, peer.connection, config)),
      );
      if (findings.includes("source")) return false;
      const pending = findings.flatMap((one) => (typeof one === "object" ? one.waitsFor : []));
      if (pending.length === 0) return true;
      const previous = reason;
      reason = pending.join("; ");
      const text = "This node is empty, and restores the backup if all its peers are";
      if (reason !== previous) logger.log("info", "cluster_awaited", text, { reason });
      await delay(system.timers, ROUND_MS);
    }
  } finally {
    await transport.close();
  }
  const message = `the node is empty and does not start, because its peers may have newer data than the backup: ${reason}`;
  throw new ReplicationError("NO_LEADER", message, { hint: "start all nodes together" });
}

/** @returns undefined unless this is the node that would bootstrap */
function peersOfFounder({ mode, nodeId, raft, ha }: Config): string[] | undefined {
  if (mode === "standalone") return [];
  const others = (mode === "raft" ? raft : ha).peers.filter(({ id }) => id !== nodeId);
  if (mode === "ha_standby")
    return ha.role === "primary" ? (ha.peer ? [ha.peer] : others).map(formatHostPort) : undefined;
  const isFirst = raft.bootstrap && others.every(({ id }) => id > (nodeId ?? ""));
  return isFirst ? others.map(formatHostPort) : undefined;
}

async function survey(
  address: string,
  connection: PeerConnection,
  { mode, nodeId, raft }: Config,
): Promise<Finding> {
  const call = (action: string) =>
    callAdminCommand(address, { action, args: {} }, (message) =>
      connection.call(message, { timeoutMs: CALL_TIMEOUT_MS }),
    );
  const described = await call("describe");
  if (described instanceof ReplicationError) return { waitsFor: described.message };
  const health = described as unknown as Health;
  if (health.mode !== mode) return { waitsFor: `${address} runs in mode ${health.mode}` };
  if (mode === "ha_standby") return health.lastIndex > 0 ? "source" : "empty";
  if (health.leaderId !== null && health.leaderId !== nodeId) return "source";
  const response = await call(BOOTSTRAP_REPORT_ACTION);
  const report = response instanceof ReplicationError ? undefined : decodeBootstrapReport(response);
  if (report === undefined) return { waitsFor: `${address} does not report whether it is empty` };
  // A bootstrap was interrupted, or this node is not among the initial members.
  if (report.firstMembership !== null || report.initialVoters?.includes(nodeId ?? "") === false)
    return "source";
  const unlisted = report.survivors.find(
    (id) => id !== nodeId && raft.peers.every((peer) => peer.id !== id),
  );
  const survivor = report.state === "data" ? health.nodeId : unlisted;
  if (survivor === undefined) return "empty";
  return {
    waitsFor: `${survivor} has data but no leader; if a majority has lost its data, stop ${survivor}, run nornicctl recover --yes there, and start it`,
  };
}
