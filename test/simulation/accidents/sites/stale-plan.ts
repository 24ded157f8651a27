import { without } from "../ledger.ts";
import { type Machine, STOPS } from "../machine.ts";
import { doctor, failOver, readmit } from "./operator.ts";
import { namesOf, orderOf, type Sites, siteOf } from "./sites.ts";

/** What happens between the plan of a failover and the start of the recovered node. */
const EVENTS = [
  "the lost site returns",
  "the lost site returns, and is lost again",
  "the lost site returns to the other survivors",
  "a survivor changes sides",
  "the lost site has never left the other survivors",
  "the other survivors are stopped",
] as const;
export type StaleEvent = (typeof EVENTS)[number];

interface Failover {
  readonly old: readonly Machine[];
  readonly lost: readonly string[];
  /** The node on which `doctor --lost` runs. */
  readonly planner: Machine;
  /** The survivors that keep running. */
  readonly others: readonly Machine[];
}

/** HI-16: a failover is planned, and the cluster changes before the recovered node starts. */
export async function stalePlanScenario(sites: Sites, chosen?: StaleEvent): Promise<void> {
  const { world, machines } = sites;
  const { random } = world;
  const old = sites.in("eu");
  const planner = random.pick(sites.except(old));
  const others = sites.except([...old, planner]);
  const lost = sites.arrangement === "primary region" ? ["eu"] : namesOf(old);
  const failover = { old, lost, planner, others };
  const event = chosen ?? (others.length === 0 ? EVENTS[0] : random.pick(EVENTS));
  world.tags.add(`before the start, ${event}`);
  await sites.deploy();
  await write(sites, machines);

  const isPartial = event === "the lost site has never left the other survivors";
  const elsewhere = others.filter(({ name }) => siteOf(name) !== siteOf(planner.name));
  const linked = isPartial ? (elsewhere.length > 0 ? elsewhere : others) : [];
  sites.setCut(true, old, sites.except([...old, ...linked]));
  const plan = await doctor(sites, planner, { lost }).catch((error: Error) => error);
  if (isPartial && !/ still follows eu\d/.test(String(plan)))
    world.violate("wrong hint", "doctor recovers beside a leader that a survivor follows");
  if (plan instanceof Error && !isPartial) throw plan;

  if (isPartial) {
    await write(sites, linked);
    await sites.start([planner]);
  } else if (event === "the other survivors are stopped")
    await startBeforeSurvivors(sites, failover);
  else await startAfterWrites(sites, failover, event);
  for (const machine of machines) sites.setCut(false, [machine]);
  await sites.start(machines);
  await world.waitOut(20_000, async () => {
    await readmit(sites, machines);
    return sites.findProblem(machines);
  });
  await sites.untilServing(machines);
  await write(sites, machines);
  for (const machine of machines) {
    const [destroyed] = without(sites.journal.acknowledged, new Set(orderOf(machine)));
    if (destroyed !== undefined) world.violate("destroyed", `${machine.name} lacks ${destroyed}`);
  }
}

/** Writes through each node, and waits until all of them have applied the writes. */
async function write(sites: Sites, machines: readonly Machine[]): Promise<void> {
  const { world, journal } = sites;
  for (const machine of machines) {
    const id = world.ledger.nextId();
    const problem = await world.waitOut(20_000, async () =>
      (await machine.process?.replicator.health())?.leaderId ? undefined : "no leader",
    );
    await sites.call(machine, id);
    if (!journal.acknowledged.includes(id))
      throw new Error(
        `${machine.name} does not write: ${problem ?? journal.failures.at(-1)?.error}`,
      );
  }
  await Promise.all(machines.map(({ process }) => process?.replicator.read("QUORUM")));
}

/** Nothing has made the plan stale, so the start must wait for the survivors and then succeed. */
async function startBeforeSurvivors(sites: Sites, { planner, others }: Failover): Promise<void> {
  const { world } = sites;
  for (const machine of others) await machine.stop(world.random.pick(STOPS));
  const started = sites.start([planner]);
  await world.sleep(world.random.between(0, 10_000));
  await Promise.all([started, sites.start(others)]);
  await sites.untilServing([planner, ...others]);
}

async function startAfterWrites(
  sites: Sites,
  { old, lost, planner, others }: Failover,
  event: StaleEvent,
): Promise<void> {
  const { world } = sites;
  const reached = event === "a survivor changes sides" ? [world.random.pick(others)] : others;
  if (event === "a survivor changes sides") sites.setCut(true, reached, [planner]);
  sites.setCut(false, old, reached);
  if (event === "the lost site returns") sites.setCut(false, old, [planner]);
  await write(sites, [...old, ...reached]);
  if (event === "the lost site returns, and is lost again") sites.setCut(true, old);
  await sites.start([planner]);
  if (planner.failure === undefined)
    return world.violate("not fenced", "the stale recovery has started");
  if (!planner.failure.includes("nornicctl doctor")) world.violate("wrong hint", planner.failure);
  if (event === "a survivor changes sides") sites.setCut(false, reached, [planner]);
  const plan = await doctor(sites, planner, {});
  if (!plan?.loses?.startsWith("nothing")) world.violate("wrong hint", `loses ${plan?.loses}`);
  await sites.start([planner]);
  if (event !== "the lost site returns, and is lost again") return;
  await failOver(sites, others, lost, 1);
  await sites.untilServing([planner, ...others]);
}
