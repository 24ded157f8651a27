import { BackupChecker, isOutdated } from "./backup-checker.ts";
import { Deployment } from "./deployment.ts";
import { without } from "./ledger.ts";
import { EMPTY_IMAGE, type Image, type Machine, STOPS } from "./machine.ts";
import { restoreSnapshot, saveSnapshot } from "./snapshots.ts";
import { observe } from "./status.ts";
import type { World } from "./world.ts";

const FAULTS = [
  "only crashes",
  "empty disk",
  "earlier image",
  "diverged clone",
  "foreign disk",
  "restored snapshot",
  "concurrent clone",
  "concurrent foreign node",
] as const;

const nodeOf = ({ machines }: Deployment): Machine => machines[0] as Machine;

/** One generated run of a standalone node with a continuous backup. */
export async function backupScenario(world: World): Promise<void> {
  const { random } = world;
  const fault = random.pick(FAULTS);
  world.tags.add(`fault: ${fault}`);
  const own = await Deployment.create(world, "own");
  const node = nodeOf(own);
  const checker = new BackupChecker(world, own.bucket);
  await work([own], checker);
  const earlier = await node.image();
  const snapshot = await saveSnapshot(node);
  await work([own], checker);
  await checker.requireArchiving(node);
  node.trace(`GETS ${fault}`);
  if (fault === "concurrent clone" || fault === "concurrent foreign node") {
    const isClone = fault === "concurrent clone";
    const isCurrent = isClone && random.chance(1, 2);
    const other = await Deployment.create(world, isClone ? "clone" : "foreign", own.bucket);
    if (isClone) await nodeOf(other).mount(isCurrent ? await node.image() : earlier);
    else await nodeOf(other).mount(await runElsewhere(world, EMPTY_IMAGE));
    checker.hasRunningClone = isClone;
    await work([own, other], checker, isCurrent ? [own, other] : isClone ? [other] : []);
    await checker.requireTruthfulStatus(nodeOf(other));
    if (isCurrent) {
      world.tags.add("exception: a current clone is indistinguishable from a restart");
      return checker.requireTruthfulStatus(node);
    }
  } else if (fault === "restored snapshot") {
    await node.stop(random.pick(STOPS));
    await restoreSnapshot(world, node, snapshot, "roll back");
    checker.recordRestore(await node.content());
    const restored = await node.image();
    await work([own], checker);
    await checker.requireArchiving(node);
    if (random.chance(1, 2)) await runOnWrongDisk(own, checker, restored);
  } else if (fault !== "only crashes") {
    const image = fault === "earlier image" || fault === "diverged clone" ? earlier : EMPTY_IMAGE;
    const ranElsewhere = fault === "foreign disk" || fault === "diverged clone";
    await runOnWrongDisk(own, checker, ranElsewhere ? await runElsewhere(world, image) : image);
  }
  world.tags.add("outcome: recovery required");
  await work([own], checker);
  await checker.requireArchiving(node);
}

/**
 * Writes and restarts, over enough time for snapshots and pruning. The nodes are left running.
 * @param mayLag - those that may refuse to start or to write, because the backup is newer
 */
async function work(
  deployments: readonly Deployment[],
  checker: BackupChecker,
  mayLag: readonly Deployment[] = [],
): Promise<void> {
  const { world } = deployments[0] as Deployment;
  const { random } = world;
  for (let rounds = random.between(1, 3); rounds > 0; rounds -= 1) {
    for (const deployment of random.shuffle(deployments)) {
      const node = nodeOf(deployment);
      const before = await node.content();
      if (random.chance(1, 3)) await node.stop(random.pick(STOPS));
      await node.start();
      await world.sleep(random.pick([0, 10, 600]));
      if (!(await deployment.writeTo(node))) {
        if (mayLag.includes(deployment) && (await isOutdated(node))) continue;
        world.violate("not recovered", `the node takes no writes: ${node.failure}`);
      }
      await deployment.write(random.pick([0, 2, 10]));
      const lost = without(before, await node.content());
      if (lost.length > 0) world.violate("destroyed", `the node has lost ${lost.join()}`);
      await observe(deployment);
    }
    await world.sleep(random.pick([5, 510, 2_500]));
    await checker.check();
  }
}

/** Runs a disk with a backup of its own, and returns the disk. */
async function runElsewhere(world: World, image: Image): Promise<Image> {
  const other = await Deployment.create(world, image === EMPTY_IMAGE ? "foreign" : "clone");
  await nodeOf(other).mount(image);
  await work([other], new BackupChecker(world, other.bucket));
  await other.stop("kill");
  return nodeOf(other).image();
}

/** Runs the node on another disk, then gives it back its own. */
async function runOnWrongDisk(
  deployment: Deployment,
  checker: BackupChecker,
  image: Image,
): Promise<void> {
  const { random } = deployment.world;
  const node = nodeOf(deployment);
  await node.stop(random.pick(STOPS));
  const original = await node.image();
  // Within the clock skew, the backup would take the two disks for concurrent copies.
  await deployment.world.sleep(200);
  await node.mount(image);
  if (image === EMPTY_IMAGE) {
    await node.start();
    if (!node.failure?.includes("no new database was started"))
      deployment.world.violate("destroyed", "the node starts empty beside its backup");
  } else {
    await work([deployment], checker, [deployment]);
    await checker.requireTruthfulStatus(node);
  }
  await node.stop(random.pick(STOPS));
  node.trace("GETS its original disk");
  await node.mount(original);
}
