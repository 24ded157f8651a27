import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../cmd/testing/launcher/index.ts";
import { LEVEL_NEWEST } from "../../pkg/replication/ports/format-level.ts";
import { RegionProxy } from "../harness/faults/region-proxy.ts";
import { healthOf, httpRequest } from "../harness/http-request.ts";
import { NORNICD, spawnNode } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { untilOk, untilWritable } from "../harness/readiness.ts";
import { buildReleased } from "../harness/released.ts";
import { until } from "../harness/until.ts";
import { pace } from "../harness/workloads/pace.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const PAIR: Topology = { mode: "ha_standby", members: ["a", "b"], witness: "w" };
const DEPLOYMENTS: readonly { readonly topology: Topology; readonly nodes: string[] }[] = [
  { topology: { mode: "raft", voters: ["a", "b", "c"] }, nodes: ["c", "b", "a"] },
  { topology: PAIR, nodes: ["b", "a"] },
  { topology: { mode: "multi_region", regions: { eu: ["a"], us: ["b"] } }, nodes: ["b", "a"] },
];
const PATIENT = { timeout: 30_000, interval: 100 };
/** The start of a frame that does not belong to a handshake. */
const PLAIN_FRAME = /\{"t":(?!(19|2[0-3]),)\d+,"/;

/** A deployment with a secret, whose processes reach each other through recording relays. */
async function deploy(topology: Topology, nodes: readonly string[]) {
  const ids = topology === PAIR ? ["w", ...nodes] : nodes;
  const bound = await loopbackAddresses(ids);
  const recorded: Buffer[] = [];
  const addresses = new Map<string, string>();
  for (const [id, address] of bound) {
    const relay = await RegionProxy.start(Number(address.split(":").at(-1)));
    onTestFinished(() => relay.close());
    relay.recorded = recorded;
    addresses.set(id, relay.address);
  }
  const cluster = new LocalCluster({
    topology,
    addresses,
    directory: mkdtempSync(path.join(tmpdir(), "encryption-upgrade-")),
    environment: (id) => ({
      NORNICDB_CLUSTER_SECRET: "a secret of the whole cluster",
      NORNICDB_CLUSTER_BIND_ADDR: bound.get(id) as string,
      ...(id !== "w" && {
        ...PLACEMENT,
        NORNICDB_CLUSTER_ADVERTISE_ADDR: addresses.get(id) as string,
      }),
    }),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  onTestFinished(() => cluster.destroy());
  const program = await buildReleased();
  for (const id of ids) cluster.programs.set(id, program);
  await Promise.all(ids.map((id) => cluster.launch(id)));
  const url = (id: string) => cluster.node(id).url;
  const settle = async () => {
    for (const id of nodes)
      await untilWritable(cluster, id, topology.mode === "multi_region" ? [id] : nodes);
    if (topology !== PAIR) return;
    const standby = (await cluster.findLeader(nodes)) === "a" ? "b" : "a";
    await until("the standby is in sync", async () => (await healthOf(url(standby))).in_sync);
  };
  await settle();
  return {
    cluster,
    url,
    settle,
    /** What the relays have forwarded since the last call. */
    traffic: () => Buffer.concat(recorded.splice(0)).toString("latin1"),
    put: (id: string, key: string) => httpRequest(`${url(id)}/nodes/${key}?timeout=30s`, "PUT", {}),
    level: async (id: string) => (await httpRequest(`${url(id)}/admin/upgrade`)).body.level,
    upgrade: (verb: string) => runNornicctl(["--endpoint", url("a"), "upgrade", verb]),
    async restart(id: string) {
      expect(await cluster.kill(id, "SIGTERM")).toBe(0);
      cluster.programs.set(id, NORNICD);
      await cluster.launch(id);
    },
  };
}

it.for(DEPLOYMENTS)(
  "TR-59 UP-1 $topology.mode: a rolling upgrade with a secret fails no write, and stays encrypted",
  { ...requires("history"), timeout: 120_000 },
  async ({ topology, nodes }) => {
    const { cluster, url, settle, traffic, put, level, upgrade, restart } = await deploy(
      topology,
      nodes,
    );
    let written = 0;
    /** Writes through one node until `step` has ended, and once more. No write is retried. */
    const writingTo = async (id: string, step: () => Promise<void>) => {
      let hasEnded = false;
      const write = async () => {
        for (let isLast = false; !isLast; await pace()) {
          isLast = hasEnded;
          const { status, text } = await put(id, `confidential-${written++}`);
          expect(status, text).toBe(201);
        }
      };
      const stepping = step().finally(() => {
        hasEnded = true;
      });
      await Promise.all([write(), stepping]);
    };
    const replicated = async () => {
      for (const id of nodes) await untilOk(`${url(id)}/nodes/confidential-${written - 1}`);
    };
    await writingTo("a", async () => {});
    await replicated();

    for (const id of nodes) {
      await writingTo(id === "a" ? "b" : "a", async () => {
        await restart(id);
        await settle();
      });
      await replicated();
    }
    if (cluster.find("w")) await writingTo("a", () => restart("w"));
    await until("every process is ready", async () => {
      const { members } = (await httpRequest(`${url("a")}/admin/upgrade`)).body;
      return members.every(({ state }: { state: string }) => state === "ready");
    });
    await writingTo("b", async () => {
      expect(await upgrade("finish")).toMatchObject({ code: 0 });
      for (const id of nodes) await expect.poll(() => level(id), PATIENT).toBe(LEVEL_NEWEST);
    });
    await replicated();
    const encrypted = traffic();
    expect(encrypted.length).toBeGreaterThan(1_000);
    expect(encrypted).not.toContain("confidential-");
    expect(encrypted).not.toMatch(PLAIN_FRAME);
    for (const id of nodes) {
      const statement = "MATCH (n) RETURN count(n)";
      const count = async () => (await httpRequest(`${url(id)}/query`, "POST", { statement })).body;
      expect((await count()).rows).toEqual([[written]]);
    }
  },
);
