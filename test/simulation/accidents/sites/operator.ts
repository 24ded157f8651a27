import type { Plan } from "../../../../cmd/nornicctl/doctor/recovery/plan.ts";
import { isTermOfNewHistory } from "../../../../pkg/base/new-history.ts";
import { walDirectory } from "../../../../pkg/data-dir/layout.ts";
import { readLog } from "../../../../pkg/wal/index.ts";
import { DIRECTORIES } from "../layout.ts";
import { type Machine, STOPS } from "../machine.ts";
import { type Flags, planOf, runStep } from "./doctor.ts";
import type { Sites } from "./sites.ts";

const ATTEMPTS_MAX = 8;

/** Stops a node, and runs `nornicctl doctor --yes` on it. A power failure may interrupt the steps. */
export async function doctor(
  { world }: Sites,
  machine: Machine,
  flags: Flags,
  failsAfterMs?: number,
): Promise<Plan | undefined> {
  await machine.stop(world.random.pick(STOPS));
  machine.disk.syncDelayMs = 2;
  const system = machine.spawn();
  let plan = await planOf(machine, system, flags).catch((error: unknown) => {
    machine.crash("kill");
    throw error;
  });
  const run = async (): Promise<void> => {
    for (const step of plan?.steps ?? []) {
      world.tags.add(`step: ${step.args.filter((arg) => !/\d/.test(arg)).join(" ")}`);
      await runStep(machine, system, step).catch((error) => {
        if (!error.next?.startsWith("start the node")) throw error;
        world.tags.add("the copied entries made a recovery needless");
        plan = { problem: error.message, next: error.next };
      });
    }
  };
  await Promise.race([run(), ...(failsAfterMs === undefined ? [] : [world.sleep(failsAfterMs)])]);
  machine.crash("power failure");
  return plan;
}

/** Declares nodes or regions lost, and does what the plans say until one of `survivors` leads. */
export async function failOver(
  sites: Sites,
  survivors: readonly Machine[],
  lost: readonly string[],
  era: number,
): Promise<void> {
  const { world } = sites;
  const { random } = world;
  let machine = random.pick(survivors);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const failsAfterMs = attempt === 0 && random.chance(1, 3) ? random.between(0, 40) : undefined;
    const plan = await doctor(sites, machine, { lost }, failsAfterMs);
    const { term } = readLog({
      directory: walDirectory(DIRECTORIES),
      fileSystem: machine.disk,
    }).last;
    if (isTermOfNewHistory(term)) sites.recoveries.push({ term, era });
    else if (plan?.steps !== undefined) world.tags.add("a recovery was interrupted");
    if (failsAfterMs !== undefined) continue;
    await sites.start([machine]);
    if (plan?.steps !== undefined) return;
    const referred = survivors.find(({ name }) =>
      plan?.next?.includes(`stop ${name}, and run there`),
    );
    if (referred !== undefined) machine = referred;
    else if ((await world.waitOut(4_000, () => sites.findProblem(survivors))) === undefined) return;
  }
  throw new Error("the plans do not lead to a failover");
}

/** Runs the plan of each node whose status shows a conflict that keeps it from serving. */
export async function readmit(
  sites: Sites,
  machines: readonly Machine[],
  flags: Flags = {},
): Promise<void> {
  const stopped: Machine[] = [];
  for (const machine of machines) {
    const problems = (await machine.process?.replicator.health())?.problems ?? [];
    if (
      problems.some(({ code, severity }) => code === "history_conflict" && severity === "critical")
    )
      stopped.push(machine);
  }
  await Promise.all(stopped.map((machine) => doctor(sites, machine, flags)));
  await sites.start(stopped);
}
