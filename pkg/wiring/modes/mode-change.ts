import type { StoredIdentity } from "../../data-dir/identity.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { endsInLeaderEntry } from "../../replication/history/index.ts";
import { allMembers } from "../../replication/raft/core/membership.ts";
import { newestInLog } from "../../replication/raft/force-recovery.ts";
import { whyOnlyMember } from "../../replication/raft/membership/lone-founder.ts";
import { MembersFile } from "../../replication/raft/membership/members-file.ts";
import type { FileSystem } from "../../runtime/index.ts";
import type { LogView } from "../../wal/index.ts";
import { addressAsName } from "./ha-setup.ts";
import type { NodeSetup, RaftSetup } from "./node-setup.ts";

type LogSummary = Pick<LogView, "base" | "last" | "hardState" | "outline" | "read">;

const KEEP_DATA =
  "check NORNICDB_CLUSTER_MODE; if a new cluster is to be formed from this data, run nornicctl recover --yes and start the node";

/**
 * WI-5: checks that the configured mode can safely use a directory written in another mode.
 * @throws ReplicationError `INVALID` if the configured mode would misinterpret its data (FC-161)
 */
export function checkModeChange(
  { raft, ha, directory, identity }: NodeSetup,
  log: LogSummary,
  fileSystem: FileSystem,
): void {
  const isMember = hasMembership(directory, log, fileSystem);
  if (raft === undefined) {
    if (isMember) {
      throw wrongMode(
        `${directory} belongs to ${identity.nodeId}, a member of cluster ${identity.clusterId}; it cannot be used outside the cluster, which would miss its writes`,
        "raft; to continue without the cluster, run nornicctl snapshot save FILE on a running member",
      );
    }
    const role = pairRole(ha?.settings.own.address ?? "", identity, log);
    if (ha !== undefined) checkPair(ha.settings.startsAsPrimary || role !== "none", directory, log);
    else if (role !== "none") {
      throw wrongMode(
        `${directory} belongs to ${identity.nodeId}, a node of a standby pair; it cannot be used standalone, because the other nodes would miss its writes`,
        "ha_standby, or to raft to convert it to a cluster; to continue standalone, run nornicctl snapshot save FILE on the primary",
      );
    }
    return;
  }
  checkKeepsPrimaryRegion({ raft, directory }, log, fileSystem);
  checkListsPeers(raft, { directory, identity }, log, fileSystem);
  if (!isMember && log.last.index > 0)
    checkNonMember(raft, { directory, identity }, log, fileSystem);
}

export function hasMembership(directory: string, log: LogSummary, fileSystem: FileSystem): boolean {
  const kept = new MembersFile(fileSystem, directory).read();
  return log.outline().configs.length > 0 || kept.configs.length > 0;
}

/** @throws ReplicationError `INVALID` if a member with a recorded region would run active-active */
export function checkKeepsPrimaryRegion(
  { raft, directory }: Pick<NodeSetup, "raft" | "directory">,
  log: LogSummary,
  fileSystem: FileSystem,
): void {
  if (raft?.region === undefined) return;
  const newest = newestConfig(directory, log, fileSystem);
  if (!newest || allMembers(newest.membership).every(({ region }) => region === undefined)) return;
  const message = `${directory} belongs to a cluster with a primary region, and cannot become an active-active region`;
  const field = "NORNICDB_CLUSTER_PRIMARY_REGION";
  throw new ReplicationError("INVALID", message, { field, hint: "set it as on the other nodes" });
}

function newestConfig(directory: string, log: LogSummary, fileSystem: FileSystem) {
  return newestInLog(log) ?? new MembersFile(fileSystem, directory).read().configs.at(-1);
}

/** RA-63: refuses the settings of a cluster of one on a member of a larger cluster. */
function checkListsPeers(
  { settings }: RaftSetup,
  { directory, identity: { nodeId } }: Pick<NodeSetup, "directory" | "identity">,
  log: LogSummary,
  fileSystem: FileSystem,
): void {
  const refusal = whyOnlyMember(nodeId, settings);
  const newest = refusal && newestConfig(directory, log, fileSystem);
  const others = newest ? allMembers(newest.membership).filter(({ id }) => id !== nodeId) : [];
  if (others.length === 0) return;
  const listed = others.map(({ id, address }) => `${id}:${address}`).join(",");
  throw new ReplicationError("INVALID", `the cluster has other members, but ${refusal}`, {
    field: "NORNICDB_CLUSTER_RAFT_PEERS",
    hint: `add ${listed} to it`,
  });
}

