import type { LogIndex, NodeId, Position } from "../../../pkg/base/index.ts";
import type { SendEntries } from "../../../pkg/replication/core/sending.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import { Timeline } from "../support/timeline.ts";
import type { Persist } from "./log-image.ts";
import {
  DRIVER_STALL,
  type InputOf,
  type SharedEffect,
  type SimKind,
  type SimProcess,
  TICK,
} from "./sim-process.ts";
import type { WorldSwarm } from "./swarm.ts";

/**
 * Links are reset when the faults end, so messages delayed this many ticks past that are dropped.
 */
const STUCK_TICKS = 10;

/** Checks the safety properties at every step, with a global view of all nodes. */
export interface WorldChecker<K extends SimKind, Node> {
  onBoot(node: Node): void;
  /** Drops the pending requests of a crashed process. */
  forget(id: NodeId): void;
  onPersist(node: Node, persist: Persist): void;
  onSend(node: Node, to: NodeId, body: K["message"]): void;
  onApply(node: Node, upTo: number): void;
}

/** A simulation of cores, their disks and the network, in virtual time and from one seed. */
export abstract class CoreWorld<K extends SimKind, Node extends SimProcess<K>> {
  readonly swarm: WorldSwarm;
  readonly random: SeededRandom;
  readonly time: Timeline;
  abstract readonly checker: WorldChecker<K, Node>;
  readonly nodes = new Map<NodeId, Node>();
  readonly cuts = new Set<string>();
  readonly notes = new Map<string, number>();
  steps = 0;
  faultsEnded = false;
  faultsEndedAt = 0;
  trace = 0;

  readonly ids: readonly NodeId[];

  constructor(
    swarm: WorldSwarm,
    random: SeededRandom,
    count: number,
    time: Timeline = new Timeline(),
  ) {
    this.swarm = swarm;
    this.random = random;
    this.time = time;
    this.ids = Array.from({ length: count }, (_, at) => `n${at + 1}` as NodeId);
  }

  /** Observes a step after its `persist` and before its other effects are executed. */
  protected abstract onStep(node: Node, before: K["state"], input: InputOf<K>): void;
  protected abstract carryOut(node: Node, effect: K["effect"]): void;
  protected abstract toMessage(effect: SendEntries, entries: readonly Entry[]): K["message"];
  /** Delivers the `sent` input that results from `send_entries`. */
  protected abstract reportSent(node: Node, input: InputOf<K>): void;
  /** `node.applied` advanced from `before`. */
  protected abstract onApplied(node: Node, before: number): void;

  get now(): number {
    return this.time.now;
  }

  after(delay: number, run: () => void): void {
    this.time.after(delay, run);
  }

  /** Runs the next event. */
  turn(): boolean {
    return this.time.turn();
  }

  node(id: NodeId): Node {
    return this.nodes.get(id) as Node;
  }

  /** Runs `run` after `delay` unless the process has died. A paused process runs it on resuming. */
  later(node: Node, delay: number, run: () => void): void {
    const { incarnation } = node;
    this.after(delay, () => this.whenAwake(node, incarnation, run));
  }

  protected whenAwake(node: Node, incarnation: number, run: () => void): void {
    if (node.incarnation !== incarnation || !node.up) return;
    if (node.pausedUntil <= this.now) run();
    else this.after(node.pausedUntil - this.now, () => this.whenAwake(node, incarnation, run));
  }

