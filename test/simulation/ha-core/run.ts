import { RULES, type Rules } from "../../../pkg/replication/ha-standby/core/index.ts";
import { CoreRun } from "../cores/core-run.ts";
import { TICK } from "../cores/sim-process.ts";
import { expandByWeight, type SharedFault } from "../cores/swarm.ts";
import { Violation } from "../cores/violation.ts";
import type { HaKind, SimNode } from "./sim-node.ts";
import { type Fault, type Swarm, swarmOf } from "./swarm.ts";
import { FAILOVER_TICKS, World } from "./world.ts";

export interface Report {
  readonly seed: number;
  readonly steps: number;
  readonly trace: number;
  readonly answers: number;
  readonly reads: number;
  readonly promotions: number;
  readonly lostByMode: number;
  readonly notes: ReadonlyMap<string, number>;
}

/** Checks safety under faults for `steps` core steps, then stops the faults and checks liveness. */
export function runSeed(
  seed: number,
  steps: number,
  rules: Rules = RULES,
  swarm: Swarm = swarmOf(seed),
): Report {
  const run = new Run(swarm, rules);
  run.chaos(steps);
  run.calm();
  const { world } = run;
  const { answers, reads, promotions, lostByMode } = world.checker;
  const { trace, notes } = world;
  return { seed, steps: world.steps, trace, answers, reads, promotions, lostByMode, notes };
}

/**
 * HA-33: with some nodes permanently down and no other faults, an operator issues random admin
 * commands.
 */
export function runAdminCommands(seed: number): number {
  const run = new Run({ ...swarmOf(seed), misconfigured: [0, 1], autoFailover: true }, RULES);
  return run.runCommands();
}

const COMMAND_BURSTS = 12;
const FAILOVER = FAILOVER_TICKS * TICK;
const UNITS_PER_ENTRY = 60;

type OwnFault = Exclude<Fault, SharedFault>;

class Run extends CoreRun<HaKind, SimNode, World, OwnFault, "write" | "read" | "order"> {
  #write = 0;
  /** The newest epoch at each node's last wipe. */
  readonly #wipedIn = new Map<string, number>();

  constructor(swarm: Swarm, rules: Rules) {
    super(new World(swarm, rules), expandByWeight(swarm.faults), FAILOVER);
  }

  chaos(steps: number): void {
    this.run(steps, 3 * FAILOVER);
  }

  protected override begin(isLive: () => boolean): void {
    const { world } = this;
    const watch = () => {
      if (isLive()) world.after(300, watch);
      world.checker.onPause();
      world.watch();
    };
    watch();
  }

  /** @returns how many command bursts hit a serving cluster; it must serve again after each */
  runCommands(): number {
    const { world } = this;
    world.faultsEnded = true;
    this.until(
      "a primary after bootstrap",
      60 * FAILOVER,
      () => this.world.serving() !== undefined,
    );
    const primary = this.world.serving() as SimNode;
    this.writeTo(primary);
    this.until("equal nodes", 20 * FAILOVER, () => this.#hasConverged());
    this.#injectPermanentFaults(primary);
    this.#pass(4 * FAILOVER);
    let served = 0;
    for (let count = 0; count < COMMAND_BURSTS; count += 1) {
      const before = this.world.serving();
      const commands = world.random.between(1, 3);
      for (let command = 0; command < commands; command += 1) this.#sendCommand();
      this.#pass(world.random.between(TICK, FAILOVER));
      if (before === undefined) continue;
      served += 1;
      const who = `a primary after admin commands to a cluster led by ${before.id}`;
      this.until(who, 8 * FAILOVER, () => this.world.serving() !== undefined);
      if (world.random.chance(1, 2)) this.writeTo(this.world.serving() as SimNode);
    }
    return served;
  }

  #pass(time: number): void {
    const { world } = this;
    const end = world.now + time;
    while (world.now < end && world.turn()) {}
  }

