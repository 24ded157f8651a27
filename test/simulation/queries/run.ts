import type { ModeName } from "../../../pkg/simulation/topology.ts";
import { Clients } from "./clients.ts";
import type { PlantedBug } from "./planted-bugs.ts";
import { QueriesSimulation } from "./simulation.ts";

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
  const simulation = new QueriesSimulation(mode, seed, bug);
  const { random, time, problems } = simulation;
  const all = simulation.clusters.map((cluster) => new Clients(simulation, cluster));
  const work = (clients: Clients) =>
    Array.from({ length: random.between(2, 8) }, (_, at) => clients.work(`p${at}`, 12));
  const scenario = async () => {
    await simulation.start();
    for (const clients of all) await clients.prepare();
    const faults = Promise.all(
      simulation.clusters.map((cluster) => simulation.injectFaults(cluster)),
    );
    try {
      await Promise.all(all.flatMap(work));
    } finally {
      simulation.stopFaults();
      await faults;
    }
    for (const clients of all) problems.push(...(await clients.check()));
    await simulation.awaitConvergence(all);
  };
  try {
    await time.run(scenario(), { ticksMax: EVENTS_MAX });
  } catch (error) {
    problems.push(String(error));
  } finally {
    await simulation.close();
  }
  return { problems, trace: time.trace.digest(), counts: simulation.counts };
}
