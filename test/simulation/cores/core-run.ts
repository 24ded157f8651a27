import type { CoreWorld } from "./core-world.ts";
import { type SimKind, type SimProcess, TICK } from "./sim-process.ts";
import type { SharedFault } from "./swarm.ts";
import { Violation } from "./violation.ts";

interface ClientRequest<Kind extends string> {
  readonly kind: Kind;
  readonly node: SimProcess<never>["id"];
  readonly payload: Uint8Array | null;
}

/** The operations that a run needs from its simulation, in addition to `CoreWorld`. */
interface RunWorld<Node, Kind extends string> {
  readonly checker: {
    readonly answers: number;
    open(ticket: number, request: ClientRequest<Kind>): void;
  };
  compact(node: Node): void;
  wipe(node: Node): void;
}

/** Drives clients and faults for one simulation, checking safety first and then liveness. */
export abstract class CoreRun<
  K extends SimKind,
  Node extends SimProcess<K>,
  World extends CoreWorld<K, Node> & RunWorld<Node, RequestKind>,
  Fault extends string,
  RequestKind extends string,
> {
  readonly world: World;
  readonly faults: readonly (Fault | SharedFault)[];
  /** The failover timeout, in time units. */
  readonly failoverTimeout: number;
  #ticket = 0;

  constructor(world: World, faults: readonly (Fault | SharedFault)[], failoverTimeout: number) {
    this.world = world;
    this.faults = faults;
    this.failoverTimeout = failoverTimeout;
  }

  protected abstract client(): void;
  protected abstract writeTo(node: Node): void;
  protected abstract injectFault(fault: Fault, node: Node): void;
  protected abstract heal(): void;

  /**
   * Runs for `steps` core steps. Faults start after a delay, so that a leader can be elected first.
   */
  protected run(steps: number, faultsAfter: number): void {
    const { world } = this;
    let live = true;
    const client = () => {
      if (!live) return;
      this.client();
      world.after(world.random.between(5, world.swarm.clientGapMax), client);
    };
    const fault = () => {
      if (!live) return;
      if (this.faults.length > 0) this.#injectShared(world.random.pick(this.faults));
      world.after(world.random.between(50, 800), fault);
    };
    client();
    this.begin(() => live);
    world.after(faultsAfter, fault);
    while (world.steps < steps && world.turn()) {}
    live = false;
  }

  /** Hook that starts additional activity, which must stop when `isLive` returns false. */
  protected begin(_isLive: () => boolean): void {}

  /** Picks a running node, usually one that believes it is the leader, stale or not. */
  protected pickNode(): Node | undefined {
    const { world } = this;
    const up = [...world.nodes.values()].filter((node) => node.up);
    const leaders = up.filter((node) => node.state.lead !== null);
    if (leaders.length > 0 && world.random.chance(3, 4)) return world.random.pick(leaders);
    return up.length === 0 ? undefined : world.random.pick(up);
  }

  /** Registers a client request with the checker and returns its ticket. */
  protected openTicket(node: Node, kind: RequestKind, payload: Uint8Array | null): number {
    this.#ticket += 1;
    this.world.checker.open(this.#ticket, { kind, node: node.id, payload });
    return this.#ticket;
  }

  #injectShared(fault: Fault | SharedFault): void {
    const { world } = this;
    const { random } = world;
    const nodes = [...world.nodes.values()];
    const node = random.pick(nodes);
    const end = world.now + random.between(100, 4 * this.failoverTimeout);
    if (fault === "crash") world.crash(random.chance(1, 2) ? (this.pickNode() ?? node) : node);
    else if (fault === "restart") for (const one of nodes) world.boot(one);
    else if (fault === "cut") this.#cut();
    else if (fault === "heal") this.heal();
    else if (fault === "pause") (this.pickNode() ?? node).pausedUntil = end;
    else if (fault === "slow_disk") node.slowUntil = end;
    else if (fault === "compact") world.compact(node);
    else if (fault === "flush")
      node.appliedDurable = random.between(node.appliedDurable, node.applied);
    else if (fault === "log_full") this.#full(node, "logFull");
    else if (fault === "storage_full") this.#full(node, "storageFull");
    else this.injectFault(fault as Fault, node);
  }

  #cut(): void {
    const { random, ids, cuts } = this.world;
    const one = random.pick(ids);
    const shape = random.below(5);
    const halves = new Map(ids.map((id) => [id, random.chance(1, 2)]));
    for (const from of ids) {
      for (const to of ids) {
        if (from === to) continue;
        const isolated = from === one || to === one;
        const cut =
          (shape === 0 && isolated) ||
          (shape === 1 && from === one) ||
          (shape === 2 && to === one) ||
          (shape === 3 && halves.get(from) !== halves.get(to)) ||
          (shape === 4 && isolated && random.chance(1, 2));
        if (cut) cuts.add(`${from}>${to}`);
      }
    }
  }

  #full(node: Node, which: "logFull" | "storageFull"): void {
    const { world } = this;
    node[which] = true;
    world.after(world.random.between(100, 2 * this.failoverTimeout), () => this.#empty(node));
  }

  #empty(node: Node): void {
    node.logFull = false;
    node.storageFull = false;
    if (!node.up) return;
    this.world.external(node, { kind: "disk", low: false });
    this.world.external(node, { kind: "apply_retry" });
  }

  /** Ends all faults: restarts every process and restores disks and links. */
  protected endFaults(): void {
    const { world } = this;
    world.faultsEnded = true;
    world.faultsEndedAt = world.now;
    this.heal();
    for (const node of world.nodes.values()) {
      node.pausedUntil = Math.min(node.pausedUntil, world.now);
      node.slowUntil = 0;
      if (node.state.phase === "stopping") world.crash(node);
      world.boot(node);
      this.#empty(node);
    }
  }

  /** Sends writes to the serving leader until one is acknowledged. */
  protected untilAcknowledged(limit: () => number): void {
    const { world } = this;
    const { answers } = world.checker;
    const client = () => {
      const leader = world.serving();
      if (leader !== undefined) this.writeTo(leader);
      if (world.checker.answers === answers) world.after(3 * TICK, client);
    };
    client();
    this.until("acknowledged write", limit(), () => world.checker.answers > answers);
  }

  protected until(what: string, limit: number, holds: () => boolean): void {
    const { world } = this;
    const end = world.now + limit;
    while (!holds()) {
      if (world.now > end || !world.turn()) {
        throw new Violation(`no ${what} after the faults ended`);
      }
    }
  }
}
