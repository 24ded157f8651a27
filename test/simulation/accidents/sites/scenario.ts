import { increment } from "../../../support/counter-machine.ts";
import { type SeededRandom, seededRandom } from "../../../support/index.ts";
import type { Configuration, Layout } from "../layout.ts";
import { union, without } from "../ledger.ts";
import { EMPTY_IMAGE, type Machine, STOPS } from "../machine.ts";
import { runScenario } from "../run.ts";
import { type Trace, World } from "../world.ts";
import { describeCall } from "./journal.ts";
import { failOver, readmit } from "./operator.ts";
import { type Arrangement, countersOf, namesOf, orderOf, Sites, siteOf } from "./sites.ts";
import { type StaleEvent, stalePlanScenario } from "./stale-plan.ts";

export const SITE_CONFIGURATIONS: readonly Configuration[] = ["raft", "regions"];

/** The number of nodes in eu, us and ap. */
const SIZES: Readonly<Record<Arrangement, readonly (readonly number[])[]>> = {
  "primary region": [
    [3, 1],
    [3, 3],
    [3, 3, 1],
    [1, 3],
    [1, 1, 1],
    [1, 2],
  ],
  learners: [
    [1, 2],
    [3, 1],
    [3, 2],
  ],
  voters: [
    [2, 1],
    [3, 2],
  ],
};
const FATES = ["running", "running", "restarted", "restarted", "empty", "recovered"] as const;
/** The time after contact from which the old history must acknowledge nothing. */
const FENCE_MS = 2_000;
/** A failover may lose only the writes of this period before the site was lost, and later ones. */
const LOSS_MS_MAX = 1_000;

interface Loss {
  readonly atMs: number;
  readonly old: readonly Machine[];
  readonly survivors: readonly Machine[];
  /** What happens to the lost site. `recovered`: another operator declares the survivors lost. */
  readonly fate: (typeof FATES)[number];
}

/** Switchovers, the loss of the site that votes, a failover, and the site's return. */
export function runSitesSeed(
  configuration: Configuration,
  seed: number,
  trace?: Trace,
): Promise<World> {
  const random = seededRandom(`sites-${configuration}-${seed}`);
  const arrangement =
    configuration === "regions" ? "primary region" : random.pick(["learners", "voters"] as const);
  // The cost of a run grows with the square of its nodes, so three runs in four are small.
  const nodesMax = random.chance(1, 4) ? 7 : 4;
  const sizes = random.pick(
    SIZES[arrangement].filter((one) => one.reduce((a, b) => a + b) <= nodesMax),
  );
  const run = seed % 6 === 5 ? stalePlanScenario : scenario;
  return runOn(arrangement, sizes, random, run, trace);
}

/** One event between the plan of a regional failover and the start of the recovered node. */
export function runStalePlan(sizes: readonly number[], event: StaleEvent): Promise<World> {
  const run = (sites: Sites) => stalePlanScenario(sites, event);
  return runOn("primary region", sizes, seededRandom(event), run);
}

function runOn(
  arrangement: Arrangement,
  sizes: readonly number[],
  random: SeededRandom,
  run: (sites: Sites) => Promise<void>,
  trace?: Trace,
): Promise<World> {
  const names = ["eu", "us", "ap"].flatMap((site, at) =>
    Array.from({ length: sizes[at] ?? 0 }, (_, n) => `${site}${n + 1}`),
  );
  const layout: Layout = {
    mode: "raft",
    hasOwnState: true,
    groups: [names],
    compacts: random.chance(1, 4),
  };
  const world = new World(layout, random, trace);
  world.tags.add(`${arrangement}: ${sizes.join(" + ")}`);
  trace?.(`${arrangement} ${JSON.stringify(layout)}`);
  return runScenario(world, () => run(new Sites(world, arrangement)));
}

async function scenario(sites: Sites): Promise<void> {
  const { world, machines } = sites;
  const hasRegions = sites.arrangement === "primary region";
  await sites.deploy();
  await sites.call(world.random.pick(machines), world.ledger.nextId());
  sites.loaded = machines;
  while (hasRegions && world.random.chance(1, 3)) {
    await beginSwitchover(sites);
    await injectFault(sites, machines);
    await sites.untilServing(machines);
  }
  const loss = await loseSite(sites);
  const { old, survivors } = loss;
  const early = sites.journal.successes.filter(({ endMs }) => endMs < loss.atMs - LOSS_MS_MAX);
  const replicated = [...survivors.flatMap(orderOf), ...early.flatMap(({ write }) => write ?? [])];
  await failOver(sites, survivors, hasRegions ? [siteOf(old[0].name)] : namesOf(old), 1);
  if (world.random.chance(1, 3)) {
    await world.sleep(world.random.between(0, 2_000));
    await injectFault(sites, survivors);
  }
  await sites.untilServing(survivors);
  sites.loaded = machines;
  if (sites.recoveries.length === 0) world.tags.add("the switchover made a failover needless");
  else if (loss.fate === "recovered") await returnRecovered(sites, loss);
  else await returnSuperseded(sites, loss);
  await converge(sites, loss);
  await checkWrites(sites, loss, replicated);
}

