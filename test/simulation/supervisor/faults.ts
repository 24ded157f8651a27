import { BLOCKED_MS } from "../../../pkg/replication/client/application-status.ts";
import type { MultiRegionReplicator, RaftReplicator } from "../../../pkg/replication/index.ts";
import { FAILURE, type SimInstance, SUCCESS } from "./application.ts";
import { HANG_TIMEOUT_MS, type Machine, STOP_TIMEOUT_MS, type World } from "./world.ts";

/** From a fault to the next acknowledged write, including the application's start. */
export const FAILOVER_MS = 5_000;
/** Three starts with their backoff, a survey and a transfer. A missed survey adds a longer backoff. */
const TAKEOVER_MS = 10_000;

/** Each gets the serving instance, and resolves when its fault has ended. */
type Fault = (world: World, active: SimInstance) => Promise<void>;

/** A leader without a command must first be replaced. */
function failoverMs({ voters }: World): number {
  return voters.every(({ supervisor }) => supervisor) ? FAILOVER_MS : 2 * FAILOVER_MS;
}

function hasSuccessor({ voters }: World, machine: Machine): boolean {
  return voters.some((one) => one !== machine && one.supervisor);
}

/** A brief fault ends before or during the failover. Otherwise a successor must serve meanwhile. */
async function outage(world: World, { machine }: SimInstance, title: string): Promise<void> {
  const { random } = world;
  if (random.chance(1, 2) || !hasSuccessor(world, machine))
    return world.hold(random.between(100, 2_500));
  await world.hold(10);
  await world.expectService(failoverMs(world), `of ${title}`);
  await world.hold(random.between(0, 300));
}

async function suspended(machine: Machine, during: () => Promise<void>): Promise<void> {
  machine.isSuspended = true;
  machine.member.system?.clock.pause();
  await during();
  machine.member.system?.clock.resume();
  // The supervisor needs a moment to learn that it has lost the leadership.
  await machine.world.hold(20);
  machine.isSuspended = false;
}

async function restartAfterClose(machine: Machine): Promise<void> {
  await machine.closed;
  machine.member.kill();
  await machine.world.hold(machine.world.random.pick([100, 1_500]));
  await machine.restart();
}

async function expectProblems(machine: Machine, ...allowed: string[]): Promise<void> {
  const found = (await machine.problems()).join();
  if (!allowed.includes(found))
    machine.world.violate("report", `${machine.name} reports "${found}"`);
}

function expectDrained(world: World, { machine, isGone, farewell }: SimInstance): void {
  if (!isGone) world.violate("planned stop", "the leadership moved before the instance had ended");
  if (!machine.ignoresSignals && !farewell)
    world.violate("planned stop", "the instance could not write before the move");
}

