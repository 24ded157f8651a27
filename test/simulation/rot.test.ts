import { describe, expect, test } from "vitest";
import type { NodeId } from "../../pkg/base/index.ts";
import { ROTS } from "./rot.ts";
import { BitRotCluster, type Corruption, type InjectedBug, SCRUBBED_MS } from "./rot-cluster.ts";

const SEEDS = Number(process.env.SIM_COUNT ?? 1);
const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);
/** Seeds that once found a bug. */
const REGRESSION_SEEDS = [3, 45, 74, 425, 427];
const ALL_SEEDS = new Set([
  ...Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at),
  ...REGRESSION_SEEDS,
]);

/** Prints progress in long runs. */
function printProgress(line: string): void {
  if (process.env.SIM_COUNT !== undefined) process.stdout.write(`${line}\n`);
}

/** @returns descriptions of the violations, if any */
async function run(seed: number, mistake?: InjectedBug): Promise<readonly string[]> {
  const cluster = await BitRotCluster.make({ seed, mistake });
  const { random } = cluster;
  const done: string[] = [];
  try {
    cluster.load(12_000);
    await cluster.advance(1_000);
    const victim = `n${random.between(1, 3)}` as NodeId;
    await cluster.saveEarlierFile(victim);
    await cluster.advance(random.between(500, 2_000));
    for (let times = random.between(1, 3); times > 0; times -= 1) {
      done.push(await cluster.corrupt(victim, random.pick(ROTS)));
      if (random.chance(1, 2)) cluster.elect();
      await cluster.advance(random.between(100, 3_000));
      // Wipe another node. It must not be reseeded from the corrupt one.
      const other = `n${random.between(1, 3)}` as NodeId;
      if (random.chance(1, 3) && other !== victim) {
        await cluster.advance(SCRUBBED_MS);
        if (cluster.isThirdIntact(victim, other)) done.push(await cluster.corrupt(other, "empty"));
      }
    }
    await cluster.advance(25_000);
    const unhealthy = await cluster.findUnhealthy();
    const problems = [
      ...cluster.violations,
      ...(unhealthy === undefined ? [] : [`not healed: ${unhealthy}`]),
    ];
    return problems.length === 0
      ? []
      : [`seed ${seed}: ${done.join("; ")}`, ...problems.slice(0, 5), ...cluster.lines.slice(-20)];
  } finally {
    await cluster.close();
  }
}

describe("VF-14 VF-15 corruption does not spread", () => {
  test("VF-14 VF-15 corruption on one of three nodes is not served or copied, and is repaired", async () => {
    const problems: string[] = [];
    for (const seed of ALL_SEEDS) {
      const found = await run(seed);
      problems.push(...found);
      printProgress(
        [`seed ${seed}: ${found.length === 0 ? "clean" : "PROBLEMS"}`, ...found].join("\n  "),
      );
    }
    expect(problems).toEqual([]);
  });

  test.each([
    ["rows unchecked", "rows"],
    ["no scrub", "indexes"],
    ["corruption unreported", "history"],
  ] as const)("VF-15 detects an injected bug: %s", async (mistake, corruption) => {
    expect(await runWithCorruption(corruption)).toEqual([]);
    expect(await runWithCorruption(corruption, mistake)).not.toEqual([]);
  });
});

async function runWithCorruption(
  corruption: Corruption,
  mistake?: InjectedBug,
): Promise<readonly string[]> {
  const cluster = await BitRotCluster.make({ seed: 1, mistake });
  try {
    cluster.load(4_000);
    await cluster.advance(1_000);
    await cluster.corrupt("n3" as NodeId, corruption);
    await cluster.advance(14_000);
    const unhealthy = await cluster.findUnhealthy();
    return unhealthy === undefined ? cluster.violations : [...cluster.violations, unhealthy];
  } finally {
    await cluster.close();
  }
}
