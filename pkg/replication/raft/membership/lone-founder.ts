import type { RaftSettings } from "../mode-deps.ts";

/**
 * RA-63: with `bootstrap: once`, a node asks only its configured peers whether a cluster exists.
 * @returns why a node with these settings must be the only member, and the remedy
 */
export function whyOnlyMember(id: string, settings: RaftSettings): string | undefined {
  const { bootstrap, initialVoters, remotes = [] } = settings;
  if (!bootstrap || initialVoters.length + remotes.length > 1) return undefined;
  return `${id} has cluster.raft.bootstrap and no other peer, so on an empty disk it would start a second database; list the other members in its cluster.raft.peers (NORNICDB_CLUSTER_RAFT_PEERS), or replace bootstrap by cluster.raft.join, and restart it`;
}
