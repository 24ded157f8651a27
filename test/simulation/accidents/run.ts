import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { DEFAULT_HA_LIMITS } from "../../../pkg/replication/ha-standby/core/options.ts";
import { LOG_LIMITS } from "../../../pkg/wal/limits.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { seededRandom, settle } from "../../support/index.ts";
import { arbiterScenario } from "./arbiter-scenario.ts";
import { backupScenario } from "./backup-scenario.ts";
import { clusterScenario } from "./cluster-scenario.ts";
import { type Configuration, chooseLayout } from "./layout.ts";
import { operationsScenario } from "./operations-scenario.ts";
import { override } from "./override.ts";
import { type Trace, World } from "./world.ts";

/** Runs a scenario to its end, and returns the world with the findings. */
export async function runScenario(
  world: World,
  scenario: (world: World) => Promise<void>,
): Promise<World> {
  await preloadModes(GRAPH_KIND);
  await import("../../../pkg/wiring/restore/complete-restore.ts");
  // The production values of these limits would dominate the CPU time.
  const restorers = [
    override(DEFAULT_HA_LIMITS, { skippedEntries: 20 }),
    override<{ scanBytes: number }>(LOG_LIMITS, { scanBytes: 8_192 }),
  ];
  try {
    await world.time.run(scenario(world), { ticksMax: 500_000 });
  } catch (error) {
    world.violate("error", `${(error as Error).stack}`);
  } finally {
    for (const restore of restorers) restore();
    for (const part of [...world.stores, ...world.etcdModels]) await part.dispose();
    await settle();
  }
  return world;
}

export function runSeed(configuration: Configuration, seed: number, trace?: Trace): Promise<World> {
  const random = seededRandom(`accidents-${configuration}-${seed}`);
  const layout = chooseLayout(configuration, random);
  trace?.(JSON.stringify(layout));
  const scenario = layout.mode === "standalone" ? backupScenario : clusterScenario;
  return runScenario(new World(layout, random, trace), scenario);
}

export const ARBITER_CONFIGURATIONS = ["pair-witness", "pair-etcd"] as const;

/** A run in which only the arbiter loses its disk. */
export function runArbiterSeed(
  configuration: Configuration,
  seed: number,
  trace?: Trace,
): Promise<World> {
  const random = seededRandom(`arbiter-${configuration}-${seed}`);
  const layout = chooseLayout(configuration, random);
  trace?.(JSON.stringify(layout));
  return runScenario(new World(layout, random, trace), arbiterScenario);
}

/** A run with intact disks, from which the printed hints must lead back to full service. */
export function runOperationsSeed(
  configuration: Configuration,
  seed: number,
  trace?: Trace,
  scenario = operationsScenario,
): Promise<World> {
  const random = seededRandom(`operations-${configuration}-${seed}`);
  const layout = chooseLayout(configuration, random);
  trace?.(JSON.stringify(layout));
  return runScenario(new World(layout, random, trace), scenario);
}
