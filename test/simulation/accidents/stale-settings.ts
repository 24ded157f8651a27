import { addressOf, type Layout, listOf, type Settings, settingsOf } from "./layout.ts";

/** Mistakes in the settings of a node's first start. An empty value unsets a variable. */
export function installationMistakes(layout: Layout, node: string): readonly Settings[] {
  const group = layout.groups.find((nodes) => nodes.includes(node)) as readonly string[];
  if (layout.mode === "standalone") return [{}];
  if (layout.mode === "ha_standby")
    return [{ NORNICDB_CLUSTER_HA_ROLE: node === "a" ? "standby" : "primary" }];
  return [
    { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" },
    ...(layout.bootstrap !== "converted"
      ? [{ NORNICDB_CLUSTER_RAFT_PEERS: listOf([...group, "z"]) }]
      : []),
  ];
}

/** Settings from another time or another machine, with which a node that has data may start. */
export function staleSettings(layout: Layout, node: string): readonly Settings[] {
  return [
    { NORNICDB_CLUSTER_NODE_ID: "former", ...withoutPeers(layout) },
    { NORNICDB_CLUSTER_RAFT_CLUSTER_ID: "former" },
    ...installationMistakes(layout, node),
    ...ofMode(layout, node),
  ];
}

/** A list of peers that lacks the node's own id is rejected before the node starts. */
function withoutPeers({ mode }: Layout): Settings {
  return mode === "ha_standby"
    ? { NORNICDB_CLUSTER_HA_PEERS: listOf(["former", "z"]) }
    : { NORNICDB_CLUSTER_RAFT_PEERS: "" };
}

function ofMode(layout: Layout, node: string): readonly Settings[] {
  const groups = [[node, "y", "z"]];
  const asRaft = settingsOf({ ...layout, mode: "raft", bootstrap: "once", groups }, node);
  const asStandby = {
    ...settingsOf({ ...layout, mode: "ha_standby", groups: [[node, "z"]] }, node),
    NORNICDB_CLUSTER_HA_ROLE: "standby",
  };
  const asStandalone = { NORNICDB_CLUSTER_MODE: "standalone" };
  switch (layout.mode) {
    case "standalone":
      return [asRaft, asStandby];
    case "raft":
      return [
        asStandalone,
        asStandby,
        {
          NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
          NORNICDB_CLUSTER_RAFT_PEERS: "",
          NORNICDB_CLUSTER_RAFT_JOIN: "",
        },
      ];
    case "ha_standby":
      return [
        asStandalone,
        asRaft,
        { NORNICDB_CLUSTER_HA_AUTO_FAILOVER: "false" },
        ...(layout.arbiter === "witness"
          ? [{ NORNICDB_CLUSTER_HA_ARBITER_ADDR: addressOf("z") }]
          : []),
      ];
    case "multi_region": {
      const remote = settingsOf(layout, node).NORNICDB_CLUSTER_REMOTE_REGIONS as string;
      const others = remote.split(",").filter((one) => !one.startsWith(remote.slice(0, 2)));
      return [
        {
          NORNICDB_CLUSTER_REMOTE_REGIONS: others.join(),
          NORNICDB_CLUSTER_CROSS_REGION_MODE: "async",
        },
        { NORNICDB_CLUSTER_CONFLICT_STRATEGY: "first_write_wins" },
      ];
    }
  }
}
