/** Compares how fast two partitioned regions accept writes with how fast they then exchange them. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { LabRegions } from "../chaos/support/lab-regions.ts";
import { RegionWriters } from "../chaos/support/region-writers.ts";

const BACKLOG = Number(process.env.BENCH_ENTRIES ?? 50_000);
const SATURATION = { writers: 128, writesPerSecond: Number.POSITIVE_INFINITY, shares: true };

/** Builds a backlog during a partition, heals it, and returns both rates in writes per second. */
async function measure(
  both: LabRegions,
  phase: string,
): Promise<{ accepted: number; drained: number }> {
  both.cut();
  const startMs = performance.now();
  const writers = both.regions.map((region) => new RegionWriters(region, { ...SATURATION, phase }));
  const acks = (): number => writers.reduce((sum, one) => sum + one.acks, 0);
  while (acks() < BACKLOG) await sleep(100);
  const accepted = (1_000 * acks()) / (performance.now() - startMs);
  await Promise.all(writers.map((one) => one.stop()));
  for (const region of both.regions) await region.converged();
  const backlog = await both.backlog();
  both.heal();
  return { accepted, drained: (1_000 * backlog) / (await both.even()) };
}

export async function run(): Promise<void> {
  await using both = await LabRegions.open();
  await measure(both, "warm");
  const { accepted, drained } = await measure(both, "full");
  console.log(
    `drained ${drained.toFixed(0)} writes/s; accepts ${accepted.toFixed(0)} writes/s at saturation`,
  );
  assert(drained >= accepted, "a backlog must drain at least as fast as it can grow");
}