/** Returns at a random step of the switchover. */
async function beginSwitchover({ world, machines }: Sites): Promise<void> {
  const primary = siteOf(machines.find(({ isLeader }) => isLeader)?.name ?? "");
  const target = world.random.pick(machines.filter(({ name }) => siteOf(name) !== primary));
  target.trace("SWITCHOVER");
  target.process?.replicator
    .order("promote region", { region: siteOf(target.name) })
    .catch(() => {});
  await world.sleep(world.random.between(50, 800));
}

/** Crashes or partitions one node or one site among `machines`, for a while. */
async function injectFault(sites: Sites, machines: readonly Machine[]): Promise<void> {
  const { random } = sites.world;
  const one = random.pick(machines);
  const victims = random.chance(1, 2) ? [one] : sites.in(siteOf(one.name));
  const others = machines.filter((machine) => !victims.includes(machine));
  if (random.chance(1, 2)) sites.setCut(true, victims, others);
  else await Promise.all(victims.map((machine) => machine.stop(random.pick(STOPS))));
  await sites.world.sleep(random.between(50, 1_500));
  sites.setCut(false, victims, others);
  // The first start after a recovery waits for the other survivors.
  await Promise.all(victims.map((machine) => sites.start([machine])));
}

async function loseSite(sites: Sites): Promise<Loss> {
  const { world, machines, arrangement } = sites;
  const { random } = world;
  const hasRegions = arrangement === "primary region";
  const old = sites.in(
    hasRegions ? siteOf(machines.find(({ isLeader }) => isLeader)?.name ?? "") : "eu",
  );
  const survivors = sites.except(old);
  // In mode `raft` an emptied voter knows no learners, and may bootstrap another database.
  const fate = random.pick(
    FATES.filter(
      (one) =>
        (one !== "empty" || arrangement !== "learners") && (one !== "recovered" || old.length > 1),
    ),
  );
  const isIdle = random.chance(1, 4);
  world.tags.add(`the site returns ${fate}, ${isIdle ? "idle" : "under load"}`);
  if (isIdle) sites.loaded = [];
  if (hasRegions && random.chance(1, 3)) await beginSwitchover(sites);
  else await world.sleep(300);
  // The links fail one after another, so that the survivors' logs differ.
  for (const survivor of survivors) {
    sites.setCut(true, [survivor], old);
    if (!isIdle) sites.probe([random.pick(old)]);
    await world.sleep(random.between(0, 150));
  }
  if (isIdle) sites.loaded = survivors;
  if (fate !== "running")
    for (const machine of old) await machine.stop(random.pick(["kill", "power failure"] as const));
  if (fate === "empty") for (const machine of old) await machine.mount(EMPTY_IMAGE);
  return { atMs: sites.nowMs, old, survivors, fate };
}

/** Heals the links between two groups, and waits until a node of the first has been answered. */
async function connect(
  sites: Sites,
  side: readonly Machine[],
  others: readonly Machine[],
): Promise<void> {
  const { network, world } = sites;
  const pairs = namesOf(side).flatMap((a) => namesOf(others).map((b) => [a, b] as const));
  const received = (): string => pairs.map(([a, b]) => network.sentBytes(b, a)).join();
  for (const [a, b] of pairs) network.reset(a, b);
  const before = received();
  sites.setCut(false, side, others);
  await world.waitOut(5_000, async () => (received() === before ? "no contact" : undefined));
}

/** Calls every node, and requires that no call has succeeded in these eras since `sinceMs`. */
async function expectFenced(sites: Sites, sinceMs: number, eras: readonly number[]): Promise<void> {
  sites.probe(sites.machines);
  await sites.world.sleep(400);
  const call = sites.journal.successes.find(
    ({ era, endMs }) => eras.includes(era) && endMs >= sinceMs,
  );
  if (call !== undefined) sites.world.violate("not fenced", describeCall(call));
}

