import type { NodeId } from "../../../pkg/base/index.ts";
import type { HaEffect, HaInput, HaState } from "../../../pkg/replication/ha-standby/core/index.ts";
import type { HaMessage } from "../../../pkg/replication/ha-standby/messages.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import type { Persist } from "../cores/log-image.ts";
import { Violation } from "../cores/violation.ts";
import type { SimArbiter } from "./arbiter.ts";
import type { SimNode } from "./sim-node.ts";
import type { Swarm } from "./swarm.ts";

interface Acked {
  readonly entry: Entry;
  readonly by: NodeId;
  /** Its loss is permitted by the sync mode or by a forced promotion. */
  excused: boolean;
  /**
   * Every standby that had received it lost it in a crash, so only its primary has it until it is
   * replicated again.
   */
  fragile: boolean;
}

interface Ticket {
  readonly kind: "write" | "read" | "order";
  readonly node: NodeId;
  readonly payload: Uint8Array | null;
  /** For a read: the newest write acknowledged before it began. */
  readonly floor: Entry | null;
}

/** Checks the safety invariants after every step, with a global view that no node has. */
export class Checker {
  readonly swarm: Swarm;
  readonly nodes: ReadonlyMap<NodeId, SimNode>;
  readonly arbiter: SimArbiter;
  /** All acknowledged writes, in acknowledgement order. */
  readonly acked: Acked[] = [];
  readonly salvaged = new Set<Uint8Array>();
  readonly #primaries = new Map<number, string>();
  readonly #chain = new Map<number, { entry: Entry; prevTerm: number }>();
  readonly #tickets = new Map<number, Ticket>();
  readonly #held = new Map<number, Entry>();
  readonly #refused = new Set<Uint8Array>();
  readonly #hard = new Map<string, { term: number; votedFor: NodeId | null }>();
  /** The newest epoch whose first entry is durable. No epoch serves requests before that. */
  #newest = { epoch: 0, id: "" };
  /**
   * The primary of that epoch, and nodes promoted since that served nothing. Each may take its role
   * back.
   */
  #holders = new Set<string>();
  #wasPrimary = false;
  /**
   * An operator forced a promotion on a node that did not know of a newer epoch, so the history has
   * forked.
   */
  #forked = false;
  /** Entries that a node had received but lost in a crash. */
  readonly #lostInCrash = new Set<Entry>();
  answers = 0;
  reads = 0;
  promotions = 0;
  lostByMode = 0;

  constructor(swarm: Swarm, nodes: ReadonlyMap<NodeId, SimNode>, arbiter: SimArbiter) {
    this.swarm = swarm;
    this.nodes = nodes;
    this.arbiter = arbiter;
  }

  /** Whether the configuration guarantees a single acknowledging primary. */
  get isExclusive(): boolean {
    return this.swarm.arbiter === "lease" || this.swarm.policy === "consistency";
  }

  open(ticket: number, one: Omit<Ticket, "floor">): void {
    const last = this.acked.findLast(({ excused }) => !excused);
    this.#tickets.set(ticket, { ...one, floor: last?.entry ?? null });
  }

  /** Drops the tickets of a crashed node: their callers get no response. */
  forget(node: NodeId): void {
    for (const [ticket, one] of this.#tickets) if (one.node === node) this.#tickets.delete(ticket);
  }

  openTickets(): number {
    return this.#tickets.size;
  }

  onStep(node: SimNode, before: HaState, input: HaInput): void {
    const after = node.state;
    if (input.kind === "message" && input.body.epoch < before.hard.term) {
      const isObeyed = after.follow !== before.follow || after.log.last > before.log.last;
      const { kind } = input.body;
      if (isObeyed && (kind === "heartbeat" || kind === "wal_batch")) {
        throw new Violation(
          `${node.id} accepts stale epoch ${input.body.epoch} from ${input.from}`,
        );
      }
    }
    // One step may acknowledge the last write and then switch over.
    this.#wasPrimary = before.lead !== null || after.lead !== null;
    this.#checkHard(node, after);
    if (after.lost && !before.lost)
      throw new Violation(`${node.id} lost its log without a disk fault`);
    if (after.lead !== null && (before.lead === null || after.hard.term > before.hard.term)) {
      this.#onPrimary(node, before, after);
    }
    const hasBegun = after.lead !== null && after.durable >= after.lead.readyIndex;
    if (hasBegun && after.hard.term > this.#newest.epoch) {
      this.#newest = { epoch: after.hard.term, id: node.id };
      this.#holders = new Set([node.id]);
    }
  }

  #checkHard(node: SimNode, after: HaState): void {
    const { term, votedFor } = after.hard;
    const known = this.#hard.get(node.disk);
    if (known !== undefined) {
      if (term < known.term) throw new Violation(`${node.id}: the epoch decreased to ${term}`);
      const changed = known.votedFor !== null && votedFor !== known.votedFor;
      if (term === known.term && changed)
        throw new Violation(`${node.id}: epoch ${term} was assigned twice`);
    }
    if (known?.term !== term || known.votedFor !== votedFor) {
      this.#hard.set(node.disk, { term, votedFor });
    }
  }

