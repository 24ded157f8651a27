import type { Health } from "../../../replication/index.ts";
import type { HealthProblem } from "../../../replication/problem.ts";

/** The `replication` object of `/health`, with the field names of the original NornicDB. */
export function replicationHealth(health: Health) {
  return {
    mode: health.mode,
    node_id: health.nodeId,
    cluster_id: health.clusterId,
    address: health.address,
    role: health.role,
    is_leader: health.isLeader,
    leader_id: health.leaderId,
    leader_addr: health.leaderAddr,
    state: health.state,
    reason: health.reason,
    healthy: health.healthy,
    problems: problemsBody(health.problems),
    term: health.term,
    commit_index: health.commitIndex,
    applied_index: health.appliedIndex,
    lag_entries: health.lagEntries,
    lag_ms: health.lagMs,
    ...regionHealth(health),
    ...(health.stage === undefined ? {} : pairHealth(health)),
    ...(health.faultTolerance && { fault_tolerance: health.faultTolerance }),
    ...(health.backup && { backup: backupHealth(health.backup) }),
    ...(health.history && { history: historyHealth(health.history) }),
    ...(health.divergence && { divergence: health.divergence }),
    ...(health.setAside && { set_aside: setAsideHealth(health.setAside) }),
    peers: health.peers.map(({ lastContactMs, lagMs, lagBytes, ...peer }) => ({
      ...peer,
      lag_ms: lagMs ?? null,
      lag_bytes: lagBytes ?? null,
      last_contact: lastContactMs,
    })),
  };
}

export function problemsBody(problems: readonly HealthProblem[]): readonly object[] {
  return problems.map(({ reportedBy, remedy: { text, command }, ...rest }) => {
    const { isConditional = false, ...fields } = command ?? {};
    const remedy = {
      text,
      ...(command && { command: { ...fields, is_conditional: isConditional } }),
    };
    return { ...rest, ...(reportedBy && { reported_by: reportedBy }), remedy };
  });
}

/** This node's region and, in multi-region mode, the lag and clock offset of the other regions. */
function regionHealth({ region, primaryRegion, regions }: Health) {
  if (regions === undefined) return { region };
  return {
    region,
    ...(primaryRegion !== undefined && { primary_region: primaryRegion }),
    regions: regions.map(({ lagEntries, lagBytes, lagMs, clockAheadMs, ...other }) => ({
      ...other,
      lag_entries: lagEntries,
      lag_bytes: lagBytes,
      lag_ms: lagMs,
      clock_ahead_ms: clockAheadMs,
    })),
  };
}

function backupHealth({
  archivedIndex,
  ageMs,
  snapshotAtMs,
  ...rest
}: NonNullable<Health["backup"]>) {
  return { ...rest, archived_index: archivedIndex, age_ms: ageMs, snapshot_at: snapshotAtMs };
}

function historyHealth({ conflicts, ...rest }: NonNullable<Health["history"]>) {
  return {
    ...rest,
    conflicts: conflicts.map(({ commonIndex, ownIndex, peerIndex, peerLeads, ...conflict }) => ({
      ...conflict,
      common_index: commonIndex,
      own_index: ownIndex,
      peer_index: peerIndex,
      peer_leads: peerLeads,
    })),
  };
}

function setAsideHealth({ rejoinRequested, ...rest }: NonNullable<Health["setAside"]>) {
  return { ...rest, rejoin_requested: rejoinRequested };
}

function pairHealth({ stage, inSync, splitBrainPossible, failoverPausedUntilMs }: Health) {
  return {
    stage,
    in_sync: inSync,
    split_brain_possible: splitBrainPossible,
    failover_paused_until: failoverPausedUntilMs ?? null,
  };
}

/**
 * Lists the reporting node and its peers. `match_index` is the last log index that a member has
 * stored; it is null if this node does not know the member's progress.
 */
export function members(health: Health) {
  const self = {
    id: health.nodeId as string,
    address: health.address,
    ...(health.primaryRegion !== undefined && { region: health.region }),
    state: health.state as string,
    role: health.role,
    healthy: health.healthy,
    match_index: health.durableIndex as number | null,
    lag: health.leaderId === null ? null : health.lagEntries,
    lag_ms: health.leaderId === null ? null : health.lagMs,
    lag_bytes: health.isLeader ? 0 : (null as number | null),
  };
  const others = health.peers.map(
    ({ id, address, role, state, healthy, unready, lag, lagMs, lagBytes, region }) => ({
      id,
      address,
      ...(region !== undefined && { region }),
      state,
      role,
      healthy: healthy && !health.divergence?.nodes.includes(id),
      ...(unready !== undefined && { unready }),
      match_index: lag === null ? null : Math.max(0, health.lastIndex - lag),
      lag,
      lag_ms: lagMs ?? null,
      lag_bytes: lagBytes ?? null,
    }),
  );
  return [self, ...others];
}

export function clusterStatus(health: Health) {
  return {
    cluster_id: health.clusterId,
    mode: health.mode,
    leader: health.leaderId === null ? null : { id: health.leaderId, address: health.leaderAddr },
    members: members(health),
    commit_index: health.commitIndex,
    term: health.term,
    ...(health.regions === undefined ? {} : regionHealth(health)),
    ...(health.history && { history: historyHealth(health.history) }),
    ...(health.faultTolerance && { fault_tolerance: health.faultTolerance }),
    as_seen_by: health.nodeId,
    write_outage: health.leaderId === null,
  };
}

/**
 * Returns the replication lag of this node and its peers. This node's lag is the larger of two
 * values: the one it measures and the one the leader reports for it. It is null without a leader.
 */
export function replicationLag(own: Health, cluster: Health) {
  const all = members(cluster);
  const asSeen = all.find(({ id }) => id === own.nodeId);
  const isKnown = cluster.leaderId !== null;
  return {
    lag_entries: isKnown ? Math.max(own.lagEntries, asSeen?.lag ?? 0) : null,
    lag_ms: isKnown ? Math.max(own.lagMs, asSeen?.lag_ms ?? 0) : null,
    lag_bytes: asSeen?.lag_bytes ?? null,
    as_seen_by: cluster.nodeId,
    peers: all
      .filter(({ id }) => id !== own.nodeId)
      .map(({ id, role, lag, lag_ms, lag_bytes }) => ({
        id,
        role,
        lag_entries: lag,
        lag_ms,
        lag_bytes,
      })),
  };
}

export function raftState(health: Health) {
  return {
    mode: health.mode,
    role: health.role,
    term: health.term,
    leader_id: health.leaderId,
    first_index: health.firstIndex,
    last_index: health.lastIndex,
    durable_index: health.durableIndex,
    commit_index: health.commitIndex,
    applied_index: health.appliedIndex,
    log_bytes: health.logBytes,
    pending_proposals: health.pendingProposals,
  };
}