async function returnSuperseded(sites: Sites, { old, survivors, fate }: Loss): Promise<void> {
  const { world, journal } = sites;
  const { random } = world;
  const returnMs = sites.nowMs;
  // A node that starts with its links up learns of the recovery before it can be elected.
  const startsConnected = fate !== "running" && random.chance(1, 2);
  if (random.chance(1, 2) && fate !== "empty") sites.loaded = survivors;
  if (startsConnected) sites.setCut(false, old);
  await sites.start(old);
  if (!startsConnected) {
    if (fate !== "running") await world.sleep(random.between(0, 3_500));
    if (random.chance(1, 2) || sites.arrangement !== "primary region")
      await connect(sites, old, survivors);
    else await connect(sites, [random.pick(old)], [random.pick(survivors)]);
  }
  const fencedMs = startsConnected || fate === "empty" ? returnMs : sites.nowMs + FENCE_MS;
  await world.sleep(FENCE_MS);
  await expectFenced(sites, fencedMs, [0]);
  const failed = journal.failures.find(
    ({ node, startMs }) => startMs >= returnMs && namesOf(survivors).includes(node),
  );
  if (failed !== undefined)
    world.violate("not recovered", `${describeCall(failed)}: ${failed.error}`);
  if (random.chance(2, 3)) return;
  world.tags.add("the old site restarts in isolation");
  sites.setCut(true, old);
  for (const machine of old) await machine.stop(random.pick(STOPS));
  await sites.start(old);
  await world.sleep(1_300);
  await expectFenced(sites, fencedMs, [0]);
}

/** Only the two leaders are in contact, so the followers keep forwarding their calls. */
async function returnRecovered(sites: Sites, { old, survivors }: Loss): Promise<void> {
  const { world } = sites;
  const otherSide = [world.random.pick(old)];
  // A start completes any snapshot install that the crash has interrupted.
  await sites.start(otherSide);
  await failOver(sites, otherSide, namesOf(sites.except(otherSide)), 2);
  await sites.untilServing(otherSide);
  const leaders = survivors.filter(({ isLeader }) => isLeader);
  await connect(sites, otherSide, leaders);
  await world.sleep(FENCE_MS);
  await expectFenced(sites, sites.nowMs, [0, 1, 2]);
  await readmit(sites, otherSide, { keep: leaders[0].name });
}

async function converge(sites: Sites, { old }: Loss): Promise<void> {
  const { world, machines } = sites;
  sites.loaded = [];
  sites.setCut(false, old);
  await sites.start(old);
  await world.waitOut(20_000, async () => {
    await readmit(sites, old);
    return sites.findProblem(machines);
  });
  await sites.untilServing(machines);
}

/** @param replicated - the writes that the failover must keep */
async function checkWrites(
  sites: Sites,
  { fate, survivors }: Loss,
  replicated: readonly string[],
): Promise<void> {
  const { world, machines, journal } = sites;
  const client = world.random.pick(survivors);
  const { acknowledged } = journal;
  await client.process?.replicator.read("QUORUM");
  const kept = new Set(orderOf(client));
  const missing = without(acknowledged, kept);
  const setAside = union(...machines.map((machine) => machine.setAside()));
  const [destroyed] = [
    ...without(replicated, kept),
    ...(fate === "empty" ? [] : without(missing, setAside)),
  ];
  if (destroyed !== undefined) world.violate("destroyed", destroyed);
  const salvaged = union(...machines.map((machine) => machine.setAside(/\.salvage$/)));
  const [unsalvaged] = fate === "empty" || world.layout.compacts ? [] : without(missing, salvaged);
  if (unsalvaged !== undefined) world.violate("unreported", `no salvage file has ${unsalvaged}`);
  world.tags.add(missing.length > 0 ? "the failover lost writes" : "no write was lost");
  if (fate !== "empty" && setAside.size === 0)
    world.tags.add("the old site followed without a rejoin");
  await Promise.all(
    journal.issued.map((requestId) =>
      client.process?.replicator.apply(increment(requestId), { requestId }),
    ),
  );
  await Promise.all(machines.map(({ process }) => process?.replicator.read("QUORUM")));
  const final = orderOf(client);
  journal.check(world, final, Math.min(1, sites.recoveries.length));
  for (const machine of machines) {
    const wrong = journal.issued.find((id) => countersOf(machine)[id] !== 1);
    if (wrong !== undefined || orderOf(machine).join() !== final.join())
      world.violate("mixture", `${machine.name} differs, or has not applied ${wrong} exactly once`);
  }
}
