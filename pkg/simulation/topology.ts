/** A node's environment variables, as an operator would set them. */
type Settings = Readonly<Record<string, string>>;

/** Machines that share one replicated log: a whole cluster, or one region's cluster. */
interface Site {
  readonly name: string;
  readonly machines: ReadonlyMap<string, Settings>;
}

export const MODES = ["standalone", "ha_standby", "raft", "multi_region"] as const;
export type ModeName = (typeof MODES)[number];

/** The host name of the witness, which arbitrates failover in a primary/standby pair. */
export const WITNESS = "w";
const PORT = 7688;

/**
 * Returns the simulated clusters for a replication mode: one per region in `multi_region`,
 * otherwise a single one.
 * @param syncMode - the sync mode of a primary/standby pair
 */
export function sitesOf(mode: ModeName, syncMode: "sync" | "semi_sync"): readonly Site[] {
  switch (mode) {
    case "standalone":
      return [site("", ["a"], () => ({}))];
    case "ha_standby":
      return [site("", ["a", "b"], (name) => pair(name, syncMode))];
    case "raft":
      return [site("", ["a", "b", "c"], (_name, all) => members(all))];
    case "multi_region":
      return ["eu", "us"].map((region) => site(region, membersOf(region), inRegion(region)));
  }
  function site(
    name: string,
    nodes: readonly string[],
    own: (name: string, all: readonly string[]) => Settings,
  ): Site {
    const machines = nodes.map(
      (node) => [node, { ...common(mode, node), ...own(node, nodes) }] as const,
    );
    return { name, machines: new Map(machines) };
  }
}

const at = (node: string) => `${node}:${node}:${PORT}`;

const common = (mode: ModeName, node: string): Settings => ({
  NORNICDB_CLUSTER_MODE: mode,
  NORNICDB_CLUSTER_NODE_ID: node,
  ...(mode === "standalone"
    ? {}
    : { NORNICDB_CLUSTER_BIND_ADDR: `${node}:${PORT}`, NORNICDB_CLUSTER_INSECURE: "true" }),
});

const pair = (name: string, syncMode: string): Settings => ({
  NORNICDB_CLUSTER_HA_ROLE: name === "a" ? "primary" : "standby",
  NORNICDB_CLUSTER_HA_PEERS: ["a", "b"].map(at).join(),
  NORNICDB_CLUSTER_HA_ARBITER: "witness",
  NORNICDB_CLUSTER_HA_ARBITER_ADDR: `${WITNESS}:${PORT}`,
  NORNICDB_CLUSTER_HA_SYNC_MODE: syncMode,
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "2s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "1500ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
});

const members = (all: readonly string[]): Settings => ({
  NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once",
  NORNICDB_CLUSTER_RAFT_PEERS: all.map(at).join(),
});

const membersOf = (region: string) => [1, 2, 3].map((number) => `${region}${number}`);

const inRegion =
  (region: string) =>
  (_name: string, all: readonly string[]): Settings => {
    const other = region === "eu" ? "us" : "eu";
    return {
      ...members(all),
      NORNICDB_CLUSTER_REGION_ID: region,
      NORNICDB_CLUSTER_REMOTE_REGIONS: membersOf(other)
        .map((node) => `${other}:${node}:${PORT}`)
        .join(),
    };
  };
