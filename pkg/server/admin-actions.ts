import { ReplicationError, type ReplicatorClient } from "../replication/index.js";
import type { AdminAction, AdminActions } from "../service/index.js";

/**
 * Timeout of an admin command. It allows for the two commits of a membership change, or the
 * election that a leadership transfer needs.
 */
const ADMIN_TIMEOUT_MS = 8_000;

/** Maps the admin API's cluster actions to the replicator's command names. */
const CLUSTER_COMMANDS: Readonly<Partial<Record<AdminAction, string>>> = {
  "add member": "add member",
  "remove member": "remove member",
  "promote member": "promote",
  "transfer leadership": "transfer leadership",
  "step down": "step down",
};

/**
 * Admin commands of a primary/standby pair that are passed to the replicator under the same name.
 * Each runs on the node that receives it.
 */
const PAIR_COMMANDS: readonly AdminAction[] = [
  "promote",
  "switch over",
  "pause failover",
  "resume failover",
  "list salvage",
  "show salvage",
  "discard salvage",
];

/**
 * Timeouts of primary/standby commands. A promotion waits for the failed primary's lease to expire.
 * Replaying a salvage file (the writes that only a former primary had) waits for each write in the
 * file.
 */
const PAIR_TIMEOUT_MS = 12_000;
const REPLAY_TIMEOUT_MS = 120_000;

/** Timeout of the upgrade commands, including the wait for unresponsive members. */
const UPGRADE_TIMEOUT_MS = 12_000;

/** Timeout for collecting diagnostics, including the wait for unresponsive members. */
const DIAGNOSTICS_TIMEOUT_MS = 8_000;

/** Timeout of log compaction. Flushing the store first may take as long as a full snapshot. */
const COMPACT_TIMEOUT_MS = 120_000;

/** Returns the admin commands available in every replication mode. */
export function nodeActions(replicator: ReplicatorClient): AdminActions {
  const command = (action: string, timeoutMs: number) => () =>
    replicator.order(action, {}, { timeoutMs });
  return {
    compact: command("compact", COMPACT_TIMEOUT_MS),
    "upgrade status": command("upgrade status", UPGRADE_TIMEOUT_MS),
    accounts: command("accounts", DIAGNOSTICS_TIMEOUT_MS),
    "finish upgrade": command("finish upgrade", UPGRADE_TIMEOUT_MS),
  };
}

/**
 * Timeout for reseeding a replica, which transfers a full snapshot. The leader's own timeout is
 * shorter.
 */
const RESEED_TIMEOUT_MS = 240_000;

/** Returns the admin commands available in every mode except standalone. Any node accepts them. */
function replicaActions(replicator: ReplicatorClient): AdminActions {
  return {
    reseed: (args) => replicator.order("reseed", args, { timeoutMs: RESEED_TIMEOUT_MS }),
  };
}

/**
 * NC-52: rejects a request to pause failover, because a Raft cluster needs elections to stay
 * available. The error suggests a leadership transfer instead.
 */
function refusePause(): never {
  const cause =
    "a Raft cluster has no failover to pause: it elects a new leader only after losing the old one";
  const hint = "to keep the leader off a machine: nornicctl transfer-leader ID";
  throw new ReplicationError("CONFLICT", cause, { hint });
}

/**
 * Returns the admin commands of a Raft cluster. Any node accepts them and forwards them to the
 * leader.
 */
export function clusterActions(replicator: ReplicatorClient): AdminActions {
  return {
    ...replicaActions(replicator),
    "pause failover": refusePause,
    "resume failover": refusePause,
    ...Object.fromEntries(
      Object.entries(CLUSTER_COMMANDS).map(([action, command]) => [
        action,
        (args: Parameters<ReplicatorClient["order"]>[1]) =>
          replicator.order(command, args, { timeoutMs: ADMIN_TIMEOUT_MS }),
      ]),
    ),
  };
}

/**
 * Multi-region admin commands that are passed to the replicator under the same name. Any node
 * forwards them to its region's leader.
 */
const REGION_COMMANDS: readonly AdminAction[] = [
  "region status",
  "promote region",
  "give up region",
  "readmit region",
  "adopt region",
];

/** Timeout of a region command, which takes a round trip to another region and a commit. */
const REGION_TIMEOUT_MS = 12_000;

/** Returns the Raft admin commands plus those that manage remote regions. */
export function regionActions(replicator: ReplicatorClient): AdminActions {
  return {
    ...clusterActions(replicator),
    "rejoin region": (args) =>
      replicator.order("rejoin region", args, { timeoutMs: RESEED_TIMEOUT_MS }),
    "repair region": (args) =>
      replicator.order("repair region", args, { timeoutMs: RESEED_TIMEOUT_MS }),
    ...Object.fromEntries(
      REGION_COMMANDS.map((action) => [
        action,
        (args: Parameters<ReplicatorClient["order"]>[1]) =>
          replicator.order(action, args, { timeoutMs: REGION_TIMEOUT_MS }),
      ]),
    ),
  };
}

/** Returns the admin commands of a primary/standby pair. Each runs on the node that receives it. */
export function pairActions(replicator: ReplicatorClient): AdminActions {
  const command =
    (action: AdminAction, timeoutMs: number) => (args: Parameters<ReplicatorClient["order"]>[1]) =>
      replicator.order(action, args, { timeoutMs });
  return {
    ...replicaActions(replicator),
    ...Object.fromEntries(
      PAIR_COMMANDS.map((action) => [action, command(action, PAIR_TIMEOUT_MS)]),
    ),
    "transfer leadership": command("switch over", PAIR_TIMEOUT_MS),
    "step down": command("switch over", PAIR_TIMEOUT_MS),
    "replay salvage": command("replay salvage", REPLAY_TIMEOUT_MS),
  };
}
