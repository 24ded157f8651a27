import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { STORAGE_LIMITS } from "../../pkg/storage/limits.ts";
import { type SeededRandom, seededRandom } from "../support/index.ts";
import { verify } from "./support/final-check.ts";
import { ChaosPair, type SyncMode } from "./support/ha-pair.ts";
import { bytesUnder, ChaosCluster, type RaftNode } from "./support/raft-cluster.ts";
import {
  fileMib,
  MIB,
  MINUTES,
  OUTAGE_MS,
  SAMPLE_MS,
  Soak,
  STEADY,
  TIMEOUT_MS,
} from "./support/soak.ts";
import { SoakClients } from "./support/soak-clients.ts";

/** Selects a pair with a witness, instead of Raft. */
const SYNC_MODE = process.env.CHAOS_SYNC_MODE as SyncMode | undefined;
const NODES = Number(process.env.CHAOS_NODES ?? 3);
const CLIENTS = Number(process.env.CHAOS_CLIENTS ?? 64);
const WARM_UP_WRITES = Number(
  process.env.CHAOS_WARM_UP_WRITES ?? STORAGE_LIMITS.rememberedRequestsMax,
);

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

const soak = new Soak(RESOURCES, DISK_PARTS);

/** Memory and disk grow until the idempotency cache and the change stream retain their maximum. */
async function fillRetention(clients: SoakClients): Promise<void> {
  while (clients.writes <= WARM_UP_WRITES && clients.problems.length === 0) {
    await sleep(SAMPLE_MS);
  }
}

const subject = SYNC_MODE ? `a ${SYNC_MODE} pair` : `${NODES} nodes`;

it(`${MINUTES} minutes of load and faults on ${subject} lose nothing`, {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = SYNC_MODE
    ? await ChaosPair.open({ arbiter: "witness", syncMode: SYNC_MODE })
    : await ChaosCluster.start({ nodes: NODES });
  const clients = new SoakClients(cluster.nodes, CLIENTS);
  const random = seededRandom(1);
  await fillRetention(clients);
  const faults = await soak
    .run({
      nodes: cluster.nodes,
      clients,
      hasFailed: () => clients.problems.length > 0,
      disturb: (count) => (count % 3 === 2 ? restartInTurn(cluster) : injectFault(cluster, random)),
    })
    .finally(() => clients.stop());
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

it(STEADY, () => soak.expectSteady());
