import type { ModeName } from "../../../pkg/simulation/topology.js";
import { Clients } from "./clients.js";
import type { PlantedBug } from "./planted-bugs.js";
import { QueriesSimulation } from "./simulation.js";

const EVENTS_MAX = 2_000_000;

interface Report {
  readonly problems: readonly string[];
  readonly trace: string;
  /** Event counts, by name. */
  readonly counts: Readonly<Record<string, number>>;
}

/**
 * Runs clients under faults, then stops the faults and checks that acknowledged outcomes hold and
 * all nodes converge.
 */
export async function runSeed(mode: ModeName, seed: number, bug?: PlantedBug): Promise<Report> {
  const world = new QueriesSimulation(mode, seed, bug);
  const { random, time, problems } = world;
  const all = world.clusters.map((cluster) => new Clients(world, cluster));
  const work = (clients: Clients) =>
    Array.from({ length: random.between(2, 8) }, (_, at) => clients.work(`p${at}`, 12));
  const scenario = async () => {
    await world.start();
    for (const clients of all) await clients.prepare();
    await world.awaitFormatLevel();
    const faults = Promise.all(world.clusters.map((cluster) => world.injectFaults(cluster)));
    try {
      await Promise.all(all.flatMap(work));
    } finally {
      world.stopFaults();
      await faults;
    }
    for (const clients of all) problems.push(...(await clients.check()));
    await world.awaitConvergence(all);
  };
  try {
    await time.run(scenario(), { ticksMax: EVENTS_MAX });
  } catch (error) {
    problems.push(String(error));
  } finally {
    await world.close();
  }
  return { problems, trace: time.trace.digest(), counts: world.counts };
}
