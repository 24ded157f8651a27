/** Compares write latency with and without a remote region, whose link is slow and then cut. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "undici";
import { sendWrite } from "../chaos/support/http-calls.ts";
import { percentile } from "../chaos/support/leader-kills.ts";
import { RegionsCluster } from "../harness/regions-cluster.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 45);
const ROUND_MS = Number(process.env.BENCH_ROUND_MS ?? 5_000);
/** For each cluster. Seven servers share the machine, and must not saturate two cores. */
const PER_SECOND = 50;
const WARM_UP = { ms: 30_000, perSecond: 150 };
const LINK_MS = 2_500;
/** The maximum latency, as a ratio to that of a region without remote regions. */
const LATENCY_RATIO_MAX = 1.1;

type Pair<T> = { readonly alone: T; readonly linked: T };

/** Starts region `eu` of a deployment, and connects to its leader. */
async function start(nodes: Record<string, number>) {
  const folder = mkdtempSync(path.join(tmpdir(), "regions-latency-"));
  const cluster = await RegionsCluster.make(folder, { nodes });
  await Promise.all(cluster.members("eu").map((id) => cluster.start(id)));
  const leader = await cluster.leader("eu");
  const pool = new Pool(cluster.node(leader).url, { connections: 64, pipelining: 1 });
  const close = async (): Promise<void> => {
    await pool.destroy();
    await cluster.close();
    rmSync(folder, { recursive: true });
  };
  return { cluster, leader, pool, [Symbol.asyncDispose]: close };
}

/**
 * Sends each write to both clusters, so that a stall of the machine affects both alike.
 * @returns the latencies in milliseconds
 */
async function load(pools: Pair<Pool>, ms: number, perSecond: number): Promise<Pair<number[]>> {
  const latencies: Pair<number[]> = { alone: [], linked: [] };
  const failures: unknown[] = [];
  const body = { properties: { value: "v".repeat(256) } };
  const write = async (side: keyof Pair<Pool>, id: string) => {
    const beginMs = performance.now();
    const reply = await sendWrite(pools[side], { method: "PUT", id, requestId: id, body });
    if (reply.kind === "done") latencies[side].push(performance.now() - beginMs);
    else failures.push(reply);
  };
  const writes: Promise<void>[] = [];
  const order: (keyof Pair<Pool>)[] = ["alone", "linked"];
  const startMs = performance.now();
  for (let dueMs = 0; dueMs < ms; dueMs += 1_000 / perSecond) {
    await sleep(Math.max(0, startMs + dueMs - performance.now()));
    const id = randomUUID();
    writes.push(...order.reverse().map((side) => write(side, id)));
  }
  await Promise.all(writes);
  assert.deepEqual(failures, []);
  return latencies;
}

/** @returns the ratio of the p99 latencies in the median round */
async function measure(name: string, pools: Pair<Pool>): Promise<number> {
  const rounds: Pair<number[]>[] = [];
  while (rounds.length < ROUNDS) rounds.push(await load(pools, ROUND_MS, PER_SECOND));
  const median = (of: (round: Pair<number[]>) => number) => percentile(rounds.map(of), 50);
  const ms = (side: keyof Pair<Pool>, share: number) =>
    median((round) => percentile(round[side], share)).toFixed(1);
  const ratio = median(({ alone, linked }) => percentile(linked, 99) / percentile(alone, 99));
  console.log(
    `${name}: p50 ${ms("linked", 50)} ms, p99 ${ms("linked", 99)} ms; no other region: ` +
      `p50 ${ms("alone", 50)} ms, p99 ${ms("alone", 99)} ms; p99 ratio ${ratio.toFixed(2)}`,
  );
  return ratio;
}

export async function run(): Promise<void> {
  await using alone = await start({ eu: 3 });
  await using linked = await start({ eu: 3, us: 1 });
  const { cluster, leader } = linked;
  // A follower's redirect would bypass the proxies, so each region knows only the other's leader.
  const remote = { NORNICDB_CLUSTER_REMOTE_REGIONS: `eu:${cluster.proxyAddress(leader)}` };
  await cluster.start("us1", undefined, remote);
  for (const region of cluster.regions()) await cluster.streams(region);
  const pools = { alone: alone.pool, linked: linked.pool };
  const lagMs = async () =>
    (1_000 * (await cluster.regionOf(leader, "us")).lag_entries) / PER_SECOND;
  await load(pools, WARM_UP.ms, WARM_UP.perSecond);

  cluster.delay(LINK_MS);
  const delayed = await measure(`${LINK_MS} ms each way`, pools);
  assert((await lagMs()) > LINK_MS, "the link was not delayed");

  cluster.cut();
  const partitioned = await measure("partitioned", pools);
  assert((await lagMs()) >= ROUNDS * ROUND_MS, "the link was not cut");

  cluster.delay(0);
  cluster.heal();
  await cluster.converged();
  assert(
    Math.max(delayed, partitioned) <= LATENCY_RATIO_MAX,
    `a p99 ratio exceeds ${LATENCY_RATIO_MAX}`,
  );
}
