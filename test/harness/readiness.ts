/** A test waits with one of these and then writes once, so that a failed write fails the test. */

import type { LocalCluster } from "../../cmd/testing/launcher/index.ts";
import type { AnyReplicator } from "../../pkg/api/index.ts";
import { fetchReplicaStatus } from "../../pkg/replication/client/replica-status.ts";
import { httpRequest } from "./http-request.ts";
import { until } from "./until.ts";

const POLLS_MAX = 1_200;

/** Waits until a GET request, such as a health probe, returns status 200. */
export async function untilOk(url: string): Promise<void> {
  await until(`${url} returns 200`, async () => (await httpRequest(url)).status === 200, POLLS_MAX);
}

/**
 * Waits until a node is ready, and its leader accepts writes.
 * @param group - the members of the node's region; by default all running nodes
 */
export async function untilWritable(
  cluster: LocalCluster,
  id: string,
  group?: readonly string[],
): Promise<void> {
  const isWritable = async () => (await cluster.isOk(id, "/readyz")) && cluster.findLeader(group);
  await until(`${id} accepts writes`, isWritable, POLLS_MAX);
}

/** Waits until each of these nodes is ready and knows a leader. A ready leader accepts writes. */
export async function untilServing(
  nodes: readonly { readonly replicator: AnyReplicator }[],
): Promise<void> {
  const areServing = async () => {
    const all = await Promise.all(nodes.map(({ replicator }) => replicator.health()));
    return all.every(
      ({ state, leaderId, nodeId, isLeader }) =>
        state === "ready" && leaderId !== null && (leaderId !== nodeId || isLeader),
    );
  };
  await until("the nodes accept writes", areServing, POLLS_MAX);
}

/** Waits until the node's leader replicates to every voter, standby and region, as `ALL` requires. */
export async function untilReplicating(replicator: AnyReplicator): Promise<void> {
  const reachesAll = async () => {
    const status = await fetchReplicaStatus(replicator.kind, (action) =>
      replicator.order(action, {}),
    );
    return (
      status?.nodes.every(({ isReachable, reached }) => isReachable && reached > 0) &&
      status.regions.every(({ isReachable }) => isReachable)
    );
  };
  await until("the leader reaches all replicas", reachesAll, POLLS_MAX);
}

/** The fields of a leader's health that are the same in the library and in HTTP. */
interface PeersReport {
  readonly peers: readonly { readonly healthy: boolean; readonly role?: string | null }[];
}

/** Waits until every peer of a leader is a healthy voter or in sync, as a transfer or a reseed requires. */
export async function untilPeersFollow(health: () => Promise<PeersReport>): Promise<void> {
  const areFollowing = async () =>
    (await health()).peers.every(
      ({ healthy, role }) => healthy && (role === "follower" || role === "sync_standby"),
    );
  await until("all peers follow the leader", areFollowing, POLLS_MAX);
}
