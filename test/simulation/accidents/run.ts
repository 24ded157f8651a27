import { DEFAULT_HA_LIMITS } from "../../../pkg/replication/ha-standby/core/options.js";
import { preloadModes } from "../../../pkg/wiring/create-replicator.js";
import { seededRandom, settle } from "../../support/index.js";
import { backupScenario } from "./backup-scenario.js";
import { clusterScenario } from "./cluster-scenario.js";
import { type Configuration, chooseLayout } from "./layout.js";
import { type Trace, World } from "./world.js";

/** A pair skips 10,000 indexes after a lossy failover, which would dominate the CPU time. */
const SKIPPED_ENTRIES = 20;

/** Runs a scenario to its end, and returns the world with the findings. */
export async function runScenario(
  world: World,
  scenario: (world: World) => Promise<void>,
): Promise<World> {
  await preloadModes();
  const { skippedEntries } = DEFAULT_HA_LIMITS;
  Object.assign(DEFAULT_HA_LIMITS, { skippedEntries: SKIPPED_ENTRIES });
  try {
    await world.time.run(scenario(world), { ticksMax: 500_000 });
  } catch (error) {
    world.violate("error", `${(error as Error).stack}`);
  } finally {
    Object.assign(DEFAULT_HA_LIMITS, { skippedEntries });
    for (const store of world.stores) await store.dispose();
    await settle();
  }
  return world;
}

export function runSeed(configuration: Configuration, seed: number, trace?: Trace): Promise<World> {
  const random = seededRandom(`accidents-${configuration}-${seed}`);
  const layout = chooseLayout(configuration, random);
  trace?.(JSON.stringify(layout));
  const scenario = configuration === "standalone" ? backupScenario : clusterScenario;
  return runScenario(new World(layout, random, trace), scenario);
}
