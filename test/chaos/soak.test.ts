import { readdirSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { STORAGE_LIMITS } from "../../pkg/storage/limits.js";
import { type SeededRandom, seededRandom } from "../support/index.js";
import { verify } from "./support/final-check.js";
import { ChaosPair, type SyncMode } from "./support/ha-pair.js";
import { bytesUnder, ChaosCluster, type RaftNode } from "./support/raft-cluster.js";
import { SoakClients } from "./support/soak-clients.js";

const MINUTES = Number(process.env.CHAOS_MINUTES ?? 30);
/** Selects a pair with a witness, instead of Raft. */
const SYNC_MODE = process.env.CHAOS_SYNC_MODE as SyncMode | undefined;
const NODES = Number(process.env.CHAOS_NODES ?? 3);
const CLIENTS = Number(process.env.CHAOS_CLIENTS ?? 64);
const WARM_UP_WRITES = Number(
  process.env.CHAOS_WARM_UP_WRITES ?? STORAGE_LIMITS.rememberedRequestsMax,
);
const DURATION_MS = MINUTES * 60_000;
const SAMPLE_MS = 2_000;
const SAMPLES_PER_FAULT = 10;
const OUTAGE_MS = 3_000;
const GROWTH_MAX = 1.1;
const MIB = 1024 * 1024;

const RESOURCES = {
  "memory, MiB": (node: RaftNode) => node.rssBytes() / MIB,
  "file handles": (node: RaftNode) => readdirSync(`/proc/${node.server?.process.pid}/fd`).length,
  "disk, MiB": (node: RaftNode) => bytesUnder(node.dataDir) / MIB,
};

/** The parts of the disk use, which show what has grown. A scrub enlarges the -wal file for a while. */
const DISK_PARTS = {
  "store, MiB": (node: RaftNode) => fileMib(`${node.dataDir}/graph.db`),
  "-wal file, MiB": (node: RaftNode) => fileMib(`${node.dataDir}/graph.db-wal`),
  "log, MiB": (node: RaftNode) => node.logBytes() / MIB,
};

const fileMib = (file: string): number =>
  (statSync(file, { throwIfNoEntry: false })?.size ?? 0) / MIB;

/** The first Raft node is never restarted, so that a leak in it accumulates for the whole run. */
const staysUp = ({ index }: RaftNode): boolean => SYNC_MODE === undefined && index === 0;

async function injectFault(cluster: ChaosCluster, random: SeededRandom): Promise<void> {
  const node = random.chance(1, 2) ? await cluster.leader() : random.pick(cluster.nodes);
  const signal = staysUp(node)
    ? "SIGSTOP"
    : random.pick(["SIGKILL", "SIGTERM", "SIGSTOP"] as const);
  if (signal === "SIGSTOP") node.pause();
  else await node.kill(signal);
  await sleep(OUTAGE_MS);
  if (signal === "SIGSTOP") node.resume();
  else await node.start();
}

/** As in a deployment, each node stops when the previous one is ready. */
async function restartInTurn(cluster: ChaosCluster): Promise<void> {
  for (const node of cluster.nodes.filter((one) => !staysUp(one))) {
    await node.kill("SIGTERM");
    await node.start();
    await expect
      .poll(async () => (await fetch(`${node.server?.url}/readyz`)).status, { timeout: 60_000 })
      .toBe(200);
  }
  if (!(cluster instanceof ChaosPair)) return;
  await cluster.arbiter?.kill();
  await cluster.arbiter?.start();
}

/** The highest value of any node, in each third of the run. */
const peaks = Object.entries({ ...RESOURCES, ...DISK_PARTS }).map(([name, read]) => ({
  name,
  read,
  thirds: [0, 0, 0],
}));

/** Memory and disk grow until the idempotency cache and the change stream retain their maximum. */
async function fillRetention(clients: SoakClients): Promise<void> {
  while (clients.writes <= WARM_UP_WRITES && clients.problems.length === 0) {
    await sleep(SAMPLE_MS);
  }
}

/** @returns the number of faults */
async function soak(cluster: ChaosCluster, clients: SoakClients): Promise<number> {
  await fillRetention(clients);
  const random = seededRandom(1);
  const startMs = performance.now();
  let faults = 0;
  for (let sample = 1; clients.problems.length === 0; sample += 1) {
    await sleep(SAMPLE_MS);
    const third = Math.floor((3 * (performance.now() - startMs)) / DURATION_MS);
    if (third > 2) break;
    for (const { read, thirds } of peaks) {
      thirds[third] = Math.max(thirds[third] as number, ...cluster.nodes.map(read));
    }
    if (sample % SAMPLES_PER_FAULT !== 0) continue;
    await (faults % 3 === 2 ? restartInTurn(cluster) : injectFault(cluster, random));
    faults += 1;
    if (faults % 10 === 0) console.log(`${faults} faults, ${clients.writes} writes`);
  }
  return faults;
}

const timeout = DURATION_MS + 1_800_000;
const subject = SYNC_MODE ? `a ${SYNC_MODE} pair` : `${NODES} nodes`;

it(`${MINUTES} minutes of load and faults on ${subject} lose nothing`, {
  timeout,
}, async () => {
  await using cluster = SYNC_MODE
    ? await ChaosPair.open({ arbiter: "witness", syncMode: SYNC_MODE })
    : await ChaosCluster.start({ nodes: NODES });
  const clients = new SoakClients(cluster.nodes, CLIENTS);
  const faults = await soak(cluster, clients).finally(() => clients.stop());
  console.log(`${clients.writes} writes, ${clients.reads} reads, ${faults} faults`);
  expect(clients.problems).toEqual([]);
  await cluster.converged();
  for (const node of cluster.nodes) {
    const statement = "MATCH (c:C) RETURN elementId(c), c.n";
    const { body } = await node.post("/query?consistency=QUORUM", { statement });
    expect(new Map(body.rows), node.id).toEqual(clients.counters);
    expect((await verify(node)).body, node.id).toMatchObject({ equal: true });
  }
  expect(cluster.leaderships().doubled).toEqual([]);
});

it("resources in the last third stay within 10 % of their peaks in the middle third", () => {
  for (const { name, thirds } of peaks)
    console.log(`${name}: ${thirds.map(Math.round).join(", ")}`);
  for (const { name, thirds } of peaks.filter((one) => one.name in RESOURCES)) {
    expect(thirds[2], name).toBeGreaterThan(0);
    expect(thirds[2], name).toBeLessThanOrEqual(GROWTH_MAX * (thirds[1] as number));
  }
});
