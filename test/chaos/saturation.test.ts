import { spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, it, vi } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../cmd/testing/launcher/index.ts";
import { HttpLoad } from "../bench/support/http-load.ts";
import { RegionProxy } from "../harness/faults/region-proxy.ts";
import { NORNICD } from "../harness/nornicd.ts";

const DURATION_MS = 60_000 * Number(process.env.CHAOS_MINUTES ?? 10);
const IDS = ["n1", "n2", "n3"];
const CLIENTS = 128;
/** The clients share a thread with the proxies, and many small requests would delay the links. */
const OPERATIONS = 16;
const TOPOLOGIES: Topology[] = [
  { mode: "raft", voters: IDS },
  { mode: "ha_standby", members: ["n1", "n2"], witness: "n3" },
];

const cleanups: (() => unknown)[] = [];
beforeAll(() => {
  const busy = spawn(process.execPath, [
    "-e",
    "for (const p = process.ppid; p === process.ppid; );",
  ]);
  cleanups.push(() => busy.kill("SIGKILL"));
});
afterAll(() => Promise.all(cleanups.map((cleanup) => cleanup())));

/** Starts nodes with default timings and a round trip of 100 ms between any two. */
async function startDistant(topology: Topology): Promise<LocalCluster> {
  const bound = await loopbackAddresses(IDS);
  const addresses = new Map<string, string>();
  for (const [id, address] of bound) {
    const proxy = await RegionProxy.start(Number(address.split(":")[1]));
    proxy.delayMs = 50;
    addresses.set(id, proxy.address);
    cleanups.push(() => proxy.close());
  }
  const cluster = new LocalCluster({
    topology,
    addresses,
    directory: mkdtempSync(join(tmpdir(), "nornic-saturation-")),
    environment: (id) => ({
      NORNICDB_CLUSTER_BIND_ADDR: bound.get(id) as string,
      NORNICDB_CLUSTER_ADVERTISE_ADDR: addresses.get(id) as string,
    }),
    process: { program: NORNICD },
  });
  cleanups.push(() => cluster.destroy());
  await Promise.all(IDS.map((id) => cluster.launch(id)));
  return cluster;
}

/** Returns the number of acknowledged writes and of failed ones. */
async function saturate(url: string): Promise<{ acknowledged: number; failed: number }> {
  const counts = { acknowledged: 0, failed: 0 };
  const endMs = performance.now() + DURATION_MS;
  let next = 0;
  const client = async () => {
    const load = await HttpLoad.open(url);
    while (performance.now() < endMs) {
      const commands = Array.from({ length: OPERATIONS }, () => ({
        op: "put_node",
        id: `k${++next % 100_000}`,
        properties: { next, value: "v".repeat(64) },
      }));
      await load.send("POST", "/commands", JSON.stringify({ commands })).then(
        () => (counts.acknowledged += 1),
        () => (counts.failed += 1),
      );
    }
    load.close();
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return counts;
}

it.concurrent.for(TOPOLOGIES)(
  "$mode keeps its leader at saturation, beside a busy core and with 100 ms of round trip",
  async (topology, { expect }) => {
    const cluster = await startDistant(topology);
    const members = topology.mode === "ha_standby" ? topology.members : IDS;
    for (const id of members) await vi.waitUntil(() => cluster.isOk(id, "/readyz"), 60_000);
    const leader = await vi.waitUntil(() => cluster.findLeader(members), 60_000);
    const promotions = () =>
      members.flatMap((id) => cluster.log(id).match(/^.*became_(leader|primary).*$/gm) ?? []);
    const before = promotions();
    expect(before).not.toEqual([]);
    const counts = await saturate(cluster.node(leader).url);
    process.stdout.write(`${topology.mode}: ${JSON.stringify(counts)}\n`);
    expect(promotions()).toEqual(before);
    expect(counts.acknowledged).toBeGreaterThan(CLIENTS);
  },
);