/** Checks that a Raft node may bootstrap or join with entries that contain no membership. */
function checkNonMember(
  raft: RaftSetup,
  { directory, identity }: Pick<NodeSetup, "directory" | "identity">,
  log: LogSummary,
  fileSystem: FileSystem,
): void {
  const { initialVoters, remotes = [] } = raft.settings;
  const { last, base, hardState } = log;
  // A bootstrap with peers needs empty disks, so this node can then only join.
  const bootstrap = raft.settings.bootstrap && initialVoters.length + remotes.length === 1;
  // A joining node has no membership while it receives the standalone entries of a converted
  // cluster, or the entries after its restored snapshot. The latter may be of the leader's own term.
  const isCatchingUp =
    hardState.epoch === 0 &&
    last.index > base.index &&
    (hardState.term > last.term || endsInLeaderEntry({ fileSystem, directory }, last));
  if (isCatchingUp && !bootstrap) return;
  // A pair stores each epoch as its term, so a higher term means that a Raft leader has reached this
  // former standby, which passed the checks below at an earlier start.
  if (!bootstrap && hardState.epoch !== 0 && hardState.term > hardState.epoch) return;
  const what = `${directory} has data up to entry ${last.index} that belongs to no cluster`;
  const role = pairRole(raft.settings.address, identity, log);
  if (bootstrap && (role === "standby" || role === "unclear")) {
    const { votedFor, term } = log.hardState;
    throw new ReplicationError(
      "INVALID",
      `${directory} does not belong to the last primary, which was ${votedFor ?? "another node"} in epoch ${term}; a cluster bootstrapped here could miss its newest writes`,
      {
        field: "NORNICDB_CLUSTER_RAFT_BOOTSTRAP",
        hint: "bootstrap the cluster on the last primary: stop the standbys first, then the primary, so that no standby is promoted; if the primary is lost, start this node as ha_standby, promote it and stop it",
      },
    );
  }
  // A node that joins a cluster may already have data in two cases: a restored snapshot with no
  // later log entries, or a former standby's log, which is a prefix of its primary's log.
  if (bootstrap || last.index === base.index || role === "standby") return;
  throw new ReplicationError("INVALID", `${what}; joining a cluster would delete it`, {
    field: "NORNICDB_CLUSTER_RAFT_BOOTSTRAP",
    hint: `${KEEP_DATA}; if the cluster has this data already, run nornicctl rejoin --yes`,
  });
}

/**
 * Refuses to start a standby on a log that was not written in primary/standby mode, because
 * replication could not distinguish those entries from the primary's.
 */
function checkPair(mayHaveEntries: boolean, directory: string, { last, base }: LogSummary): void {
  if (mayHaveEntries || last.index === base.index) return;
  throw new ReplicationError(
    "INVALID",
    `${directory} has data up to entry ${last.index} that belongs to no pair; a standby would delete it`,
    {
      field: "NORNICDB_CLUSTER_HA_ROLE",
      hint: "set it to primary on the node whose data you want to keep, or correct NORNICDB_CLUSTER_MODE; if the primary has this data already, run nornicctl rejoin --yes",
    },
  );
}

function wrongMode(message: string, right: string): ReplicationError {
  return new ReplicationError("INVALID", message, {
    field: "NORNICDB_CLUSTER_MODE",
    hint: `set it to ${right} and nornicctl snapshot restore FILE into an empty directory`,
  });
}

/**
 * Returns the node's role in the latest epoch that it has recorded.
 * - `none`: the node has never run in that mode.
 * - `primary`: the node was that epoch's primary.
 * - `standby`: the node has entries of that epoch, so its log is a prefix of that primary's.
 * - `unclear`: the node has no entry of that epoch.
 */
function pairRole(
  address: string,
  { nodeId }: StoredIdentity,
  log: LogSummary,
): "none" | "primary" | "standby" | "unclear" {
  if (!hasRunInPair(log)) return "none";
  const { last } = log;
  const { votedFor, term } = log.hardState;
  if (votedFor === null || last.term !== term) return "unclear";
  // A primary that was configured by address (`peer_addr`) is recorded under an id derived from
  // that address, so compare with both ids.
  return votedFor === nodeId || votedFor === addressAsName(address) ? "primary" : "standby";
}

export function hasRunInPair({ hardState: { votedFor, term, epoch }, last }: LogSummary): boolean {
  return epoch !== 0 && (votedFor !== null || last.term !== term);
}