  boot(node: Node): void {
    if (node.up) return;
    const recovered = node.boot();
    this.checker.onBoot(node);
    node.lastTickAt = this.now;
    node.pausedUntil = 0;
    this.onBoot(node);
    this.input(node, recovered);
    this.later(node, this.random.between(1, TICK), () => this.#tick(node));
  }

  protected onBoot(_: Node): void {}

  #tick(node: Node): void {
    this.detectStall(node);
    node.lastTickAt = this.now;
    this.input(node, { kind: "tick" });
    this.onTick(node);
    this.later(node, node.tickUnits, () => this.#tick(node));
  }

  protected onTick(_: Node): void {}

  /** Reports a stall before any other input, as the real driver does. */
  protected detectStall(node: Node): void {
    if (this.now - node.lastTickAt <= DRIVER_STALL) return;
    const missedTicks = Math.ceil((this.now - node.lastTickAt) / TICK);
    node.lastTickAt = this.now;
    this.input(node, { kind: "stalled", missedTicks });
  }

  crash(node: Node): void {
    if (!node.up) return;
    node.crash(this.random);
    this.onCrash(node);
    this.checker.forget(node.id);
  }

  protected abstract onCrash(node: Node): void;

  /** Delivers an external input once the process is awake. */
  external(node: Node, input: InputOf<K>): void {
    this.whenAwake(node, node.incarnation, () => {
      this.detectStall(node);
      this.input(node, input);
    });
  }

  input(node: Node, input: InputOf<K>): void {
    node.queue.push(input);
    if (node.running) return;
    node.running = true;
    try {
      for (let next = node.queue.shift(); next !== undefined; next = node.queue.shift()) {
        this.#step(node, next);
      }
    } finally {
      node.running = false;
    }
  }

  #step(node: Node, input: InputOf<K>): void {
    const before = node.state;
    const step = node.core.step(before, input);
    node.state = step.state;
    this.steps += 1;
    const effects = step.effects as readonly (SharedEffect<K["message"]> | K["effect"])[];
    for (const effect of effects) {
      if (effect.kind === "persist") this.#persist(node, effect as Persist);
    }
    node.core.assertInvariants(step.state);
    this.onStep(node, before, input);
    for (const effect of effects) this.#carryOut(node, effect);
    this.onStepped(node);
    this.trace = (Math.imul(this.trace, 31) + effects.length + node.state.log.last) | 0;
  }

  protected onStepped(_: Node): void {}

  #carryOut(node: Node, effect: SharedEffect<K["message"]> | K["effect"]): void {
    const shared = effect as SharedEffect<K["message"]>;
    switch (shared.kind) {
      case "persist":
        return;
      case "send":
        this.checker.onSend(node, shared.to, shared.body);
        this.#send(node, shared.to, shared.body);
        return;
      case "send_entries":
        this.#sendEntries(node, shared);
        return;
      case "apply":
        this.checker.onApply(node, shared.upTo);
        this.later(node, this.random.between(1, 30), () => this.#apply(node, shared.upTo));
        return;
      case "note":
        this.notes.set(shared.event, (this.notes.get(shared.event) ?? 0) + 1);
        return;
      default:
        this.carryOut(node, effect);
    }
  }

