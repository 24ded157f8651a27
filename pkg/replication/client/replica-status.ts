import type { JsonValue } from "../../base/index.ts";
import { isReplicating } from "../health/member-readiness.ts";
import type { Health, RegionHealth } from "../health-types.ts";
import type { Mode } from "../replicator.ts";

/** The replication progress of one other node or region. */
export interface ReplicaProgress {
  readonly name: string;
  readonly isReachable: boolean;
  /**
   * For a node, its durable log index. For a remote region, the number of this region's changes
   * that it has applied.
   */
  readonly reached: number;
}

/** The leader's view of replication at one moment. */
export interface ReplicaStatus {
  readonly term: number;
  readonly durableIndex: number;
  /** The progress of the other voters, or of the standbys. */
  readonly nodes: readonly ReplicaProgress[];
  /**
   * The progress of the remote regions, except those that an operator declared permanently lost.
   */
  readonly regions: readonly ReplicaProgress[];
  /** The sequence number of the latest change made in this region, which is also their count. */
  readonly regionSeq: number;
}

interface RegionStatusResponse {
  readonly region: string;
  /** Present if the other regions are learners, for which no write waits. */
  readonly primary_region?: string | null;
  /** Null until the region is bootstrapped. `regions` is then empty, whatever is configured. */
  readonly data_of: string | null;
  readonly contains: Readonly<Record<string, number>>;
  readonly regions: readonly (Pick<RegionHealth, "region" | "state"> & { lag_entries: number })[];
}

/**
 * Queries the leader, using admin commands that every released version supports.
 * @returns undefined if no leader responded, or its region is not bootstrapped yet
 */
export async function fetchReplicaStatus(
  mode: Mode,
  request: (action: string) => Promise<JsonValue>,
): Promise<ReplicaStatus | undefined> {
  let ofRegions: RegionStatusResponse | undefined;
  let leader: Health;
  try {
    // Request the region status before the leader's term. If the caller then finds the term in
    // which its write committed, the leader has not changed, so that leader also sent the region
    // status.
    if (mode === "multi_region") ofRegions = (await request("region status")) as never;
    leader = (await request("describe")) as never;
  } catch {
    return undefined;
  }
  if (leader.role !== "leader" && leader.role !== "primary") return undefined;
  if (ofRegions?.primary_region !== undefined) ofRegions = undefined;
  if (ofRegions?.data_of === null) return undefined;
  const regionSeq = ofRegions?.contains[ofRegions.region] ?? 0;
  return {
    term: leader.term,
    durableIndex: leader.durableIndex,
    nodes: leader.peers
      .filter(({ role }) => role !== "learner")
      .map(({ id, lag, state, ...peer }) => ({
        name: id,
        isReachable: isReplicating(peer),
        reached: lag === null || state === "syncing" ? 0 : leader.lastIndex - lag,
      })),
    regions: (ofRegions?.regions ?? [])
      .filter(({ state }) => state !== "given_up")
      .map(({ region, state, lag_entries }) => ({
        name: `region ${region}`,
        isReachable: state === "streaming" || state === "waiting",
        reached: regionSeq - lag_entries,
      })),
    regionSeq,
  };
}