export const FAULTS = {
  async kill(world, active) {
    active.machine.member.kill();
    await outage(world, active, "a kill");
    await active.machine.restart();
  },

  suspension: (world, active) =>
    suspended(active.machine, () => outage(world, active, "a suspension")),

  async partition(world, active) {
    world.cluster.isolate(active.machine.member, true);
    await outage(world, active, "a partition");
    world.cluster.isolate(active.machine.member, false);
  },

  async transfer(world, active) {
    // The leader serves before every member has its first configuration, and with it any address.
    await awaitHealth(world);
    const target = world.random.pick(world.machines.filter((one) => one !== world.leader));
    const { replicator } = target.member;
    if (target.isVoter) {
      await (replicator as RaftReplicator).transferLeadership({ target: target.name });
      expectDrained(world, active);
    } else {
      await (replicator as MultiRegionReplicator).promoteRegion();
      expectDrained(world, active);
      if (target.supervisor) await world.expectService(failoverMs(world), "of a switchover");
      await (world.voters[0].member.replicator as MultiRegionReplicator).promoteRegion();
    }
  },

  async "loss of another member"(world, active) {
    const other = world.random.pick(world.machines.filter((one) => one !== active.machine));
    other.member.kill();
    await world.hold(world.random.between(100, 3_000));
    await other.restart();
    if (active.isSignalled) world.violate("needless restart", `after the loss of ${other.name}`);
  },

  async "brief stall"(world, active) {
    await suspended(active.machine, () => world.hold(world.random.between(50, 400)));
    await world.hold(300);
    if (active.isSignalled) world.violate("needless restart", "after a brief stall");
  },

  /** As when the host of all virtual machines is overloaded. It outlasts the leader's lease. */
  async "stall of all machines"(world, active) {
    const termOf = async () => (await active.machine.member.replicator.health()).term;
    const term = await termOf();
    const stall = world.hold(world.random.between(1_300, 2_500));
    await Promise.all(world.machines.map((one) => suspended(one, () => stall)));
    await world.hold(1_000);
    if (active.isSignalled && (await termOf()) === term)
      world.violate("needless restart", "after a stall in which the leader kept its term");
  },

  async crash(world, active) {
    active.exit(FAILURE);
    await world.hold(100);
    await expectProblems(active.machine, "application_failed critical");
    const next = await world.expectService(FAILOVER_MS, "of a crash");
    if (next?.machine !== active.machine) world.violate("rotation", "one crash moved the instance");
  },

  async hang(world, active) {
    active.hungAtMs = world.nowMs - BLOCKED_MS;
    await world.hold(1_500);
    await expectProblems(active.machine, "application_blocked critical");
    const next = await world.expectService(HANG_TIMEOUT_MS + FAILOVER_MS, "of a hang");
    if (next?.machine !== active.machine) world.violate("rotation", "one hang moved the instance");
  },

  async "planned stop"(world, active) {
    const { machine } = active;
    machine.supervisor?.stop("SIGTERM");
    if (!(await world.waitFor(STOP_TIMEOUT_MS + 200, () => active.isGone)))
      world.violate("planned stop", "the instance outlasted its stop timeout");
    if (!machine.ignoresSignals && !active.farewell)
      world.violate("planned stop", "the instance could not write while it stopped");
    await restartAfterClose(machine);
  },

  async success(_world, active) {
    active.exit(SUCCESS);
    await restartAfterClose(active.machine);
  },

  async "broken machine"(world, active) {
    const { machine } = active;
    machine.isBroken = true;
    active.exit(FAILURE);
    if (hasSuccessor(world, machine)) {
      await world.expectService(TAKEOVER_MS, "of the first failure");
      await expectProblems(machine, "application_unstable degraded");
    } else await world.hold(3_000);
    await repair(world, [machine]);
  },

  async "broken release"(world, active) {
    const termOf = async () => (await active.machine.member.replicator.health()).term;
    const firstTerm = await termOf();
    for (const machine of world.machines) machine.isBroken = true;
    active.exit(FAILURE);
    const supervised = world.voters.filter(({ supervisor }) => supervisor);
    await world.hold(supervised.length * 4_500);
    const moves = (await termOf()) - firstTerm;
    if (moves >= supervised.length) world.violate("rotation", `the leader changed ${moves} times`);
    await expectProblems(
      world.leader,
      "application_failed critical",
      "application_unstable degraded",
    );
    await repair(world, world.machines);
  },
} satisfies Record<string, Fault>;

/** Deploys a corrected command, one member after another. */
async function repair(world: World, machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) {
    const hasFailed = (await machine.problems()).length > 0;
    machine.isBroken = false;
    if (!hasFailed) continue;
    machine.supervisor?.stop("SIGTERM");
    await restartAfterClose(machine);
    await awaitHealth(world);
  }
}

export async function awaitHealth(world: World): Promise<void> {
  const isHealthy = async ({ member }: Machine): Promise<boolean> => {
    const { healthy, isLeader, inSync, peers } = await member.replicator.health();
    return healthy && (isLeader ? peers.every((peer) => peer.healthy) : inSync !== false);
  };
  const holds = async () => (await Promise.all(world.machines.map(isHealthy))).every(Boolean);
  if (!(await world.waitFor(20_000, holds)))
    world.violate("availability", "the members did not recover");
}