  #persist(node: Node, effect: Persist): void {
    const first = effect.entries[0];
    const refused = first !== undefined && node.logFull && this.random.chance(1, 2);
    const taken = refused ? { ...effect, entries: [] } : effect;
    this.checker.onPersist(node, taken);
    node.live.take(taken);
    node.pending.push(taken);
    node.issuedSeq = effect.seq;
    if (refused) {
      node.queue.unshift({ kind: "persist_refused", seq: effect.seq, from: first.index });
    }
    this.#sync(node);
  }

  /** Models group commit: one sync at a time, and persists issued meanwhile share the next. */
  #sync(node: Node): void {
    const seq = node.issuedSeq;
    if (node.syncing || seq === node.reportedSeq) return;
    node.syncing = true;
    const slow = node.slowUntil > this.now ? node.slowUntil - this.now : 0;
    this.later(node, slow + this.random.between(1, this.swarm.syncMax), () => {
      node.syncing = false;
      node.reportedSeq = seq;
      this.flushPending(node, seq);
      this.input(node, { kind: "persisted", seq, upTo: node.durable.last.index });
      this.#sync(node);
    });
  }

  protected flushPending(node: Node, seq: number): void {
    while (node.pending.length > 0 && (node.pending[0]?.seq ?? 0) <= seq) {
      const op = node.pending.shift();
      if (op !== undefined) node.durable.take(op);
    }
  }

  #apply(node: Node, upTo: number): void {
    if (node.storageFull && this.random.chance(1, 3)) {
      node.applied = this.random.between(node.appliedDurable, node.applied);
      this.input(node, { kind: "apply_refused", position: this.position(node) });
      return;
    }
    const before = node.applied;
    const part = this.random.chance(1, 4) ? this.random.between(before, upTo) : upTo;
    node.applied = Math.max(before, part);
    this.onApplied(node, before);
    this.input(node, { kind: "applied", upTo: this.position(node) });
    if (part < upTo) this.later(node, 5, () => this.#apply(node, upTo));
  }

  protected position(node: Node): Position {
    const entry = node.live.at(node.applied);
    return { index: node.applied as LogIndex, term: entry?.term ?? node.live.base.term };
  }

  #send(node: Node, to: NodeId, body: K["message"]): void {
    const { swarm, random } = this;
    const from = node.id;
    if (!this.nodes.has(to)) return;
    const copies = !this.faultsEnded && random.chance(...swarm.duplicate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy += 1) {
      if (!this.faultsEnded && random.chance(...swarm.loss)) continue;
      const spike =
        !this.faultsEnded && random.chance(...swarm.spike) ? random.below(swarm.spikeMax) : 0;
      this.after(random.between(2, swarm.delayMax) + spike, () => {
        const stuck =
          this.faultsEnded && spike > 0 && this.now > this.faultsEndedAt + STUCK_TICKS * TICK;
        if (stuck || this.cuts.has(`${from}>${to}`)) return;
        const target = this.node(to);
        if (target.up) this.external(target, { kind: "message", from, body });
        else this.onHostDown(node, to);
      });
    }
  }

  /** Called when a message reaches a host whose process is down. */
  protected onHostDown(_from: Node, _to: NodeId): void {}

  #sendEntries(node: Node, effect: SendEntries): void {
    const { to, term, from } = effect;
    const entries: Entry[] = [];
    let bytes = 0;
    const compacted = from <= node.live.base.index && from <= effect.upTo;
    for (let index: number = from; !compacted && index <= effect.upTo; index += 1) {
      const entry = node.live.at(index);
      const size = entry?.payload.length ?? 0;
      if (entry === undefined || entries.length >= effect.entriesMax) break;
      if (bytes > 0 && bytes + size > effect.bytesMax) break;
      bytes += size;
      entries.push(entry);
    }
    const upTo = (from + entries.length - 1) as LogIndex;
    if (!compacted) this.#send(node, to, this.toMessage(effect, entries));
    this.reportSent(node, { kind: "sent", to, term, upTo, bytes, compacted });
  }

  /** Installs a snapshot at `position` in the state machine and both log images. */
  protected replaceState(node: Node, position: Position, put: (image: K["image"]) => void): void {
    this.flushPending(node, Number.POSITIVE_INFINITY);
    put(node.live);
    put(node.durable);
    node.applied = position.index;
    node.appliedDurable = position.index;
  }

  /** Compacts the log of a running node up to `upTo`. */
  protected compactUpTo(node: Node, upTo: number): void {
    if (upTo <= node.live.base.index) return;
    this.flushPending(node, Number.POSITIVE_INFINITY);
    node.live.compact(upTo);
    node.durable.compact(upTo);
    this.input(node, { kind: "compacted", base: node.live.base });
  }

  /** The leader with the highest term. */
  leader(): Node | undefined {
    let best: Node | undefined;
    for (const node of this.nodes.values()) {
      if (!node.up || node.state.lead === null) continue;
      if (best === undefined || node.state.hard.term > best.state.hard.term) best = node;
    }
    return best;
  }

  /** The leader, if it accepts writes. */
  serving(): Node | undefined {
    const leader = this.leader();
    return leader?.isServing() === true ? leader : undefined;
  }
}
