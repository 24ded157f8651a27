/** Members under `run` in each mode, each in a network namespace of its own. */

import { onTestFinished } from "vitest";
import { nodeEnvironment, type Topology } from "../../../cmd/testing/launcher/index.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import { Machine, POLLS } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { NetworkLab } from "./network-lab.ts";

export const LAYOUTS: Record<
  string,
  { readonly ids: readonly string[]; readonly topology: Topology }
> = {
  standalone: { ids: ["a"], topology: { mode: "standalone" } },
  ha_standby: {
    ids: ["a", "b", "witness"],
    topology: { mode: "ha_standby", members: ["a", "b"], witness: "witness" },
  },
  raft: { ids: ["a", "b", "c"], topology: { mode: "raft", voters: ["a", "b", "c"] } },
  multi_region: {
    ids: ["eu1", "eu2", "eu3", "us1"],
    topology: {
      mode: "multi_region",
      regions: { eu: ["eu1", "eu2", "eu3"], us: ["us1"] },
      primaryRegion: "eu",
    },
  },
};

/** Starts a pair's witness, but no member. */
export async function labMachines(mode: string, settings = {}, files = {}) {
  const { ids, topology } = LAYOUTS[mode];
  const lab = await NetworkLab.create(ids.length);
  onTestFinished(() => lab[Symbol.asyncDispose]());
  const addressOf = (id: string) => `${lab.hosts[ids.indexOf(id)].address}:7688`;
  const all = ids.map((id, at) => {
    const env = {
      ...nodeEnvironment(topology, id, scratchDirectory(), addressOf),
      ...(mode !== "standalone" && { NORNICDB_CLUSTER_SECRET: "a secret of the chaos lane" }),
      ...(mode === "ha_standby" && { NORNICDB_CLUSTER_HA_SYNC_MODE: "semi_sync" }),
      NORNICDB_ADMIN_ADDR: "127.0.0.1:7474",
      ...settings,
    };
    return new Machine(env, files, lab.hosts[at].wrapper);
  });
  const witness = all[ids.indexOf("witness")];
  witness?.node([NORNICD], {
    NORNICDB_SQLITE_FILE: undefined,
    NORNICDB_FILES: undefined,
    NORNICDB_ADMIN_ADDR: undefined,
  });
  const machines = all.filter((one) => one !== witness);
  const ports = await Promise.all(machines.map((_, at) => lab.forward(at, 7474)));
  const isHealthy = async (port: number): Promise<boolean> => {
    const health = await (await fetch(`http://127.0.0.1:${port}/health`)).json();
    // A node that is still recovering its log responds with an error.
    return health.replication?.problems.every(({ severity }) => severity === "warning") === true;
  };
  const healthy = async (): Promise<void> => {
    const holds = async () => (await Promise.all(ports.map(isHealthy))).every(Boolean);
    await until("all members are healthy", holds, POLLS);
  };
  /** @returns the function that ends the partition */
  const isolate = (machine: Machine) => {
    const at = machines.indexOf(machine);
    lab.split(
      [at],
      [...lab.hosts.keys()].filter((other) => other !== at),
    );
    return () => lab.healAll();
  };
  return { lab, machines, healthy, isolate };
}
