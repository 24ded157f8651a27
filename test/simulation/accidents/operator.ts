import { rejoin } from "../../../pkg/data-dir/rejoin.js";
import type { RaftReplicator } from "../../../pkg/replication/client/index.js";
import { ReplicationError } from "../../../pkg/replication/index.js";
import type { Deployment } from "./deployment.js";
import { addressOf, DIRECTORIES } from "./layout.js";
import type { Machine } from "./machine.js";
import { recover } from "./snapshots.js";
import { findDisorder, observe } from "./status.js";

const ROUNDS_MAX = 8;
/** How long the operator watches the status before each command. */
const PATIENCE_MS = 4_000;
const OPTIONS = { timeoutMs: 10_000 };

/** Runs the commands that the nodes name in their status, until the deployment works again. */
export async function followStatus(deployment: Deployment): Promise<void> {
  const { world } = deployment;
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const disorder = await world.waitOut(round === 0 ? 0 : PATIENCE_MS, () =>
      findDisorder(deployment),
    );
    if (disorder === undefined) return;
    for (const { machine, health } of world.random.shuffle(await observe(deployment))) {
      machine.trace(`REPORTS ${health.reason}`);
      const command = await obey(deployment, machine, health.reason ?? "");
      if (command === undefined) continue;
      world.tags.add(`command: ${command}`);
      break;
    }
  }
}

/** @returns the command that was run */
async function obey(
  deployment: Deployment,
  machine: Machine,
  reason: string,
): Promise<string | undefined> {
  const { world } = deployment;
  const group = deployment.groupOf(machine);
  const leader = group.find(({ isLeader }) => isLeader);
  const where = /run on (this node|\w+): nornicctl rejoin/.exec(reason)?.[1];
  if (where !== undefined) {
    const target = group.find(({ name }) => name === where) ?? machine;
    await target.stop("shutdown");
    await rejoin(DIRECTORIES, { fileSystem: target.disk, clock: world.time, random: world.random });
    await target.mount({ ...(await target.image()), store: new Map() });
    await target.start();
    return "rejoin";
  }
  if (reason.includes("nornicctl recover") && leader === undefined) {
    const [newest] = (await observe(deployment))
      .filter((one) => group.includes(one.machine))
      .sort((a, b) => b.health.lastIndex - a.health.lastIndex);
    const target = newest?.machine ?? machine;
    await target.stop("shutdown");
    await recover(world, target);
    await target.start();
    return "recover --yes";
  }
  // `recover` prints this step for each member that it has removed.
  const members = (await leader?.process?.replicator.health())?.peers ?? [];
  const isRemoved = machine !== leader && !members.some(({ id }) => id === machine.name);
  if (isRemoved && leader !== undefined) {
    const replicator = leader.process?.replicator as RaftReplicator;
    await attempt(machine, replicator.addVoter(machine.name, addressOf(machine.name), OPTIONS));
    return "member add";
  }
  if (reason.includes("nornicctl region rejoin")) {
    const remote = deployment.machines.find((one) => !group.includes(one)) as Machine;
    const from = /--from (\w+)/.exec(reason)?.[1] ?? remote.config.region.id;
    await attempt(
      machine,
      machine.process?.replicator.order("rejoin region", { from, confirm: true }, OPTIONS),
    );
    return "region rejoin";
  }
  if (!reason.includes("nornicctl promote --force")) return undefined;
  await attempt(machine, machine.process?.replicator.order("promote", { force: true }, OPTIONS));
  return "promote --force";
}

/** A refused command changes nothing, and the operator reads the status again. */
async function attempt(machine: Machine, command: Promise<unknown> | undefined): Promise<void> {
  try {
    await command;
  } catch (error) {
    if (!(error instanceof ReplicationError)) throw error;
    machine.trace(`REFUSES the command: ${error.message}`);
  }
}