  /** Injects permanent failures: crashed standbys, an unreachable arbiter, or both. */
  #injectPermanentFaults(primary: SimNode): void {
    const { world } = this;
    const { random, ids } = world;
    const others = ids.filter((id) => id !== primary.id);
    const shape = random.below(5);
    if (shape === 0) return;
    if (shape >= 3) for (const id of ids) world.cutOff.add(id);
    if (shape === 3) return;
    for (const id of shape === 2 ? others : [random.pick(others)]) world.crash(world.node(id));
  }

  /** Sends a random admin command to a random node. `othersStopped` is only set when it is true. */
  #sendCommand(): void {
    const { world } = this;
    const up = [...world.nodes.values()].filter((node) => node.up);
    if (world.random.chance(1, 4)) this.#switchover();
    else {
      const othersStopped = up.length === 1 && world.random.chance(1, 2);
      this.#promote(world.random.pick(up), world.random.chance(1, 2), othersStopped);
    }
  }

  protected override client(): void {
    const { world } = this;
    const node = this.pickNode();
    if (node === undefined || node.state.phase === "starting") return;
    if (world.random.chance(3, 4)) this.writeTo(node);
    else world.external(node, { kind: "read", ticket: this.openTicket(node, "read", null) });
    this.#reportOverdueSyncs();
  }

  #reportOverdueSyncs(): void {
    const { world } = this;
    const { overdue } = world.swarm;
    if (overdue === undefined) return;
    for (const node of world.nodes.values()) {
      if (node.up && world.random.chance(...overdue))
        world.external(node, { kind: "sync_overdue" });
    }
  }

  protected override writeTo(node: SimNode): void {
    const { world } = this;
    const proposals = Array.from({ length: world.random.between(1, 3) }, () => {
      this.#write += 1;
      const payload = new Uint8Array(world.random.between(3, 12));
      new DataView(payload.buffer).setUint16(0, this.#write % 65_536);
      payload[2] = this.#write >>> 16;
      const wants = world.random.chance(...world.swarm.wants);
      return {
        ticket: this.openTicket(node, "write", payload),
        payload,
        ...(wants ? { durability: world.random.pick(["received", "persisted"] as const) } : {}),
      };
    });
    world.external(node, { kind: "propose", proposals });
  }

  protected override injectFault(fault: OwnFault, node: SimNode): void {
    const { world } = this;
    if (fault === "arbiter_cut") this.#cutArbiter();
    else if (fault === "arbiter_restart") world.arbiter.restart();
    else if (fault === "promote") this.#promote(node, world.random.chance(1, 4), false);
    else if (fault === "switchover") this.#switchover();
    else if (fault === "stopped_promote") this.#promoteLast();
    else if (fault === "wipe") this.#wipe(node);
    else if (fault === "stop") this.#stop(node);
    else this.#provokeSplitBrain();
  }

  protected override heal(): void {
    this.world.cuts.clear();
    this.world.cutOff.clear();
  }

  #cutArbiter(): void {
    const { world } = this;
    const all = world.random.chance(1, 3);
    for (const id of world.ids) if (all || world.random.chance(1, 2)) world.cutOff.add(id);
  }

  #promote(node: SimNode, force: boolean, othersStopped: boolean): void {
    if (!node.up || node.state.phase !== "ready") return;
    const ticket = this.openTicket(node, "order", null);
    this.world.external(node, { kind: "promote", ticket, force, othersStopped });
  }

  #switchover(): void {
    const { world } = this;
    const primary = this.pickNode();
    if (primary === undefined || primary.state.phase !== "ready") return;
    const target = world.random.chance(1, 2) ? null : world.random.pick(world.ids);
    if (target === primary.id) return;
    const ticket = this.openTicket(primary, "order", null);
    world.external(primary, { kind: "switchover", ticket, target });
  }

  /**
   * An operator stops all other nodes, forces a promotion, and restarts none until it has
   * completed.
   */
  #promoteLast(): void {
    const { world } = this;
    const node = world.random.pick([...world.nodes.values()]);
    if (!node.up || node.pausedUntil > world.now || node.state.phase !== "ready") return;
    for (const other of world.nodes.values()) if (other !== node) world.crash(other);
    world.noBootUntil = world.now + 40 * TICK;
    const { incarnation } = node;
    this.#promote(node, true, true);
    world.after(40 * TICK - 1, () => {
      if (node.incarnation === incarnation && node.state.claim?.othersStopped === true)
        world.crash(node);
      if (world.faultsEnded) world.boot(node);
    });
  }

  #wipe(node: SimNode): void {
    const { world } = this;
    const whole = [...world.nodes.values()].every(
      (other) => other === node || (other.up && other.state.log.last > 0),
    );
    if (!whole) return;
    // A lease request of the old disk may still be in flight.
    this.#wipedIn.set(node.id, Math.max(world.arbiter.record().epoch, node.state.hard.term));
    world.wipe(node);
  }

  #stop(node: SimNode): void {
    const { world } = this;
    if (!node.up) return;
    const { incarnation } = node;
    world.external(node, { kind: "stop" });
    world.after(world.random.between(100, 2500), () => {
      if (node.incarnation === incarnation) world.crash(node);
      if (world.faultsEnded) world.boot(node);
    });
  }

  /** Partitions or pauses the primary to provoke a split brain. */
  #provokeSplitBrain(): void {
    const { world } = this;
    const { random } = world;
    const primary = world.leader();
    if (primary === undefined) return;
    const shape = random.below(8);
    if (shape >= 5) primary.pausedUntil = world.now + random.between(FAILOVER / 2, 3 * FAILOVER);
    if (shape === 4 || shape === 6) world.cutOff.add(primary.id);
    if (shape === 7) for (const id of world.ids) if (random.chance(1, 2)) world.cutOff.add(id);
    const challenger = random.pick(world.ids);
    for (const other of world.ids) {
      if (other === primary.id || shape === 5) continue;
      if (shape >= 3 && other !== challenger) continue;
      if (shape !== 1) world.cuts.add(`${other}>${primary.id}`);
      if (shape !== 2) world.cuts.add(`${primary.id}>${other}`);
    }
    if (random.chance(1, 2)) {
      world.after(random.between(FAILOVER / 2, 3 * FAILOVER), () => {
        if (!world.faultsEnded) this.heal();
      });
    }
  }

  /**
   * Stops the faults, and waits for one primary, an acknowledged write, streaming standbys and
   * equal states.
   */
  calm(): void {
    const { world } = this;
    world.noBootUntil = 0;
    this.endFaults();
    this.#operate();
    this.#acceptLossOfInSyncSet();
    this.until("a primary that serves", 60 * FAILOVER, () => world.serving() !== undefined);
    const time = () => 20 * FAILOVER + this.#entries() * UNITS_PER_ENTRY;
    this.untilAcknowledged(time);
    this.until("equal nodes and no pending request", time(), () => this.#hasConverged());
    world.checker.checkEnd(world.leader() as SimNode);
  }

  /** Acts as the operator for bootstrap, and when automatic failover is off. Never uses force. */
  #operate(): void {
    const { world } = this;
    const hasBegun = [...world.nodes.values()].some(({ durable }) => durable.last.index > 0);
    if (world.swarm.autoFailover && hasBegun) return;
    let round = 0;
    const look = () => {
      if (this.world.serving() === undefined) {
        const best = [...world.nodes.values()].sort((a, b) => compare(b, a))[0] as SimNode;
        if (world.leader() === undefined && round > 0) this.#promote(best, false, false);
        round += 1;
      }
      world.after(4 * FAILOVER, look);
    };
    world.after(8 * FAILOVER, look);
  }

  /** HA-42: forces a promotion if, and only if, every node of the in-sync set has lost its disk. */
  #acceptLossOfInSyncSet(): void {
    const { world } = this;
    world.after(10 * FAILOVER, () => {
      const { epoch, inSync } = world.arbiter.record();
      const isLost = epoch > 0 && inSync.every((id) => (this.#wipedIn.get(id) ?? 0) >= epoch);
      const best = [...world.nodes.values()].sort((a, b) => compare(b, a))[0] as SimNode;
      if (isLost && world.leader() === undefined) this.#promote(best, true, false);
      this.#acceptLossOfInSyncSet();
    });
  }

  #entries(): number {
    return Math.max(...[...this.world.nodes.values()].map(({ state }) => state.log.last));
  }

  #hasConverged(): boolean {
    const { world } = this;
    const primary = this.world.serving();
    if (primary === undefined || world.checker.openTickets() > 0) return false;
    const { last } = primary.state.log;
    if (primary.applied !== last) return false;
    const digest = primary.digests.get(last);
    return [...world.nodes.values()].every((node) => {
      const { log, durable, applied } = node.state;
      if (log.last !== last || durable !== last || applied !== last) return false;
      if (node !== primary && node.core.view(node.state).stage !== "streaming") return false;
      if (node.digests.get(last) !== digest) throw new Violation(`${node.id} differs at ${last}`);
      return true;
    });
  }
}

function compare(a: SimNode, b: SimNode): number {
  const [left, right] = [a.durable.last, b.durable.last];
  return left.term - right.term || left.index - right.index;
}
