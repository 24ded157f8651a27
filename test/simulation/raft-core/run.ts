import type { NodeId } from "../../../pkg/base/index.ts";
import { type MemberChange, RULES, type Rules } from "../../../pkg/replication/raft/index.ts";
import { CoreRun } from "../cores/core-run.ts";
import { TICK } from "../cores/sim-process.ts";
import { expandByWeight, type SharedFault } from "../cores/swarm.ts";
import type { RaftKind, SimNode } from "./sim-node.ts";
import { type Fault, type Swarm, swarmOf } from "./swarm.ts";
import { ELECTION_TICKS, World } from "./world.ts";

export interface Report {
  readonly seed: number;
  readonly steps: number;
  readonly trace: number;
  readonly answers: number;
  readonly reads: number;
  readonly notes: ReadonlyMap<string, number>;
}

/** Checks safety under faults for `steps` core steps, then liveness after the faults end. */
export function runSeed(seed: number, steps: number, rules: Rules = RULES): Report {
  const run = new Run(swarmOf(seed), rules);
  run.chaos(steps);
  run.calm();
  const { world } = run;
  const { answers, reads } = world.checker;
  return { seed, steps: world.steps, trace: world.trace, answers, reads, notes: world.notes };
}

const ELECTION = ELECTION_TICKS * TICK;
const UNITS_PER_ENTRY = 20;
type OwnFault = Exclude<Fault, SharedFault>;

class Run extends CoreRun<RaftKind, SimNode, World, OwnFault, "write" | "read" | "change"> {
  constructor(swarm: Swarm, rules: Rules) {
    super(new World(swarm, rules), expandByWeight(swarm.faults), ELECTION);
  }

  chaos(steps: number): void {
    this.run(steps, 5 * ELECTION);
  }

  protected override client(): void {
    const { world } = this;
    const node = this.pickNode();
    if (node === undefined || node.state.phase === "starting") return;
    if (world.random.chance(...world.swarm.writes)) this.writeTo(node);
    else this.#read(node);
  }

  protected override writeTo(node: SimNode): void {
    const { world } = this;
    const proposals = Array.from({ length: world.random.between(1, 3) }, () => {
      const payload = new Uint8Array(world.random.between(1, 12));
      return { ticket: this.openTicket(node, "write", payload), payload };
    });
    world.external(node, { kind: "propose", proposals });
  }

