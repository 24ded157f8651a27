import { statSync } from "node:fs";
import type { PeerAddress, Transport } from "../../replication/ports/index.ts";
import { readRecoveryInfo } from "../../replication/raft/force-recovery.ts";
import type { SkipDeps } from "../../replication/skip/decide-skip.ts";
import type { SkipMember } from "../../replication/skip/skip-member.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { createTransport } from "../../transport/tcp/tcp-transport.ts";
import type { ClusterPort, NodeSetup } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";

export interface MembersDeps {
  readonly setup: NodeSetup;
  readonly system: NodeSystem;
  readonly log: Parameters<typeof readRecoveryInfo>[0]["log"];
  readonly local: SkipMember;
  readonly port: ClusterPort;
}

/** No entry is applied over these connections, so peers of any format level may accept them. */
const ANY_FORMAT = { current: { level: 1, newest: 2 ** 31 } };

/** Under `sudo`, the members run as the user who owns the data directory. */
function nodeUserOf({ dataDir }: ClusterPort): number | undefined {
  if (dataDir === undefined || process.geteuid?.() !== 0) return undefined;
  return statSync(dataDir, { throwIfNoEntry: false })?.uid;
}

/** A transport for the requests of a command, outside any replication protocol. */
export function createCommandTransport(
  system: NodeSystem,
  port: ClusterPort,
  { nodeId, clusterId }: Pick<NodeSetup["identity"], "nodeId" | "clusterId">,
): Transport {
  return createTransport({
    ...system,
    ...port,
    actsFor: nodeUserOf(port),
    nodeId,
    clusterId,
    logger: silentLogger,
    metrics: noMetrics,
    format: ANY_FORMAT,
    limits: { backoffMinMs: 50, backoffMaxMs: 200 },
  });
}

/**
 * Runs `use` with connections to the other members, outside any replication protocol. Meanwhile it
 * answers them on the node's cluster port, unless the node runs and does so itself.
 */
export async function withMembers<T>(
  deps: MembersDeps,
  use: (deps: SkipDeps) => Promise<T>,
): Promise<T> {
  const { setup, system, local, port } = deps;
  const { nodeId } = setup.identity;
  const peers = peersOf(deps).filter(({ id }) => id !== nodeId);
  const transport = createCommandTransport(system, port, setup.identity);
  try {
    const refuse = () => Promise.reject(new Error("this node has stopped at an entry"));
    // Only a cluster mode's settings are validated for listening.
    if (setup.raft ?? setup.ha) await transport.listen(local.handler(refuse)).catch(() => {});
    const others = peers.map((peer) => ({
      name: peer.id ?? peer.address,
      connection: transport.connect(peer),
    }));
    return await use({ ...system, self: nodeId, local, others });
  } finally {
    await transport.close();
  }
}

function peersOf({
  setup: { ha, directory },
  system: { fileSystem },
  log,
}: MembersDeps): PeerAddress[] {
  if (ha !== undefined) {
    return ha.settings.peers.map(({ id, address }) =>
      ha.settings.named ? { id, address } : { address },
    );
  }
  const { members } = readRecoveryInfo({ fileSystem, directory, log });
  const { voters = [], outgoing = [], learners = [] } = members?.membership ?? {};
  const addresses = new Map(
    [...outgoing, ...voters, ...learners].map(({ id, address }) => [id, address]),
  );
  return Array.from(addresses, ([id, address]) => ({ id, address }));
}
