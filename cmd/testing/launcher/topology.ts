import path from "node:path";

export type Environment = Readonly<Record<string, string>>;

/** Maps a node id to a `host:port` cluster address. */
type AddressOf = (id: string) => string;

export type Topology =
  | { readonly mode: "standalone" }
  | {
      readonly mode: "raft";
      /** The initial members. If empty, the node does not bootstrap and waits to be added. */
      readonly voters: readonly string[];
    }
  | {
      readonly mode: "ha_standby";
      /** The node ids. The first is configured as the primary. */
      readonly members: readonly string[];
      readonly witness?: string | undefined;
      /**
       * If true, each node is configured with only its peer's address, not the peer's id. Requires
       * exactly two members.
       */
      readonly isAnonymous?: boolean;
    }
  | {
      readonly mode: "multi_region";
      /** Node ids by region. */
      readonly regions: Readonly<Record<string, readonly string[]>>;
      readonly primaryRegion?: string | undefined;
      /** The address that other regions dial, such as that of a proxy. */
      readonly remoteAddress?: AddressOf;
    };

/** Generates `count` node ids: `n1`, `n2`, … */
export const numberedIds = (count: number, prefix = "n"): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at + 1}`);

export const peerList = (ids: readonly string[], address: AddressOf): string =>
  ids.map((id) => `${id}:${address(id)}`).join();

/** The environment variables that configure a node, except for its client listeners. */
export function nodeEnvironment(
  topology: Topology,
  id: string,
  dataDir: string,
  address: AddressOf,
): Record<string, string> {
  const isWitness = topology.mode === "ha_standby" && topology.witness === id;
  return {
    NORNICDB_DATA_DIR: dataDir,
    NORNICDB_CLUSTER_DATA_DIR: path.join(dataDir, "replication"),
    ...(topology.mode !== "standalone" && { NORNICDB_CLUSTER_BIND_ADDR: address(id) }),
    ...(isWitness
      ? { NORNICDB_WITNESS: "true" }
      : { NORNICDB_CLUSTER_NODE_ID: id, ...modeEnvironment(topology, id, address) }),
  };
}

/** The settings that select the mode and name the peers of node `id`. */
export function modeEnvironment(topology: Topology, id: string, address: AddressOf): Environment {
  const mode = { NORNICDB_CLUSTER_MODE: topology.mode };
  const raft = (voters: readonly string[]) => ({
    ...mode,
    NORNICDB_CLUSTER_RAFT_PEERS: peerList(voters, address),
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: voters.length > 0 ? "once" : "false",
  });
  switch (topology.mode) {
    case "standalone":
      return mode;
    case "raft":
      return raft(topology.voters);
    case "ha_standby": {
      const { members, witness, isAnonymous } = topology;
      const others = members.filter((member) => member !== id);
      return {
        ...mode,
        NORNICDB_CLUSTER_HA_ROLE: id === members[0] ? "primary" : "standby",
        ...(isAnonymous
          ? { NORNICDB_CLUSTER_HA_PEER_ADDR: others.map(address).join() }
          : { NORNICDB_CLUSTER_HA_PEERS: peerList(members, address) }),
        ...(witness !== undefined && {
          NORNICDB_CLUSTER_HA_ARBITER: "witness",
          NORNICDB_CLUSTER_HA_ARBITER_ADDR: address(witness),
        }),
      };
    }
    case "multi_region": {
      const { regions, primaryRegion, remoteAddress = address } = topology;
      const own = Object.entries(regions).find(([, members]) => members.includes(id));
      if (own === undefined) throw new RangeError(`node ${id} is in no region`);
      const remote = Object.entries(regions)
        .filter(([region]) => region !== own[0])
        .flatMap(([region, members]) => members.map((one) => `${region}:${remoteAddress(one)}`));
      return {
        ...raft(own[1]),
        NORNICDB_CLUSTER_REGION_ID: own[0],
        ...(primaryRegion && { NORNICDB_CLUSTER_PRIMARY_REGION: primaryRegion }),
        ...(remote.length > 0 && { NORNICDB_CLUSTER_REMOTE_REGIONS: remote.join() }),
      };
    }
  }
}
