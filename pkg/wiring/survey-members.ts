import type { NodeId } from "../base/index.ts";
import { formatHostPort } from "../config/address.ts";
import type { Config } from "../config/index.ts";
import { callAdminCommand } from "../replication/admin/admin-rpc.ts";
import { ReplicationError } from "../replication/errors.ts";
import { decodeHistory, type History } from "../replication/history/index.ts";
import type { AdminCommand, AdminResult } from "../replication/mode/mode.ts";
import { type PeerConnection, TransportError } from "../replication/ports/index.ts";
import {
  type Seed,
  type SeedFailure,
  type SeedResponse,
  surveySeed,
} from "../replication/raft/membership/survey.ts";
import { PayloadFields } from "../replication/wire/index.ts";
import { type ClusterPort, type NodeSetup, toPort } from "./modes/node-setup.ts";
import type { NodeSystem } from "./node-system.ts";
import { createCommandTransport } from "./skip/with-members.ts";

const TIMEOUT_MS = 3_000;

export interface MemberResponse extends SeedResponse {
  /** Absent if that second request has failed. */
  readonly log?: {
    readonly history: History;
    readonly lastWrite: number;
  };
}

export type MemberReport = MemberResponse | (SeedFailure & { readonly isRefusal: boolean });

/** The other members, as far as the settings name them. */
export function configuredPeers({ mode, nodeId, raft, ha, cluster }: Config): readonly Seed[] {
  if (mode === "standalone") return [];
  const peers =
    mode === "ha_standby" ? [ha.peer ?? ha.peers].flat() : [...(raft.join ?? []), ...raft.peers];
  const seeds = peers.map(
    (peer): Seed => ({
      ...("id" in peer && { id: peer.id as NodeId }),
      address: formatHostPort(peer),
    }),
  );
  return [...new Map(seeds.map((seed) => [seed.address, seed])).values()].filter(
    ({ id, address }) => id !== nodeId && address !== formatHostPort(cluster.advertise),
  );
}

/**
 * Asks other members what they hold, in the name of a node. That node must be stopped, because a
 * member accepts only one set of connections from it.
 */
export async function surveyMembers(
  system: NodeSystem,
  config: Config,
  nodeId: string,
  seeds: readonly Seed[],
): Promise<readonly MemberReport[]> {
  return seeds.length === 0 ? [] : surveyAs(system, surveyorOf(config, nodeId), seeds);
}

/** The node in whose name a survey runs, and its credentials. */
export interface Surveyor {
  readonly port: ClusterPort;
  readonly identity: Pick<NodeSetup["identity"], "nodeId" | "clusterId">;
}

export function surveyorOf(config: Config, nodeId: string): Surveyor {
  const identity = { nodeId: nodeId as NodeId, clusterId: config.cluster.clusterId };
  return { port: toPort(config), identity };
}

export async function surveyAs(
  system: NodeSystem,
  { port, identity }: Surveyor,
  seeds: readonly Seed[],
): Promise<readonly MemberReport[]> {
  const transport = createCommandTransport(system, port, identity);
  try {
    return await Promise.all(
      seeds.map((seed) => reportOf(seed, transport.connect({ address: seed.address }))),
    );
  } finally {
    await transport.close();
  }
}

async function reportOf(seed: Seed, connection: PeerConnection): Promise<MemberReport> {
  let refusal: string | undefined;
  const call = (action: AdminCommand["action"]): Promise<AdminResult> =>
    callAdminCommand(seed.id ?? seed.address, { action, args: {} }, (message) =>
      connection.call(message, { timeoutMs: TIMEOUT_MS }).catch((error: unknown) => {
        refusal = refusalOf(error);
        throw error;
      }),
    );
  const found = await surveySeed(seed, call);
  if ("error" in found) {
    await connection.close();
    return { ...found, error: refusal ?? found.error, isRefusal: refusal !== undefined };
  }
  const log = await call("log history");
  if (log === null || log instanceof ReplicationError) return found;
  const fields = new PayloadFields(log, "log history");
  const history = decodeHistory(fields.value("history"));
  return { ...found, log: { history, lastWrite: fields.count("last_write") } };
}

/** @returns the cause, if the error shows that a process listens at the address */
function refusalOf(error: unknown): string | undefined {
  if (!(error instanceof TransportError)) return undefined;
  const { code, details, message } = error;
  if (code === "TIMEOUT" || details.reason === "handshake_timeout") return undefined;
  if (code !== "DISCONNECTED") return message;
  if (details.dialFailedMs !== undefined && Object(error.cause).code !== "ECONNRESET")
    return undefined;
  return "it closes the connection at once, as a member does after repeated wrong cluster secrets, or a TCP proxy whose target is down (stop such a proxy)";
}
