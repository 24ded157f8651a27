import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import {
  type LabRegion,
  LabRegions,
  type ListedConflict,
  listedConflicts,
  type ShownNode,
  shownNodes,
} from "./support/lab-regions.ts";
import { RegionWriters } from "./support/region-writers.ts";

const CUT_MS = Number(process.env.CHAOS_CUT_MS ?? 60_000);
/** Warm-up with a healthy link before the partition, because newly started processes are slower. */
const WARM_UP_MS = Number(process.env.CHAOS_WHOLE_MS ?? 30_000);
const BACKLOG = Number(process.env.CHAOS_ENTRIES ?? 50_000);
const WRITERS = Number(process.env.CHAOS_CLIENTS ?? 32);
/**
 * Writes per second in each of the two regions, so that the backlog reaches `BACKLOG` when the
 * partition ends.
 */
const WRITES_PER_SECOND = BACKLOG / 2 / (CUT_MS / 1_000);
const DOWN_MS = 3_000;

const hash = (value: unknown) => createHash("sha256").update(JSON.stringify(value)).digest("hex");

describe("two regions under a network partition", requires("namespaces", "ip"), () => {
  it(`a ${CUT_MS / 1000} s partition with conflicting writes and leader kills on both sides: after a backlog of ${BACKLOG} entries the regions converge, and no acknowledged write is lost`, async () => {
    await using both = await LabRegions.open();
    const earlier = writersOf(both, false);
    await sleep(WARM_UP_MS);
    await Promise.all(earlier.map((one) => one.stop()));
    await both.even();
    both.cut();
    const startMs = performance.now();
    const writers = writersOf(both, true);
    await Promise.all(
      both.regions.map((region, at) => loseLeader(region, (at + 1) * (CUT_MS / 3))),
    );
    await sleep(Math.max(0, CUT_MS - (performance.now() - startMs)));
    while ((await both.backlog()) < BACKLOG) await sleep(100);
    await Promise.all(writers.map((one) => one.stop()));
    const cutMs = performance.now() - startMs;
    for (const region of both.regions) await region.converged();
    const backlog = await both.backlog();
    both.heal();
    const evenMs = await both.even();
    const acks = writers.map((one, at) => `${both.regions[at]?.name} ${one.acks}`).join(", ");
    console.log(
      `cut for ${(cutMs / 1000).toFixed(0)} s: writes ${acks}, ` +
        `${writers[0]?.retries} and ${writers[1]?.retries} repeated; ` +
        `${backlog} entries behind, even ${evenMs.toFixed(0)} ms after healing`,
    );
    expect(backlog).toBeGreaterThanOrEqual(BACKLOG);
    await expectEqual(both, [...earlier, ...writers]);
  });
});

function writersOf({ regions }: LabRegions, shares: boolean): readonly RegionWriters[] {
  const phase = shares ? "both" : "own";
  const options = { phase, writers: WRITERS, writesPerSecond: WRITES_PER_SECOND, shares };
  return regions.map((region) => new RegionWriters(region, options));
}

/** Kills the region's leader with SIGKILL after `afterMs`, and restarts it shortly afterwards. */
async function loseLeader(region: LabRegion, afterMs: number): Promise<void> {
  await sleep(afterMs);
  const leader = await region.leader();
  await leader.kill();
  await sleep(DOWN_MS);
  await leader.start();
}

async function expectEqual(both: LabRegions, writers: readonly RegionWriters[]): Promise<void> {
  const all = await Promise.all(
    both.nodes().map(async (node) => {
      const [nodes, conflicts] = [await shownNodes(node), await listedConflicts(node)];
      return { id: node.id, nodes, conflicts, content: hash(nodes), listed: hash(conflicts) };
    }),
  );
  const [first] = all;
  for (const { id, content, listed } of all) {
    expect({ id, content, listed }).toEqual({ id, content: first?.content, listed: first?.listed });
  }
  const { nodes, conflicts } = first as (typeof all)[number];
  console.log(
    `${nodes.length} nodes, ${conflicts.length} conflicts, the same on ${all.length} servers`,
  );
  expect(missing(writers, nodes, conflicts)).toEqual([]);
  for (const region of both.regions) {
    const { status, body } = await (await region.leader()).post("/admin/verify", {});
    expect([status, body.equal], JSON.stringify(body)).toEqual([200, true]);
  }
}

/** The acknowledged writes that are neither visible nor listed as the loser of a conflict. */
function missing(
  writers: readonly RegionWriters[],
  nodes: readonly ShownNode[],
  conflicts: readonly ListedConflict[],
): readonly string[] {
  const values = new Map(nodes.map(({ id, properties }) => [id, properties.value]));
  const sides = new Map<string, unknown[]>();
  for (const { key, winner, losers } of conflicts) {
    const known = sides.get(key) ?? [];
    sides.set(key, [...known, ...[winner, ...losers].map(({ value }) => value)]);
  }
  return writers.flatMap(({ added, shared }) => [
    ...added.filter((id) => values.get(id) !== id),
    ...[...shared]
      .filter(([id, value]) => values.get(id) !== value && !sides.get(`n:${id}`)?.includes(value))
      .map(([id, value]) => `${id} ${value}`),
  ]);
}