  #read(node: SimNode): void {
    const level = this.world.random.chance(1, 2) ? "LEADER" : "QUORUM";
    const ticket = this.openTicket(node, "read", null);
    this.world.external(node, { kind: "read", ticket, level });
  }

  protected override heal(): void {
    this.world.cuts.clear();
  }

  protected override injectFault(fault: OwnFault, node: SimNode): void {
    if (fault === "duel") this.#duel();
    else if (fault === "members") this.#change();
    else if (fault === "wipe") this.#wipe(node);
    else this.#transferLeadership(fault === "transfer", this.pickNode());
  }

  #transferLeadership(transfer: boolean, leader: SimNode | undefined): void {
    const { world } = this;
    if (leader === undefined || leader.state.phase !== "ready") return;
    const ticket = this.openTicket(leader, "change", null);
    const target = world.random.chance(1, 2) ? null : world.random.pick(world.ids);
    if (transfer) world.external(leader, { kind: "transfer", ticket, target });
    else world.external(leader, { kind: "step_down", ticket });
  }

  /**
   * Provokes a second leader while the first still believes it leads: partitions or pauses the
   * leader, possibly right after a transfer starts, and restarts followers so that they lose leader
   * contact.
   */
  #duel(): void {
    const { world } = this;
    const { random } = world;
    const leader = world.leader();
    if (leader === undefined) return;
    if (random.chance(1, 2)) this.#transferLeadership(true, leader);
    world.after(random.below(150), () => {
      if (world.faultsEnded) return;
      const shape = random.below(6);
      const challenger = random.pick(world.ids);
      if (shape === 5) leader.pausedUntil = world.now + random.between(ELECTION, 4 * ELECTION);
      for (const other of world.ids) {
        // Shapes 3 and 4 separate only the challenger from the leader; the others reach both.
        if (other === leader.id || shape === 5 || (shape >= 3 && other !== challenger)) continue;
        if (shape !== 1) world.cuts.add(`${other}>${leader.id}`);
        if (shape !== 2) world.cuts.add(`${leader.id}>${other}`);
      }
      if (random.chance(3, 4)) this.#bounce(leader.id, challenger, 10);
    });
  }

  /** Restarts random third nodes a few times. */
  #bounce(leader: NodeId, challenger: NodeId, times: number): void {
    const { world } = this;
    const { random } = world;
    const others = world.ids.filter((id) => id !== leader && id !== challenger);
    if (world.faultsEnded || others.length === 0 || times === 0) return;
    const node = world.node(random.pick(others));
    world.crash(node);
    world.after(random.between(5, 250), () => world.boot(node));
    world.after(random.between(300, 2 * ELECTION), () =>
      this.#bounce(leader, challenger, times - 1),
    );
  }

  #change(): void {
    const { world } = this;
    const leader = this.pickNode();
    if (leader === undefined || leader.state.phase !== "ready" || this.#isHealing()) return;
    const id: NodeId = world.random.pick(world.ids);
    const kind = world.random.pick([
      "add",
      "add",
      "remove",
      "promote",
      "demote",
      "address",
    ] as const);
    const address = `${id}:${world.random.between(1, 9)}`;
    const changes: Record<MemberChange["kind"], MemberChange> = {
      add: { kind: "add", id, address, voter: world.random.chance(3, 4) },
      remove: { kind: "remove", id },
      promote: { kind: "promote", id },
      demote: { kind: "demote", id },
      address: { kind: "address", id, address },
    };
    const ticket = this.openTicket(leader, "change", null);
    world.external(leader, { kind: "change_members", ticket, change: changes[kind] });
  }

  /** Wipes one disk at a time, since Raft cannot survive the loss of a majority. */
  #wipe(node: SimNode): void {
    const { world } = this;
    const membership = world.leader()?.state.configs.at(-1)?.membership;
    if (membership !== undefined && membership.voters.length >= 3 && this.#isSettled()) {
      world.wipe(node);
    }
  }

  /** True until a wiped voter is replaced. Removing another one could lose committed entries. */
  #isHealing(): boolean {
    const { world } = this;
    const membership = world.leader()?.state.configs.at(-1)?.membership;
    return (membership?.voters ?? []).some(
      ({ id, disk }) => disk !== null && world.nodes.get(id)?.disk !== disk,
    );
  }

  /**
   * True if no node is paused or changing membership, and every voter has its configured disk id.
   */
  #isSettled(): boolean {
    const { world } = this;
    return [...world.nodes.values()].every(({ state, pausedUntil }) => {
      if (pausedUntil > world.now) return false;
      const config = state.configs.at(-1);
      if (config === undefined) return true;
      const { voters, outgoing } = config.membership;
      if (config.index > world.checker.committed.length || outgoing.length > 0) return false;
      return voters.every((member) => world.nodes.get(member.id)?.disk === member.disk);
    });
  }

  /** Ends the faults, and requires a leader, an acknowledged write and convergence in time. */
  calm(): void {
    this.endFaults();
    // Earlier messages and pauses may still be pending. A leader serves once its first entry is
    // committed, which may require a majority to catch up.
    const time = () => 10 * ELECTION + this.#furthestBehind() * UNITS_PER_ENTRY;
    this.until("serving leader", time(), () => this.world.serving() !== undefined);
    this.untilAcknowledged(() => 10 * ELECTION);
    this.until("convergence of logs and requests", time(), () => this.#hasConverged());
  }

  /** The lag of the slowest node. The in-flight window bounds how fast it can catch up. */
  #furthestBehind(): number {
    const lasts = [...this.world.nodes.values()].map(({ state }) => state.log.last);
    return Math.max(...lasts) - Math.min(...lasts);
  }

  #hasConverged(): boolean {
    const { world } = this;
    const leader = world.serving();
    if (leader === undefined) return false;
    const { membership, commitIndex, lastIndex } = leader.core.view(leader.state);
    if (world.checker.openTickets(membership) > 0) return false;
    if (commitIndex !== lastIndex || membership.outgoing.length > 0) return false;
    return [...membership.voters, ...membership.learners].every(({ id }) => {
      const { log, durable, applied, leader: known } = world.node(id).state;
      return (
        known === leader.id &&
        applied === lastIndex &&
        durable === lastIndex &&
        log.last === lastIndex
      );
    });
  }
}
