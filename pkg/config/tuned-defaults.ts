import type { SettingName, Values } from "./settings.js";

/**
 * The defaults that depend on other settings. The short default timings suit only each other. If
 * one is set, the others keep their defaults of 0.4.0, against which that value may have been chosen.
 */
export function tunedDefaults(
  values: Values,
  isSet: (setting: SettingName) => boolean,
): Partial<Values> {
  const hasPairTiming = PAIR_TIMINGS.some(isSet);
  // Without an arbiter, a shorter lease would only make the primary refuse writes sooner.
  const hasArbiter = values["cluster.ha.arbiter"] !== "peer";
  const defaults: Partial<Values> = {
    ...(hasPairTiming && fittingPairTimings(values, isSet)),
    ...(!hasPairTiming && hasArbiter && SHORT_PAIR_LEASE),
    ...(RAFT_TIMINGS.some(isSet) && { "cluster.raft.leader_lease_timeout": 500 }),
    ...(isSet("cluster.raft.election_timeout") && { "cluster.raft.early_election": false }),
  };
  const unlessSet = (some: Partial<Values>): Partial<Values> =>
    Object.fromEntries(Object.entries(some).filter(([name]) => !isSet(name as SettingName)));
  const timings = unlessSet(defaults);
  return { ...timings, ...unlessSet(pairCommitTimeout({ ...values, ...timings })) };
}

/** A default that the rules would refuse beside the given timings is derived from them instead. */
function fittingPairTimings(
  values: Values,
  isSet: (setting: SettingName) => boolean,
): Partial<Values> {
  const givenMs = (setting: SettingName): number =>
    (isSet(setting) ? (values[setting] as number | null) : null) ?? Infinity;
  const failoverMs = givenMs("cluster.ha.failover_timeout");
  const shortestMs = Math.min(
    givenMs("cluster.ha.contact_timeout"),
    givenMs("cluster.ha.lease_ttl"),
  );
  let heartbeatMs = values["cluster.ha.heartbeat_ms"];
  const isTooSlow = failoverMs <= heartbeatMs || shortestMs < HEARTBEATS_MIN * heartbeatMs;
  if (isTooSlow && !isSet("cluster.ha.heartbeat_ms")) {
    const fittingMs = Math.floor(Math.min(failoverMs, shortestMs) / HEARTBEATS);
    heartbeatMs = Math.max(HEARTBEAT_MS_MIN, fittingMs);
  }
  const leaseMs = Math.max(values["cluster.ha.lease_ttl"], HEARTBEATS_MIN * heartbeatMs);
  return {
    "cluster.ha.heartbeat_ms": heartbeatMs,
    "cluster.ha.lease_ttl": Math.min(leaseMs, LEASE_MS_MAX),
    "cluster.ha.failover_timeout": Math.max(
      heartbeatMs < FAILOVER_MS ? FAILOVER_MS : HEARTBEATS * heartbeatMs,
      values["cluster.ha.contact_timeout"] ?? 0,
    ),
  };
}

const FAILOVER_MS = 5_000;
/** The heartbeats in a timeout, if one of the two is derived from the other. */
const HEARTBEATS = 5;
/** The heartbeats that the rules require in the lease and in the contact timeout. */
const HEARTBEATS_MIN = 3;
const HEARTBEAT_MS_MIN = 10;
const LEASE_MS_MAX = 60_000;

/** A write waits for a failed standby or primary for one failover timeout, and must outlast that. */
function pairCommitTimeout(values: Values): Partial<Values> {
  const neededMs = values["cluster.ha.failover_timeout"] + PROMOTION_MS;
  const isShort =
    values["cluster.mode"] === "ha_standby" && values["cluster.raft.commit_timeout"] < neededMs;
  return isShort ? { "cluster.raft.commit_timeout": Math.min(neededMs, COMMIT_MS_MAX) } : {};
}

const PROMOTION_MS = 2_000;
const COMMIT_MS_MAX = 600_000;

const PAIR_TIMINGS: readonly SettingName[] = [
  "cluster.ha.heartbeat_ms",
  "cluster.ha.contact_timeout",
  "cluster.ha.failover_timeout",
  "cluster.ha.lease_ttl",
];

const RAFT_TIMINGS: readonly SettingName[] = [
  "cluster.raft.election_timeout",
  "cluster.raft.heartbeat_timeout",
  "cluster.raft.leader_lease_timeout",
];

const SHORT_PAIR_LEASE: Partial<Values> = {
  "cluster.ha.heartbeat_ms": 250,
  "cluster.ha.lease_ttl": 1_200,
  // HA-45: also the promise to a primary of 0.4.0, whose default lease it must cover.
  "cluster.ha.contact_timeout": 3_000,
};
