import type { ModeName } from "../../../pkg/simulation/topology.js";
import { Clients } from "./clients.js";
import type { Mistake } from "./mistakes.js";
import { QueriesWorld } from "./world.js";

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
export async function runSeed(mode: ModeName, seed: number, mistake?: Mistake): Promise<Report> {
  const world = new QueriesWorld(mode, seed, mistake);
  const { random, time, problems } = world;
  const all = world.clusters.map((cluster) => new Clients(world, cluster));
  const work = (clients: Clients) =>
    Array.from({ length: random.between(2, 8) }, (_, at) => clients.work(`p${at}`, 12));
  const story = async () => {
    await world.start();
    for (const clients of all) await clients.prepare();
    await world.raised();
    const trouble = Promise.all(world.clusters.map((cluster) => world.disturb(cluster)));
    try {
      await Promise.all(all.flatMap(work));
    } finally {
      world.calm();
      await trouble;
    }
    for (const clients of all) problems.push(...(await clients.check()));
    await world.agree(all);
  };
  try {
    await time.run(story(), { ticksMax: EVENTS_MAX });
  } catch (error) {
    problems.push(String(error));
  } finally {
    await world.close();
  }
  return { problems, trace: time.trace.digest(), counts: world.counts };
}
