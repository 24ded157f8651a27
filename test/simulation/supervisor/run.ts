import { awaitHealth, FAILOVER_MS, FAULTS } from "./faults.ts";
import { type Layout, World } from "./world.ts";

export type FaultName = keyof typeof FAULTS;
export const FAULT_NAMES = Object.keys(FAULTS) as FaultName[];

/** Runs a script on a new cluster, checks the table, and returns the findings. */
export async function play(layout: Layout, seed: number, script: (world: World) => Promise<void>) {
  const world = await World.start(layout, seed);
  try {
    await world.cluster.run(script(world).then(() => world.checkWrites()));
    return world.violations;
  } finally {
    world.cluster.destroy();
  }
}

/** One or two faults. In one run of four, some members have no command. */
export function runSeed(layout: Layout, seed: number, first: FaultName) {
  return play(layout, seed, async (world) => {
    const { random, machines, voters } = world;
    const certain = random.pick(voters);
    const isMixed = random.chance(1, 4);
    for (const machine of machines) {
      machine.ignoresSignals = random.chance(1, 5);
      if (!isMixed || machine === certain || random.chance(1, 2)) machine.supervise();
    }
    const faults = random.chance(1, 4) ? [first, random.pick(FAULT_NAMES)] : [first];
    let active = await world.expectService(FAILOVER_MS, "of the start");
    for (const fault of faults) {
      if (active === undefined) return;
      await world.hold(random.between(0, 150));
      world.trace?.(`FAULT ${fault} at ${active.machine.name}`);
      await FAULTS[fault](world, active);
      world.trace?.("HEALED");
      await awaitHealth(world);
      active = await world.expectService(2 * FAILOVER_MS, `after ${fault}`);
    }
    await world.hold(300);
  });
}
