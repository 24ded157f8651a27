import { Checker } from "./checker.ts";
import { carryOn, startInAnyOrder } from "./cluster-scenario.ts";
import { Deployment } from "./deployment.ts";
import { type Machine, STOPS } from "./machine.ts";
import { admin } from "./operator.ts";
import type { World } from "./world.ts";

/** Exceeds a failover timeout with its damping. */
const FAILOVER_MS = 8_000;

/** The arbiter of a pair loses its disk after a change of roles. The nodes keep theirs. */
export async function arbiterScenario(world: World): Promise<void> {
  const { random } = world;
  const deployment = await Deployment.create(world, "own");
  const { machines } = deployment;
  const checker = new Checker(deployment);
  await deployment.bootstrap();
  let change = "";
  for (let left = random.pick([1, 1, 2, 3]); left > 0; left -= 1) {
    deployment.isolate(undefined);
    await deployment.start();
    await checker.requireRecovery();
    change = await changeRoles(deployment);
  }
  world.tags.add(`fault: the arbiter loses its disk after a ${change}`);
  if (random.chance(1, 2)) {
    deployment.isolate(undefined);
    await deployment.start();
    await checker.requireRecovery();
    if (random.chance(1, 3)) deployment.isolate(random.pick(machines));
  }
  if (random.chance(1, 3))
    await deployment.stop(random.pick(STOPS), random.shuffle(machines).slice(random.below(2)));

  deployment.stopArbiter();
  await world.sleep(random.pick([10, 300, 2_500]));
  deployment.onElected = ({ name }) => {
    if (deployment.isolated !== undefined || machines.some(({ process }) => !process))
      world.violate("not fenced", `${name} was promoted although its peer may be primary`);
  };
  await deployment.startEmptyArbiter();
  // A cut between the nodes alone lets both reach the empty arbiter.
  if (deployment.isolated !== undefined && random.chance(2, 3)) deployment.reconnectArbiter();
  await startInAnyOrder(deployment);
  for (let left = random.below(12); left > 0; left -= 1) {
    await deployment.write(1);
    await world.sleep(300);
  }
  deployment.isolate(undefined);
  await carryOn(deployment);
  await checker.finish();
}

/** After a failover, the old primary is still stopped or isolated. */
async function changeRoles(deployment: Deployment): Promise<string> {
  const { world } = deployment;
  const [primary] = deployment.leaders as [Machine];
  const change = world.random.pick(["switchover", "failover"]);
  if (change === "switchover") await admin(primary, "switch over");
  else if (world.random.chance(1, 3)) deployment.isolate(primary);
  else await primary.stop(world.random.pick(["kill", "power failure"]));
  const problem = await world.waitOut(FAILOVER_MS, async () =>
    deployment.leaders.some((one) => one !== primary) ? undefined : `no ${change}`,
  );
  if (problem !== undefined) world.violate("error", problem);
  await deployment.write(world.random.between(1, 4));
  return change;
}
