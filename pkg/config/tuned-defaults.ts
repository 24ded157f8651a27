import type { SettingName, Values } from "./settings.ts";

/** The defaults that depend on other settings. */
export function tunedDefaults(
  values: Values,
  isSet: (setting: SettingName) => boolean,
): Partial<Values> {
  const unlessSet = (some: Partial<Values>): Partial<Values> =>
    Object.fromEntries(Object.entries(some).filter(([name]) => !isSet(name as SettingName)));
  // Without an arbiter, a shorter lease would only make the primary refuse writes sooner.
  const lease = values["cluster.ha.arbiter"] === "peer" ? {} : unlessSet(SHORT_PAIR_LEASE);
  const timings = unlessSet({
    ...fittingPairTimings({ ...values, ...lease }, isSet),
    // An early election would take effect in place of the timeout that the user has chosen.
    "cluster.raft.early_election": !isSet("cluster.raft.election_timeout"),
  });
  return { ...timings, ...unlessSet(pairCommitTimeout({ ...values, ...timings })) };
}

/** A default that the rules would refuse beside the given timings is derived from them instead. */
function fittingPairTimings(
  values: Values,
  isSet: (setting: SettingName) => boolean,
): Partial<Values> {
  const givenMs = (setting: SettingName): number =>
    (isSet(setting) ? (values[setting] as number | null) : null) ?? Infinity;
  const shortestMs = Math.min(
    givenMs("cluster.ha.failover_timeout"),
    givenMs("cluster.ha.contact_timeout"),
    givenMs("cluster.ha.lease_ttl"),
  );
  let heartbeatMs = values["cluster.ha.heartbeat_ms"];
  if (shortestMs < HEARTBEATS_MIN * heartbeatMs && !isSet("cluster.ha.heartbeat_ms"))
    heartbeatMs = Math.max(HEARTBEAT_MS_MIN, Math.floor(shortestMs / HEARTBEATS));
  const neededMs = HEARTBEATS_MIN * heartbeatMs;
  const leaseMs = Math.max(values["cluster.ha.lease_ttl"], neededMs);
  return {
    "cluster.ha.heartbeat_ms": heartbeatMs,
    "cluster.ha.lease_ttl": Math.min(leaseMs, LEASE_MS_MAX),
    "cluster.ha.failover_timeout": Math.max(
      values["cluster.ha.failover_timeout"],
      values["cluster.ha.contact_timeout"] ?? 0,
      neededMs,
    ),
  };
}

/** The heartbeats in the shortest timeout, if their interval is derived from it. */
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

const SHORT_PAIR_LEASE: Partial<Values> = {
  "cluster.ha.heartbeat_ms": 250,
  "cluster.ha.lease_ttl": 1_200,
};