  /** Resets the node's expected hard state to what survived on its disk. */
  onBoot(node: SimNode): void {
    const { term, votedFor } = node.live.hard;
    this.#hard.set(node.disk, { term, votedFor });
  }

  /**
   * Records the unsynced entries that a crash loses, and marks acknowledged writes that no other
   * standby has.
   */
  onCrash(node: SimNode): void {
    for (const entry of node.live.entries) {
      if (!node.durable.holds(entry)) this.#lostInCrash.add(entry);
    }
    if (this.swarm.syncMode === "sync") return;
    for (const one of this.acked.slice(-200)) {
      const { entry } = one;
      if (!node.live.holds(entry) || node.durable.holds(entry)) continue;
      const others = [...this.nodes.values()].filter((other) => other !== node);
      const has = (other: SimNode) => (other.up ? other.live : other.durable).holds(entry);
      if (!others.some((other) => other.id !== one.by && has(other))) one.fragile = true;
    }
  }

  /** Called periodically: a write that is durable on every node is no longer fragile. */
  onPause(): void {
    const nodes = [...this.nodes.values()];
    for (const one of this.acked.slice(-400)) {
      if (one.fragile && nodes.every(({ durable }) => durable.holds(one.entry))) {
        one.fragile = false;
      }
    }
  }

  #onPrimary(node: SimNode, before: HaState, after: HaState): void {
    const epoch = after.hard.term;
    const known = this.#primaries.get(epoch);
    const key = `${node.id}/${node.incarnation}`;
    if (known !== undefined && known !== key)
      throw new Violation(`${known} and ${key} both lead ${epoch}`);
    this.#primaries.set(epoch, key);
    this.promotions += 1;
    const promotionReason = before.claim?.promotionReason ?? null;
    const forced = isLossAccepted(before.claim) || this.arbiter.forced;
    this.arbiter.forced = false;
    if (before.claim?.othersStopped === true && epoch < this.#newest.epoch) this.#forked = true;
    if (promotionReason === "follow" && !node.contact) {
      throw new Violation(`${node.id} is promoted without contact with a primary since it started`);
    }
    if (promotionReason === "follow") this.#checkFenced(node, before.claim);
    if (promotionReason === "own" && this.isExclusive && this.#newest.epoch > 0) {
      const { before: id } = this.arbiter;
      const isHolder = id === null ? this.#holders.has(node.id) : id === node.id;
      if (!isHolder)
        throw new Violation(
          `${node.id} returns as last primary, but that is ${id ?? this.#newest.id}`,
        );
    }
    this.#holders.add(node.id);
    this.#checkLoss(node, forced, promotionReason === "own");
  }

