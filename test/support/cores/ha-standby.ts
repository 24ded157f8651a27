import type { NodeId, Position } from "../../../pkg/base/index.ts";
import type { HaEffect, HaInput } from "../../../pkg/replication/ha-standby/core/effects.ts";
import {
  DEFAULT_HA_LIMITS,
  type HaOptions,
} from "../../../pkg/replication/ha-standby/core/options.ts";
import { RULES, type Rules } from "../../../pkg/replication/ha-standby/core/rules.ts";
import type { Stage } from "../../../pkg/replication/ha-standby/core/standby/stage.ts";
import type { HaState } from "../../../pkg/replication/ha-standby/core/state.ts";
import { createHaCore, type HaCore } from "../../../pkg/replication/ha-standby/core/step.ts";
import { type HaMessage, toWalBatch } from "../../../pkg/replication/ha-standby/messages.ts";
import type { Entry, HardState } from "../../../pkg/replication/ports/index.ts";
import type { TermRun } from "../../../pkg/replication/progress/index.ts";
import { at, inEpoch, name, TestArbiter, TICKS } from "./arbiter.ts";

export { at, inEpoch, name, TICKS };

/** A node's initial durable state. */
export interface Disk {
  /** The epoch of each log entry after `base`, the last compacted position. */
  readonly terms?: readonly number[];
  readonly base?: Position;
  readonly epoch?: number;
  readonly votedFor?: string;
  readonly commit?: number;
  readonly applied?: number;
}

export interface TestNode {
  readonly id: NodeId;
  readonly core: HaCore;
  state: HaState;
  hard: HardState;
  base: Position;
  entries: Entry[];
  /** The state that survives a power loss. */
  durable: { readonly hard: HardState; readonly entries: readonly Entry[] };
  effects: HaEffect[];
  /**
   * Sequence numbers of the disk writes that are not durable until the test calls `sync`. Only used
   * when `autoSync` is off.
   */
  unsynced: number[];
  autoSync: boolean;
  /** The log refuses appends for lack of space. */
  isFull: boolean;
  /**
   * When false, the node never finishes applying entries, saving a divergent log tail, or fetching
   * or installing a snapshot.
   */
  completesEffects: boolean;
}

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly body: HaMessage;
}

type Change = Partial<Omit<HaOptions, "id" | "peers">>;

/**
 * An in-memory cluster of hot standby protocol state machines. Disks and the arbiter (the lease
 * service) respond immediately; messages are queued until `deliver`.
 */
export class TestCluster {
  readonly change: Change;
  readonly rules: Partial<Rules>;
  readonly nodes = new Map<NodeId, TestNode>();
  readonly ids: readonly NodeId[];
  readonly arbiter = new TestArbiter();
  readonly cut = new Set<string>();
  /** Messages of this kind are dropped. */
  dropKind: HaMessage["kind"] | null = null;
  messages: Envelope[] = [];

  constructor(ids: readonly string[], change: Change = {}, rules: Partial<Rules> = {}) {
    this.change = change;
    this.rules = rules;
    this.ids = ids.map(name);
  }

  options(id: string, change: Change = {}): HaOptions {
    return {
      id: name(id),
      disk: `${id}-disk`,
      peers: this.ids.filter((other) => other !== id),
      startsAsPrimary: id === this.ids[0],
      arbiter: "lease",
      policy: "consistency",
      syncMode: "semi_sync",
      autoFailover: true,
      ticks: TICKS,
      limits: { ...DEFAULT_HA_LIMITS, skippedEntries: 4 },
      ...this.change,
      ...change,
    };
  }

  boot(id: string, disk: Disk = {}, change: Change = {}): TestNode {
    const base = disk.base ?? { index: at(0), term: inEpoch(0) };
    const entries = (disk.terms ?? []).map(
      (term, offset): Entry => ({
        index: at(base.index + 1 + offset),
        term: inEpoch(term),
        kind: "command",
        payload: new Uint8Array([term, offset]),
      }),
    );
    const epoch = disk.epoch ?? entries.at(-1)?.term ?? base.term;
    const votedFor = disk.votedFor === undefined ? null : name(disk.votedFor);
    const commit = at(disk.commit ?? base.index);
    const hard = { term: inEpoch(epoch), votedFor, commit, epoch };
    return this.#start(this.options(id, change), { hard, base, entries }, disk.applied);
  }

  /** Kills the node; unsynced state is lost. */
  crash(id: string): TestNode {
    const node = this.node(id);
    this.nodes.delete(name(id));
    return node;
  }

  restart(dead: TestNode, change: Change = {}): TestNode {
    const { base, durable } = dead;
    return this.#start(this.options(dead.id, change), { base, ...durable }, dead.state.applied);
  }

