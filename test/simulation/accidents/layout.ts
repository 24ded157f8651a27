import type { Mode, ReplicationLimits } from "../../../pkg/replication/index.ts";
import { WITNESS } from "../../../pkg/simulation/topology.ts";
import type { SeededRandom } from "../../support/index.ts";

export const CONFIGURATIONS = [
  "standalone",
  "raft",
  "pair-witness",
  "pair-etcd",
  "pair-peer",
  "regions",
  "own-standalone",
  "own-raft",
  "own-pair",
] as const;
export type Configuration = (typeof CONFIGURATIONS)[number];

export type Settings = Readonly<Record<string, string>>;

/** The nodes of a deployment and their settings. */
export interface Layout {
  readonly mode: Mode;
  /** Whether the nodes run an application's own state machine instead of the graph. */
  readonly hasOwnState?: boolean;
  /** The nodes that share a log: one group for each region, otherwise a single one. */
  readonly groups: readonly (readonly string[])[];
  /** `converted`: the first node began as standalone, and no node has `bootstrap` or peers. */
  readonly bootstrap?: "once" | "true" | "converted";
  readonly arbiter?: "witness" | "etcd" | "peer";
  readonly syncMode?: "async" | "semi_sync" | "sync";
  readonly policy?: "consistency" | "availability";
  /** Whether the log is compacted after a few entries, and the backup pruned at once. */
  readonly compacts: boolean;
}

const PAIRS = ["pair-witness", "pair-etcd", "pair-peer"] as const;
const BOOTSTRAPS = ["once", "once", "true", "true"] as const;

export function chooseLayout(configuration: Configuration, random: SeededRandom): Layout {
  const compacts = random.chance(1, 2);
  switch (configuration) {
    case "standalone":
      return { mode: "standalone", groups: [["a"]], compacts };
    case "raft": {
      const bootstrap = random.pick([...BOOTSTRAPS, "converted"] as const);
      return { mode: "raft", groups: [["a", "b", "c"]], bootstrap, compacts };
    }
    case "own-standalone":
      return { ...chooseLayout("standalone", random), hasOwnState: true };
    case "own-raft":
      return { ...chooseLayout("raft", random), hasOwnState: true };
    case "own-pair":
      return { ...chooseLayout(random.pick(PAIRS), random), hasOwnState: true };
    case "regions": {
      const first = random.chance(1, 5) ? ["eu1", "eu2", "eu3"] : ["eu1"];
      const third = first.length === 1 && random.chance(1, 5) ? [["ap1"]] : [];
      const syncMode = random.pick(["async", "semi_sync"] as const);
      const bootstrap = random.pick(BOOTSTRAPS);
      return {
        mode: "multi_region",
        groups: [first, ["us1"], ...third],
        bootstrap,
        syncMode,
        compacts,
      };
    }
    default: {
      const arbiter = configuration.slice("pair-".length) as "witness" | "etcd" | "peer";
      const syncMode = random.pick(["async", "semi_sync", "sync"] as const);
      const policy = arbiter === "peer" && random.chance(1, 3) ? "availability" : "consistency";
      return { mode: "ha_standby", groups: [["a", "b"]], arbiter, syncMode, policy, compacts };
    }
  }
}

export const DIRECTORIES = { dataDir: "/data", replicationDir: "/data/replication" } as const;
export const addressOf = (node: string): string => `${node}:7688`;
const regionOf = (node: string): string => node.slice(0, 2);
export const listOf = (nodes: readonly string[]): string =>
  nodes.map((node) => `${node}:${addressOf(node)}`).join();

export function limitsOf({ compacts }: Layout): Partial<ReplicationLimits> {
  return compacts
    ? {
        trailingEntries: 2,
        compactionThresholdEntries: 2,
        segmentEntries: 4,
        housekeepingIntervalMs: 250,
      }
    : {};
}

export const singleNodeSettings = (node: string): Settings => ({
  NORNICDB_DATA_DIR: DIRECTORIES.dataDir,
  NORNICDB_CLUSTER_THREADS: "single",
  NORNICDB_CLUSTER_NODE_ID: node,
});

/** Timeouts are a few ticks long, because idle ticks are most of a run's CPU time. */
export function settingsOf(layout: Layout, node: string): Settings {
  if (layout.mode === "standalone")
    return { ...singleNodeSettings(node), ...backupSettings(layout) };
  return {
    ...singleNodeSettings(node),
    NORNICDB_CLUSTER_MODE: layout.mode,
    NORNICDB_CLUSTER_BIND_ADDR: addressOf(node),
    NORNICDB_CLUSTER_INSECURE: "true",
    NORNICDB_CLUSTER_VERIFY_INTERVAL: "5s",
    ...(layout.mode === "ha_standby" ? pairSettings(layout, node) : raftSettings(layout, node)),
    ...(layout.mode === "multi_region" && regionSettings(layout, node)),
  };
}

function backupSettings({ compacts }: Layout): Settings {
  return {
    NORNICDB_BACKUP_URL: "file:///backup",
    ...(compacts && {
      NORNICDB_BACKUP_SNAPSHOT_INTERVAL: "1s",
      NORNICDB_BACKUP_RETENTION: "0s",
      NORNICDB_BACKUP_RETAIN_SNAPSHOTS: "1",
    }),
  };
}

function pairSettings(layout: Layout, node: string): Settings {
  const { groups, arbiter = "peer", syncMode = "semi_sync", policy = "consistency" } = layout;
  return {
    NORNICDB_CLUSTER_HA_ROLE: node === "a" ? "primary" : "standby",
    NORNICDB_CLUSTER_HA_PEERS: listOf(groups.flat()),
    NORNICDB_CLUSTER_HA_SYNC_MODE: syncMode,
    NORNICDB_CLUSTER_HA_ARBITER: arbiter,
    NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "250",
    NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "1500ms",
    NORNICDB_CLUSTER_HA_LEASE_TTL: "1s",
    NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "500ms",
    ...(arbiter === "peer"
      ? { NORNICDB_CLUSTER_HA_PARTITION_POLICY: policy }
      : { NORNICDB_CLUSTER_HA_ARBITER_ADDR: addressOf(WITNESS) }),
  };
}

function raftSettings({ groups, bootstrap = "once" }: Layout, node: string): Settings {
  const group = groups.find((nodes) => nodes.includes(node)) as readonly string[];
  return {
    NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT: "150ms",
    NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "750ms",
    ...(bootstrap === "converted"
      ? { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" }
      : { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: bootstrap, NORNICDB_CLUSTER_RAFT_PEERS: listOf(group) }),
  };
}

function regionSettings({ groups, syncMode = "async" }: Layout, node: string): Settings {
  const remote = groups.flat().filter((other) => regionOf(other) !== regionOf(node));
  return {
    NORNICDB_CLUSTER_REGION_ID: regionOf(node),
    NORNICDB_CLUSTER_CROSS_REGION_MODE: syncMode,
    NORNICDB_CLUSTER_REMOTE_REGIONS: remote
      .map((one) => `${regionOf(one)}:${addressOf(one)}`)
      .join(),
  };
}