  /**
   * In `semi_sync` mode any other in-sync standby may be the only one with an acknowledged write.
   */
  #checkFenced(node: SimNode, attempt: HaState["claim"]): void {
    if (this.swarm.arbiter !== "lease" || this.swarm.syncMode !== "semi_sync") return;
    const { holder, inSync } = attempt?.record ?? { holder: node.id, inSync: [] };
    const needed = inSync.filter((id) => id !== node.id && id !== holder);
    const missing = needed.filter((id) => attempt?.fenced.has(id) !== true);
    if (holder !== node.id && missing.length > 0) {
      throw new Violation(`${node.id} is promoted without a fence response from ${missing.join()}`);
    }
  }

  /** Checks that a new primary has every acknowledged write whose loss is not permitted. */
  #checkLoss(node: SimNode, forced: boolean, isLastPrimary: boolean): void {
    for (const one of this.acked) {
      const { index, term } = one.entry;
      if (one.excused || node.live.holds(one.entry)) continue;
      const isDisk = isLastPrimary && one.by === node.id && !this.wiped.has(one.entry.payload);
      if (!isDisk && (one.fragile || this.#mayLose(one, forced))) {
        one.excused = true;
        this.lostByMode += 1;
        continue;
      }
      throw new Violation(`${node.id} leads without acknowledged write ${index} of epoch ${term}`);
    }
  }

  /**
   * A loss is permitted by a forced promotion, the sync mode, a wiped disk or the availability
   * policy.
   */
  #mayLose({ entry }: Acked, forced: boolean): boolean {
    const { syncMode, arbiter, policy, fallbackTicks } = this.swarm;
    if (forced || this.#forked || syncMode === "async") return true;
    const isKept = [...this.nodes.values()].some(({ durable }) => durable.holds(entry));
    if (!isKept && this.wiped.has(entry.payload)) return true;
    if (arbiter === "lease" || policy === "consistency") return false;
    return syncMode === "semi_sync" || fallbackTicks !== null;
  }

  /**
   * Log matching: on every node, the same index and epoch imply the same entry and the same
   * predecessor.
   */
  onPersist(node: SimNode, persist: Persist): void {
    const { truncateFrom } = persist;
    if (truncateFrom !== undefined) {
      if (node.state.lead !== null) throw new Violation(`primary ${node.id} truncates its own log`);
      if (truncateFrom <= node.applied) throw new Violation(`${node.id} truncates applied entries`);
      this.#onDropped(node, truncateFrom);
    }
    let prevTerm: number | undefined;
    for (const entry of persist.entries) {
      const before = node.live.at(entry.index - 1)?.term;
      prevTerm ??= entry.index - 1 === node.live.base.index ? node.live.base.term : before;
      const key = entry.index * 2 ** 20 + entry.term;
      const known = this.#chain.get(key);
      if (known === undefined) this.#chain.set(key, { entry, prevTerm: prevTerm ?? 0 });
      else if (known.entry.payload !== entry.payload || known.prevTerm !== prevTerm) {
        throw new Violation(`entry ${entry.index} of epoch ${entry.term} differs on ${node.id}`);
      }
      prevTerm = entry.term;
    }
  }

  /** A client's write must be in a salvage file before it is truncated. */
  #onDropped(node: SimNode, from: number): void {
    for (const entry of node.live.entries) {
      if (entry.index < from || entry.kind === "noop") continue;
      if (!this.salvaged.has(entry.payload)) {
        throw new Violation(`${node.id} drops entry ${entry.index} that is in no salvage file`);
      }
    }
  }

  onSend(node: SimNode, _to: NodeId, body: HaMessage): void {
    const { hard, last } = node.durable;
    if (body.kind === "fence_response" && body.fenced && hard.term < body.forEpoch) {
      throw new Violation(`${node.id} answers a fence before the epoch is durable`);
    }
    if (
      body.kind === "heartbeat_response" ||
      body.kind === "wal_ack" ||
      body.kind === "heartbeat"
    ) {
      if (hard.term < body.epoch)
        throw new Violation(`${node.id} sends a message before its epoch is durable`);
    }
    if (body.kind === "wal_ack" || body.kind === "heartbeat_response") {
      if (body.durable > last.index) {
        throw new Violation(`${node.id} acknowledges ${body.durable} before it is durable`);
      }
      if (body.received > node.live.last.index)
        throw new Violation(`${node.id} reports entries that it has not received`);
    }
  }

  onApply(node: SimNode, upTo: number): void {
    if (upTo > node.durable.last.index)
      throw new Violation(`${node.id} applies entries that are not durable`);
  }

  onAnswer(node: SimNode, effect: HaEffect): void {
    if (effect.kind === "refuse") {
      for (const ticket of effect.tickets) this.#onRefused(ticket, effect.code);
    } else if (effect.kind === "answer") this.#onWritten(node, effect.ticket, effect.index);
    else if (effect.kind === "hold") this.#hold(node, effect.ticket, effect.index);
    else if (effect.kind === "settle") this.#onSettled(node, effect.ticket);
    else if (effect.kind === "read_ready") this.#onRead(node, effect.ticket, effect.index);
    else if (effect.kind === "done") this.#tickets.delete(effect.ticket);
  }

  #onRefused(ticket: number, code: string): void {
    const one = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    this.#held.delete(ticket);
    if (one?.kind === "write" && one.payload !== null && code !== "COMMIT_UNKNOWN") {
      this.#refused.add(one.payload);
    }
  }

  #written(node: SimNode, ticket: number, index: number): Entry | undefined {
    const one = this.#tickets.get(ticket);
    if (one === undefined) throw new Violation(`ticket ${ticket} is answered twice`);
    const entry = node.live.at(index);
    if (entry === undefined || entry.payload !== one.payload) {
      throw new Violation(
        `ticket ${ticket} is answered with entry ${index}, which is another write`,
      );
    }
    if (this.#refused.has(entry.payload)) throw new Violation("a refused write was answered");
    return entry;
  }

  #hold(node: SimNode, ticket: number, index: number): void {
    const entry = this.#written(node, ticket, index);
    if (entry !== undefined) this.#held.set(ticket, entry);
  }

  #onWritten(node: SimNode, ticket: number, index: number): void {
    const entry = this.#written(node, ticket, index);
    if (entry !== undefined) this.#acknowledge(node, ticket, entry);
  }

  #onSettled(node: SimNode, ticket: number): void {
    const entry = this.#held.get(ticket);
    if (entry === undefined) throw new Violation(`ticket ${ticket} is settled and was not held`);
    this.#acknowledge(node, ticket, entry);
  }

  #acknowledge(node: SimNode, ticket: number, entry: Entry): void {
    this.#tickets.delete(ticket);
    this.#held.delete(ticket);
    if (!this.#wasPrimary) throw new Violation(`${node.id} acknowledges as a standby`);
    if (!node.durable.holds(entry)) {
      throw new Violation(`${node.id} acknowledges ${entry.index} before it is durable`);
    }
    this.#checkSinglePrimary(node);
    this.#checkSet(node, entry);
    this.acked.push({ entry, by: node.id, excused: false, fragile: false });
    this.answers += 1;
  }

  /**
   * Checks the sync mode's guarantee against the in-sync set that the arbiter holds at this
   * instant.
   */
  #checkSet(node: SimNode, entry: Entry): void {
    const { syncMode, arbiter } = this.swarm;
    const { holder, epoch, inSync } = this.arbiter;
    const isHolder = holder === node.id && epoch === node.state.hard.term;
    if (arbiter !== "lease" || syncMode === "async" || !isHolder) return;
    const others = [...this.nodes.values()].filter(
      (other) => other !== node && inSync.includes(other.id),
    );
    const isWiped = this.wiped.has(entry.payload);
    const durable = (other: SimNode) => other.durable.holds(entry) || isWiped;
    const received = (other: SimNode) =>
      durable(other) || other.live.holds(entry) || this.#lostInCrash.has(entry);
    const holds = syncMode === "sync" ? others.every(durable) : others.some(received);
    if (others.length > 0 && !holds) {
      throw new Violation(`${node.id} acknowledges ${entry.index}, which the in-sync set lacks`);
    }
  }

  /** No two nodes may have write authority at the same instant. */
  #checkSinglePrimary(node: SimNode): void {
    if (!this.isExclusive) return;
    for (const other of this.nodes.values()) {
      if (other === node || !other.up || !other.isOnTime()) continue;
      if (other.isServing()) throw new Violation(`${node.id} and ${other.id} acknowledge at once`);
    }
  }

  #onRead(node: SimNode, ticket: number, index: number): void {
    const one = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    if (one === undefined) throw new Violation(`read ${ticket} is answered twice`);
    if (node.applied < index) throw new Violation("a read is answered before its index is applied");
    this.#checkSinglePrimary(node);
    this.reads += 1;
    const { floor } = one;
    const seen = floor === null || (floor.index <= node.applied && node.live.holds(floor));
    const lost = this.acked.some(({ entry, excused }) => entry === floor && excused);
    if (!seen && !lost && this.isExclusive) {
      throw new Violation(`a read on ${node.id} misses acknowledged write ${floor?.index}`);
    }
  }

  /**
   * Every acknowledged write is in the final log. A write whose loss was permitted may be in a
   * salvage file instead.
   */
  checkEnd(primary: SimNode): void {
    this.#checkLoss(primary, false, false);
    for (const { entry } of this.acked) {
      if (primary.live.holds(entry) || this.salvaged.has(entry.payload)) continue;
      if (this.wiped.has(entry.payload)) continue;
      throw new Violation(`acknowledged write ${entry.index} of epoch ${entry.term} is lost`);
    }
  }

  /** Payloads that were on wiped disks. */
  readonly wiped = new Set<Uint8Array>();

  onWipe(node: SimNode): void {
    for (const [epoch, key] of this.#primaries) {
      if (key.startsWith(`${node.id}/`)) this.#primaries.delete(epoch);
    }
    if (this.#newest.id === node.id) this.#newest = { epoch: 0, id: "" };
    const { past, entries } = node.durable;
    for (const entry of [...past, ...entries]) this.wiped.add(entry.payload);
    // No remaining node may know the wiped node's newest epoch, so that epoch can be reused.
    const others = [...this.nodes.values()].filter((other) => other !== node);
    const isKept = (entry: Entry) =>
      others.some(({ live, durable }) => live.holds(entry) || durable.holds(entry));
    for (const [key, { entry }] of this.#chain) if (!isKept(entry)) this.#chain.delete(key);
    for (const one of this.acked) {
      if (this.wiped.has(one.entry.payload) && !isKept(one.entry)) one.excused = true;
    }
  }
}

/** A forced promotion accepts data loss only if no safer promotion reason applied. */
export function isLossAccepted(attempt: HaState["claim"]): boolean {
  return (
    attempt?.force === true &&
    (attempt.promotionReason === "order" || attempt.promotionReason === "founding")
  );
}
