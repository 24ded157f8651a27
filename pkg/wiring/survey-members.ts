import { type Config, formatHostPort } from "../config/index.js";
import type { StoredIdentity } from "../data-dir/identity.js";
import { callAdminCommand } from "../replication/driver/peers/admin-rpc.js";
import { ReplicationError } from "../replication/errors.js";
import type { PeerConnection } from "../replication/ports/index.js";
import {
  BOOTSTRAP_REPORT_ACTION,
  decodeBootstrapReport,
} from "../replication/raft/membership/bootstrap-report.js";
import type { Health } from "../replication/replicator.js";
import { toPort } from "./modes/node-setup.js";
import type { NodeSystem } from "./node-system.js";
import { createCommandTransport } from "./skip/with-members.js";

const TIMEOUT_MS = 3_000;

export interface MemberReport extends Health {
  /** The term of its last entry; undefined in a pair, and from an earlier release. */
  readonly lastTerm: number | undefined;
}

/** The cluster addresses of the other members, as far as the settings name them. */
export function configuredPeers({ mode, raft, ha, cluster }: Config): readonly string[] {
  if (mode === "standalone") return [];
  const peers =
    mode === "ha_standby" ? [ha.peer ?? ha.peers].flat() : [...raft.peers, ...(raft.join ?? [])];
  return peers.map(formatHostPort).filter((one) => one !== formatHostPort(cluster.advertise));
}

/**
 * Asks the members at these addresses for their status, in the name of a node. That node must be
 * stopped, because a member accepts only one set of connections from it.
 * @returns the reports of those that respond
 */
export async function surveyMembers(
  system: NodeSystem,
  config: Config,
  identity: StoredIdentity,
  addresses: readonly string[],
): Promise<readonly MemberReport[]> {
  const transport = createCommandTransport(system, toPort(config), identity);
  try {
    const connections = [...new Set(addresses)].map((address) => transport.connect({ address }));
    return (await Promise.all(connections.map(reportOf))).filter((one) => one !== undefined);
  } finally {
    await transport.close();
  }
}

async function reportOf(connection: PeerConnection): Promise<MemberReport | undefined> {
  const call = (action: string) =>
    callAdminCommand("a member", { action, args: {} }, (message) =>
      connection.call(message, { timeoutMs: TIMEOUT_MS }),
    );
  const health = await call("describe");
  if (health instanceof ReplicationError) return undefined;
  const report = await call(BOOTSTRAP_REPORT_ACTION);
  const lastTerm =
    report instanceof ReplicationError ? undefined : decodeBootstrapReport(report)?.lastTerm;
  return { ...(health as unknown as Health), lastTerm };
}
