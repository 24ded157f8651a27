import { ReplicationError, type ReplicatorClient } from "../replication/index.js";
import type { AdminAction, AdminActions } from "../service/index.js";

/**
 * Timeout of an admin command. A membership change takes two commits, a leadership transfer an
 * election.
 */
const ORDER_MS_MAX = 8_000;

/** Maps the admin API's cluster actions to the replicator's command names. */
const ORDERS: Readonly<Partial<Record<AdminAction, string>>> = {
  "add member": "add member",
  "remove member": "remove member",
  "promote member": "promote",
  "transfer leadership": "transfer leadership",
  "step down": "step down",
};

/** Standby pair actions with the same name in the replicator. Each runs on the contacted node. */
const PAIR_ORDERS: readonly AdminAction[] = [
  "promote",
  "switch over",
  "pause failover",
  "resume failover",
  "list salvage",
  "show salvage",
  "discard salvage",
];

/**
 * A promotion waits for the failed primary's lease to expire; a replay waits for each of its
 * writes.
 */
const PAIR_ORDER_MS_MAX = 12_000;
const REPLAY_MS_MAX = 120_000;

/** Includes the wait for unresponsive members. */
const UPGRADE_MS_MAX = 12_000;

/** Includes the wait for unresponsive members. */
const ACCOUNTS_MS_MAX = 8_000;

/** Flushing the store may take as long as a full snapshot. */
const COMPACT_MS_MAX = 120_000;

/** The actions of every mode. */
export function nodeActions(replicator: ReplicatorClient): AdminActions {
  const order = (action: string, timeoutMs: number) => () =>
    replicator.order(action, {}, { timeoutMs });
  return {
    compact: order("compact", COMPACT_MS_MAX),
    "upgrade status": order("upgrade status", UPGRADE_MS_MAX),
    accounts: order("accounts", ACCOUNTS_MS_MAX),
    "finish upgrade": order("finish upgrade", UPGRADE_MS_MAX),
  };
}

/** Covers a full snapshot transfer. The leader's own timeout is shorter. */
const RESEED_MS_MAX = 240_000;

/** The actions of every replicated mode, accepted on any node. */
function replicaActions(replicator: ReplicatorClient): AdminActions {
  return {
    reseed: (args) => replicator.order("reseed", args, { timeoutMs: RESEED_MS_MAX }),
  };
}

/** NC-52: Raft needs elections to stay available, so the hint suggests a leadership transfer. */
function refusePause(): never {
  const cause =
    "a Raft cluster has no failover to pause: it elects a new leader only after losing the old one";
  const hint = "to keep the leader off a machine: nornicctl transfer-leader ID";
  throw new ReplicationError("CONFLICT", cause, { hint });
}

/** Raft actions. Any node accepts them and forwards them to the leader. */
export function clusterActions(replicator: ReplicatorClient): AdminActions {
  return {
    ...replicaActions(replicator),
    "pause failover": refusePause,
    "resume failover": refusePause,
    ...Object.fromEntries(
      Object.entries(ORDERS).map(([action, order]) => [
        action,
        (args: Parameters<ReplicatorClient["order"]>[1]) =>
          replicator.order(order, args, { timeoutMs: ORDER_MS_MAX }),
      ]),
    ),
  };
}

/**
 * Region actions with the same name in the replicator. Any node forwards them to the region's
 * leader.
 */
const REGION_ORDERS: readonly AdminAction[] = [
  "region status",
  "promote region",
  "give up region",
  "readmit region",
  "adopt region",
];

/** Covers a round trip to another region and a commit. */
const REGION_ORDER_MS_MAX = 12_000;

/** The Raft actions plus those that manage remote regions. */
export function regionActions(replicator: ReplicatorClient): AdminActions {
  return {
    ...clusterActions(replicator),
    ...Object.fromEntries(
      REGION_ORDERS.map((action) => [
        action,
        (args: Parameters<ReplicatorClient["order"]>[1]) =>
          replicator.order(action, args, { timeoutMs: REGION_ORDER_MS_MAX }),
      ]),
    ),
  };
}

/** Standby pair actions. Each runs on the contacted node. */
export function pairActions(replicator: ReplicatorClient): AdminActions {
  const order =
    (action: AdminAction, timeoutMs: number) => (args: Parameters<ReplicatorClient["order"]>[1]) =>
      replicator.order(action, args, { timeoutMs });
  return {
    ...replicaActions(replicator),
    ...Object.fromEntries(PAIR_ORDERS.map((action) => [action, order(action, PAIR_ORDER_MS_MAX)])),
    "transfer leadership": order("switch over", PAIR_ORDER_MS_MAX),
    "step down": order("switch over", PAIR_ORDER_MS_MAX),
    "replay salvage": order("replay salvage", REPLAY_MS_MAX),
  };
}