  #start(
    options: HaOptions,
    disk: Pick<TestNode["durable"], "hard" | "entries"> & Pick<TestNode, "base">,
    appliedIndex: number = disk.base.index,
  ): TestNode {
    const core = createHaCore(options, { ...RULES, ...this.rules });
    const { hard, base, entries } = disk;
    const node: TestNode = {
      id: options.id,
      core,
      state: core.initial,
      hard,
      base,
      entries: [...entries],
      durable: { hard, entries },
      effects: [],
      unsynced: [],
      autoSync: true,
      isFull: false,
      completesEffects: true,
    };
    this.nodes.set(options.id, node);
    const terms: TermRun[] = [];
    for (const { index, term } of entries) {
      if (terms.at(-1)?.term !== term) terms.push({ first: index, term });
    }
    const last = entries.at(-1) ?? base;
    const applied = entries.find(({ index }) => index === appliedIndex) ?? base;
    this.input(options.id, {
      kind: "recovered",
      hard,
      base,
      last: { index: last.index, term: last.term },
      applied: { index: applied.index, term: applied.term },
      terms,
    });
    return node;
  }

  node(id: string): TestNode {
    const node = this.nodes.get(name(id));
    if (node === undefined) throw new Error(`${id} is not running`);
    return node;
  }

  state(id: string): HaState {
    return this.node(id).state;
  }

  stage(id: string): Stage {
    return this.view(id).stage;
  }

  view(id: string) {
    const { core, state } = this.node(id);
    return core.view(state);
  }

  input(id: string, input: HaInput): readonly HaEffect[] {
    const node = this.node(id);
    const step = node.core.step(node.state, input);
    node.core.assertInvariants(step.state);
    node.state = step.state;
    node.effects.push(...step.effects);
    const followUps: HaInput[] = [];
    for (const effect of step.effects) this.#execute(node, effect, followUps);
    for (const next of followUps) if (this.nodes.get(node.id) === node) this.input(id, next);
    return step.effects;
  }

  #execute(node: TestNode, effect: HaEffect, followUps: HaInput[]): void {
    if (effect.kind === "persist") this.#persist(node, effect, followUps);
    else if (effect.kind === "send") {
      this.messages.push({ from: node.id, to: effect.to, body: effect.body });
    } else if (effect.kind === "send_entries") {
      const { to, term, from, upTo } = effect;
      const entries = node.entries.filter((one) => one.index >= from && one.index <= upTo);
      const body = toWalBatch(effect, entries);
      this.messages.push({ from: node.id, to, body });
      followUps.push({ kind: "sent", to, term, upTo, bytes: 1, compacted: false });
    } else if (effect.kind === "echo") followUps.push({ kind: "echoed", seq: effect.seq });
    else if (effect.kind === "ask_arbiter") {
      const { id, request } = effect;
      const answer = this.arbiter.handle({ from: node.id, id, request });
      if (answer !== undefined && request.op !== "release") {
        followUps.push({ kind: "arbiter", id, answer });
      }
    } else if (node.completesEffects) this.#completeEffect(node, effect, followUps);
  }

  #persist(
    node: TestNode,
    effect: Extract<HaEffect, { kind: "persist" }>,
    followUps: HaInput[],
  ): void {
    const { seq, truncateFrom = Number.POSITIVE_INFINITY, hard = node.hard } = effect;
    node.hard = hard;
    const kept = node.entries.filter(({ index }) => index < truncateFrom);
    const [first] = effect.entries;
    const refused = first !== undefined && node.isFull;
    node.entries = refused ? kept : [...kept, ...effect.entries];
    if (refused) followUps.push({ kind: "persist_refused", seq, from: first.index });
    node.unsynced.push(seq);
    if (node.autoSync) followUps.push(this.#sync(node));
  }

  #sync(node: TestNode): HaInput {
    const seq = node.unsynced.at(-1) ?? 0;
    node.unsynced = [];
    node.durable = { hard: node.hard, entries: node.entries };
    return { kind: "persisted", seq, upTo: node.entries.at(-1)?.index ?? node.base.index };
  }

  #completeEffect(node: TestNode, effect: HaEffect, followUps: HaInput[]): void {
    if (effect.kind === "apply") {
      const term = node.entries.find(({ index }) => index === effect.upTo)?.term ?? node.base.term;
      followUps.push({ kind: "applied", upTo: { index: effect.upTo, term } });
    } else if (effect.kind === "salvage") followUps.push({ kind: "salvaged", id: effect.id });
    else if (effect.kind === "full_sync") {
      const { from, epoch } = effect;
      const source = this.nodes.get(from);
      if (source === undefined) return;
      const index = source.state.applied;
      const term = source.entries.find((one) => one.index === index)?.term ?? source.base.term;
      followUps.push({ kind: "copy_received", from, epoch, position: { index, term } });
    } else if (effect.kind === "install") {
      const { position } = effect;
      node.base = position;
      node.entries = [];
      node.hard = { ...node.hard, commit: position.index };
      node.durable = { hard: node.hard, entries: [] };
      followUps.push({ kind: "installed", position });
    }
  }

  /** Makes all pending disk writes of the node durable. */
  sync(id: string): void {
    const node = this.node(id);
    if (node.unsynced.length > 0) this.input(id, this.#sync(node));
  }

  message(from: string, to: string, body: HaMessage): readonly HaEffect[] {
    return this.input(to, { kind: "message", from: name(from), body });
  }

  /** Delivers messages until the queue is empty. Messages on a cut link are dropped. */
  deliver(): void {
    for (let count = 0; this.messages.length > 0; count += 1) {
      if (count > 10_000) throw new Error("endless message loop");
      const { from, to, body } = this.messages.shift() as Envelope;
      if (this.cut.has(`${from}>${to}`) || !this.nodes.has(to)) continue;
      if (body.kind !== this.dropKind) this.message(from, to, body);
    }
  }

  /** Advances time for the arbiter and for the given nodes (default: all running nodes). */
  tick(times = 1, ids?: readonly string[]): void {
    for (let count = 0; count < times; count += 1) {
      this.arbiter.now += 1;
      for (const id of ids ?? [...this.nodes.keys()]) this.input(id, { kind: "tick" });
      this.deliver();
    }
  }

  /** Ticks until the condition holds; throws after `ticksMax`. */
  until(holds: () => boolean, what: string, ticksMax = 200): void {
    for (let count = 0; !holds(); count += 1) {
      if (count >= ticksMax) throw new Error(`not within ${ticksMax} ticks: ${what}`);
      this.tick();
    }
  }

  /**
   * Starts all nodes on empty disks, and waits until the first is primary and the others are
   * streaming.
   */
  bootstrap(): this {
    for (const id of this.ids) this.boot(id);
    const [first, ...others] = this.ids as readonly [NodeId, ...NodeId[]];
    const streams = () => others.every((id) => this.stage(id) === "streaming");
    this.until(() => this.stage(first) === "promoted" && streams(), "everybody streams");
    for (const node of this.nodes.values()) node.effects = [];
    return this;
  }

  isolate(id: string): void {
    for (const other of this.ids) {
      this.cut.add(`${other}>${id}`);
      this.cut.add(`${id}>${other}`);
    }
  }

  propose(id: string, ...tickets: number[]): readonly HaEffect[] {
    const proposals = tickets.map((ticket) => ({ ticket, payload: new Uint8Array([ticket]) }));
    return this.input(id, { kind: "propose", proposals });
  }

  /**
   * Returns the node's responses to client requests since the last call, as strings. For example,
   * `answer 1` means that request 1 got its result, and `refuse 2 NO_LEADER` that request 2 was
   * refused.
   */
  responses(id: string): string[] {
    const { effects } = this.node(id);
    const responses = effects.flatMap((effect): string[] => {
      if (effect.kind === "refuse") {
        return effect.tickets.map((ticket) => `refuse ${ticket} ${effect.code}`);
      }
      const kinds = ["answer", "hold", "settle", "done", "read_ready"];
      return "ticket" in effect && kinds.includes(effect.kind)
        ? [`${effect.kind} ${effect.ticket}`]
        : [];
    });
    this.node(id).effects = effects.filter(({ kind }) => kind === "note");
    return responses;
  }

  notes(id: string): string[] {
    return this.node(id).effects.flatMap((one) => (one.kind === "note" ? [one.event] : []));
  }

  /**
   * The actions (effects) of one kind that the node has requested since `responses` was last
   * called.
   */
  effectsOf<Kind extends HaEffect["kind"]>(id: string, kind: Kind) {
    const isOne = (one: HaEffect): one is Extract<HaEffect, { kind: Kind }> => one.kind === kind;
    return this.node(id).effects.filter(isOne);
  }

  /** Queued messages of one kind. */
  queued<Kind extends HaMessage["kind"]>(kind: Kind) {
    const isOne = (one: HaMessage): one is Extract<HaMessage, { kind: Kind }> => one.kind === kind;
    return this.messages.map(({ body }) => body).filter(isOne);
  }

  terms(id: string): readonly number[] {
    return this.node(id).entries.map(({ term }) => term);
  }
}
