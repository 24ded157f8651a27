import { describe, expect, test } from "vitest";
import type { NodeId } from "../../pkg/base/index.js";
import { ROTS } from "./rot.js";
import { type Mistake, RotWorld, SCRUBBED_MS, type Wound } from "./rot-world.js";

const SEEDS = Number(process.env.SIM_COUNT ?? 1);
const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);
/** Seeds that once found a bug. */
const KEPT_SEEDS = [3, 45, 74, 425, 427];
const ALL_SEEDS = new Set([
  ...Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at),
  ...KEPT_SEEDS,
]);

/** Only guards against hangs. A seed takes 1 to 2 s, and much longer on a busy machine. */
const TIMEOUT_MS = 300_000 + ALL_SEEDS.size * 30_000;

/** Prints progress in long runs. */
function tell(line: string): void {
  if (process.env.SIM_COUNT !== undefined) process.stdout.write(`${line}\n`);
}

/** @returns descriptions of the violations, if any */
async function run(seed: number, mistake?: Mistake): Promise<readonly string[]> {
  const world = await RotWorld.make({ seed, mistake });
  const { random } = world;
  const done: string[] = [];
  try {
    world.load(12_000);
    await world.advance(1_000);
    const victim = `n${random.between(1, 3)}` as NodeId;
    await world.remember(victim);
    await world.advance(random.between(500, 2_000));
    for (let times = random.between(1, 3); times > 0; times -= 1) {
      done.push(await world.hurt(victim, random.pick(ROTS)));
      if (random.chance(1, 2)) world.elect();
      await world.advance(random.between(100, 3_000));
      // Wipe another node. It must not be reseeded from the corrupt one.
      const other = `n${random.between(1, 3)}` as NodeId;
      if (random.chance(1, 3) && other !== victim) {
        await world.advance(SCRUBBED_MS);
        if (world.isThirdWhole(victim, other)) done.push(await world.hurt(other, "empty"));
      }
    }
    await world.advance(25_000);
    const unhealed = await world.unhealed();
    const problems = [
      ...world.violations,
      ...(unhealed === undefined ? [] : [`not healed: ${unhealed}`]),
    ];
    return problems.length === 0
      ? []
      : [`seed ${seed}: ${done.join("; ")}`, ...problems.slice(0, 5), ...world.lines.slice(-20)];
  } finally {
    await world.close();
  }
}

describe("VF-14 VF-15 corruption does not spread", () => {
  test(
    "VF-14 VF-15 corruption on one of three nodes is not served or copied, and is repaired",
    async () => {
      const problems: string[] = [];
      for (const seed of ALL_SEEDS) {
        const found = await run(seed);
        problems.push(...found);
        tell([`seed ${seed}: ${found.length === 0 ? "clean" : "PROBLEMS"}`, ...found].join("\n  "));
      }
      expect(problems).toEqual([]);
    },
    TIMEOUT_MS,
  );

  test.each([
    ["rows unchecked", "rows"],
    ["no scrub", "look-ups"],
    ["damage untold", "history"],
  ] as const)("VF-15 detects an injected bug: %s", async (mistake, wound) => {
    expect(await wounded(wound)).toEqual([]);
    expect(await wounded(wound, mistake)).not.toEqual([]);
  });
});

async function wounded(wound: Wound, mistake?: Mistake): Promise<readonly string[]> {
  const world = await RotWorld.make({ seed: 1, mistake });
  try {
    world.load(4_000);
    await world.advance(1_000);
    await world.hurt("n3" as NodeId, wound);
    await world.advance(14_000);
    const unhealed = await world.unhealed();
    return unhealed === undefined ? world.violations : [...world.violations, unhealed];
  } finally {
    await world.close();
  }
}
