import { type Accident, Checker } from "./checker.ts";
import { Deployment } from "./deployment.ts";
import { EMPTY_IMAGE, type Image, type Machine, STOPS } from "./machine.ts";
import { restoreSnapshot, type Snapshot, saveSnapshot } from "./snapshots.ts";
import { findDisorder, observe } from "./status.ts";
import type { World } from "./world.ts";

type Images = ReadonlyMap<string, Image>;

/** Long enough for an election or a failover. */
const ELECTION_MS = 2_500;

const ACCIDENTS: readonly Accident[] = [
  ...Array<Accident>(4).fill("empty disk"),
  ...Array<Accident>(5).fill("earlier image"),
  ...Array<Accident>(2).fill("diverged clone"),
  ...Array<Accident>(2).fill("foreign disk"),
  "restored snapshot",
  "seeded snapshot",
  "copy of a peer",
];

/** One generated run of a replicated mode. One in six has no accident, to detect false alarms. */
export async function clusterScenario(world: World): Promise<void> {
  const { random } = world;
  const deployment = await Deployment.create(world, "own");
  const checker = new Checker(deployment);
  await deployment.bootstrap();
  await checker.requireRecovery();
  if (random.chance(1, 6)) await crashAndPartition(deployment);
  else await haveAccidents(deployment, checker);
  await carryOn(deployment);
  if (random.chance(1, 4)) {
    await deployment.stop(random.pick(STOPS), someOf(deployment));
    await deployment.start();
    await carryOn(deployment);
  }
  await checker.finish();
  if (checker.hasRemedy && random.chance(1, 2)) await checker.requireRemedy();
}

/** Gives replication, verification and repair the opportunity to do damage. */
export async function carryOn(deployment: Deployment): Promise<void> {
  const { world } = deployment;
  await world.waitOut(ELECTION_MS, () => findDisorder(deployment));
  await deployment.write(world.random.between(1, 8));
  deployment.verify();
  await world.sleep(300);
  await world.waitOut(1_500, () => findDisorder(deployment));
}

/** A non-empty subset of the machines. Small ones are more likely. */
function someOf({ machines, world: { random } }: Deployment): readonly Machine[] {
  const count = random.chance(1, 3) ? 1 : random.between(1, machines.length);
  return random.shuffle(machines).slice(0, count);
}

async function crashAndPartition(deployment: Deployment): Promise<void> {
  const { world, machines } = deployment;
  const { random } = world;
  const rounds = random.below(4);
  world.tags.add(rounds === 0 ? "fault: none" : "fault: only crashes and partitions");
  for (let round = 0; round < rounds; round += 1) {
    if (random.chance(1, 2)) deployment.isolate(random.pick(machines));
    await deployment.write(random.between(1, 4));
    if (random.chance(2, 3)) await deployment.stop(random.pick(STOPS), someOf(deployment));
    await deployment.awaitLeaders(ELECTION_MS);
    await deployment.write(random.below(6));
    deployment.isolate(undefined);
    await startInAnyOrder(deployment);
    await world.sleep(random.pick([5, 50, 1_000]));
  }
}

function chooseAccidents(deployment: Deployment): ReadonlyMap<Machine, Accident> {
  const { random } = deployment.world;
  const common = random.chance(1, 2) ? random.pick(ACCIDENTS) : undefined;
  const choose = (machine: Machine): Accident => {
    const accident = common ?? random.pick(ACCIDENTS);
    const canJoin = deployment.groupOf(machine).length > 2;
    return accident === "seeded snapshot" && !canJoin ? "restored snapshot" : accident;
  };
  return new Map(someOf(deployment).map((machine) => [machine, choose(machine)]));
}

async function haveAccidents(deployment: Deployment, checker: Checker): Promise<void> {
  const { world, machines } = deployment;
  const { random } = world;
  const accidents = chooseAccidents(deployment);
  const kinds = [...accidents.values()];
  await deployment.write(random.below(4));
  const earlier = await deployment.images();
  const snapshots = new Map<Machine, Snapshot>();
  for (const [machine, accident] of accidents) {
    if (accident.endsWith("snapshot")) snapshots.set(machine, await saveSnapshot(machine));
  }
  await deployment.write(random.below(8));
  if (random.chance(1, 3)) await changeLeader(deployment);
  await checker.requireRecovery();
  const foreign = kinds.includes("foreign disk") ? await runElsewhere(world) : undefined;
  const clone = kinds.includes("diverged clone") ? await runElsewhere(world, earlier) : undefined;
  const absent = random.chance(1, 4) ? [random.pick(machines)] : [];
  await deployment.stop("kill", absent);
  await deployment.awaitLeaders(ELECTION_MS);
  await deployment.write(absent.length > 0 ? random.between(1, 6) : random.below(2));
  await deployment.stop(random.pick(STOPS), random.chance(2, 3) ? machines : [...accidents.keys()]);
  const sources = { "earlier image": earlier, "foreign disk": foreign, "diverged clone": clone };
  for (const [machine, accident] of accidents) {
    if (accident === "empty disk") await machine.mount(EMPTY_IMAGE);
    else if (accident === "copy of a peer")
      await machine.mount(await random.pick(machines.filter((one) => one !== machine)).image());
    else if (accident === "restored snapshot" || accident === "seeded snapshot")
      await restoreSnapshot(
        world,
        machine,
        snapshots.get(machine) as Snapshot,
        accident === "seeded snapshot" ? "join" : "roll back",
      );
    else await machine.mount(sources[accident]?.get(machine.name) as Image);
  }
  await checker.recordAccidents(accidents, absent);
  await world.sleep(random.pick([10, 1_200]));
  await startInAnyOrder(deployment);
}

async function changeLeader(deployment: Deployment): Promise<void> {
  const { world } = deployment;
  await world.waitOut(ELECTION_MS, () => findDisorder(deployment));
  await deployment.stop(world.random.pick(STOPS), deployment.leaders.slice(0, 1));
  await deployment.awaitLeaders(ELECTION_MS);
  await deployment.start();
}

/** Runs a second deployment, new or from copied disks, and returns its disks. */
export async function runElsewhere(world: World, images?: Images): Promise<Images> {
  const other = await Deployment.create(world, images ? "clone" : "foreign");
  for (const machine of other.machines)
    await machine.mount(images?.get(machine.name) ?? EMPTY_IMAGE);
  await (images ? other.start() : other.bootstrap());
  await world.waitOut(2 * ELECTION_MS, () => findDisorder(other));
  await other.write(world.random.between(1, 16));
  await world.waitOut(ELECTION_MS, () => findDisorder(other));
  await other.stop("kill");
  return other.images();
}

/** Between two starts, the running nodes may get the time to elect a leader and take writes. */
export async function startInAnyOrder(deployment: Deployment): Promise<void> {
  const { world, machines } = deployment;
  const { random } = world;
  for (const machine of random.shuffle(machines.filter(({ process }) => process === undefined))) {
    if (random.chance(1, 2)) {
      await deployment.awaitLeaders(ELECTION_MS);
      await deployment.write(random.pick([0, 2, 16]));
      await observe(deployment);
    }
    await world.sleep(random.between(1, 50));
    await machine.start();
  }
}
