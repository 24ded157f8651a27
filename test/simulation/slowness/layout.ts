import type { Config } from "../../../pkg/config/index.ts";
import type { Mode } from "../../../pkg/replication/index.ts";
import { WITNESS } from "../../../pkg/simulation/topology.ts";
import type { SeededRandom } from "../../support/index.ts";
import { clusterConfigOf } from "../../support/sim-node.ts";

/** The nodes of a deployment. */
export interface Layout {
  readonly mode: Mode;
  /** The nodes that share a log: one group for each region, otherwise a single one. */
  readonly groups: readonly (readonly string[])[];
  readonly arbiter?: "witness" | "peer";
  readonly syncMode?: "async" | "semi_sync" | "sync";
  /** Whether each state machine runs in an `ApplicationThread`. */
  readonly hasThreads?: boolean;
  /** The settings of each node whose timings are not the defaults. */
  readonly timings?: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export function chooseLayout(mode: Mode, random: SeededRandom): Layout {
  switch (mode) {
    case "standalone":
      return { mode, groups: [["a"]] };
    case "raft":
      return { mode, groups: [[...(random.chance(1, 10) ? "abcde" : "abc")]] };
    case "multi_region":
      return { mode, groups: [random.chance(1, 2) ? ["eu1", "eu2", "eu3"] : ["eu1"], ["us1"]] };
    case "ha_standby":
      return {
        mode,
        groups: [["a", "b"]],
        arbiter: random.chance(1, 6) ? "peer" : "witness",
        syncMode: random.pick(["async", "semi_sync", "semi_sync", "sync"] as const),
      };
  }
}

/** Whether the group keeps its quorum without this host. */
export function survives(layout: Layout, group: readonly string[], host: string): boolean {
  if (!group.includes(host)) return true;
  return group.length > 2 || (layout.arbiter === "witness" && layout.syncMode !== "sync");
}

const addressOf = (host: string): string => `${host}:7688`;
const regionOf = (node: string): string => node.slice(0, 2);

export function configOf(layout: Layout, group: readonly string[], node: string): Config {
  const { mode, groups, arbiter = "peer", syncMode = "async" } = layout;
  const single = { MODE: mode, NODE_ID: node, DATA_DIR: "/replication" };
  if (mode === "standalone") return clusterConfigOf(single);
  const member = {
    ...single,
    ...layout.timings?.[node],
    BIND_ADDR: addressOf(node),
    INSECURE: "true",
  };
  const peers = group.map((one) => `${one}:${addressOf(one)}`).join();
  if (mode === "ha_standby") {
    return clusterConfigOf({
      ...member,
      HA_ROLE: node === group[0] ? "primary" : "standby",
      HA_PEERS: peers,
      HA_SYNC_MODE: syncMode,
      HA_ARBITER: arbiter,
      ...(arbiter === "witness" && { HA_ARBITER_ADDR: addressOf(WITNESS) }),
    });
  }
  const remotes = groups.flat().filter((one) => !group.includes(one));
  return clusterConfigOf({
    ...member,
    RAFT_BOOTSTRAP: "once",
    RAFT_PEERS: peers,
    ...(mode === "multi_region" && {
      REGION_ID: regionOf(node),
      REMOTE_REGIONS: remotes.map((one) => `${regionOf(one)}:${addressOf(one)}`).join(),
    }),
  });
}
