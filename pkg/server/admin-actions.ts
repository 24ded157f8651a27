import { ReplicationError, type ReplicatorClient } from "../replication/index.js";
import type { AdminAction, AdminActions } from "../service/index.js";

/** Longest wait for an action: a change of members takes two rounds, a handover an election. */
const ORDER_MS_MAX = 8_000;

/** The admin API's names for what a cluster can be ordered, and the replicator's. */
const ORDERS: Readonly<Partial<Record<AdminAction, string>>> = {
  "add member": "add member",
  "remove member": "remove member",
  "promote member": "promote",
  "transfer leadership": "transfer leadership",
  "step down": "step down",
};

/** What a pair can be ordered, by the same names: each goes to the node that is asked. */
const PAIR_ORDERS: readonly AdminAction[] = [
  "promote",
  "switch over",
  "pause failover",
  "resume failover",
  "list salvage",
  "show salvage",
  "discard salvage",
];

/** A promotion waits for the lease of a primary that is gone; a replay for each of its writes. */
const PAIR_ORDER_MS_MAX = 12_000;
const REPLAY_MS_MAX = 120_000;

/** Every member is asked, and a silent one waited for. */
const UPGRADE_MS_MAX = 12_000;

/** Members that are gone are waited for. */
const ACCOUNTS_MS_MAX = 8_000;

/** Making everything durable may take as long as a copy of everything. */
const COMPACT_MS_MAX = 120_000;

/** What every mode has. */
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

/** All data of a node is sent to it; the leader answers sooner when it has waited too long. */
const RESEED_MS_MAX = 240_000;

/** What every mode with several nodes has, for whichever of them is asked. */
function replicaActions(replicator: ReplicatorClient): AdminActions {
  return {
    reseed: (args) => replicator.order("reseed", args, { timeoutMs: RESEED_MS_MAX }),
  };
}

/** NC-52: elections are what keeps a cluster writing; who asks wants something else. */
function refusePause(): never {
  const cause =
    "a Raft cluster has no failover to pause: a majority elects a leader only when it has lost the old one";
  const hint = "to keep the leader off a machine: nornicctl transfer-leader ID";
  throw new ReplicationError("CONFLICT", cause, { hint });
}

/** Actions of a cluster, which any of its nodes takes and its leader carries out. */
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

/** What a region's leader can be ordered, by the same names; any of its nodes takes them. */
const REGION_ORDERS: readonly AdminAction[] = [
  "region status",
  "promote region",
  "give up region",
  "readmit region",
  "adopt region",
];

/** Another region is asked, and the answer written. */
const REGION_ORDER_MS_MAX = 12_000;

/** Actions of one of several regions: those of its cluster, and those about the others. */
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

/** Actions of a primary and its standbys; each is for the very node that is asked. */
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
