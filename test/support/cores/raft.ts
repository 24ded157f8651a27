import type { LogIndex, NodeId, Position, Term } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import type { TermRun } from "../../../pkg/replication/progress/index.ts";
import type { RaftEffect, RaftInput } from "../../../pkg/replication/raft/core/effects.ts";
import {
  decodeMembership,
  encodeMembership,
  type Member,
} from "../../../pkg/replication/raft/core/membership.ts";
import {
  DEFAULT_RAFT_LIMITS,
  type RaftOptions,
} from "../../../pkg/replication/raft/core/options.ts";
import type { RaftState } from "../../../pkg/replication/raft/core/state.ts";
import { createRaftCore, type RaftCore } from "../../../pkg/replication/raft/core/step.ts";
import { type RaftMessage, toAppend } from "../../../pkg/replication/raft/messages.ts";

/** With a 10 ms tick: heartbeat 100 ms, election timeout 1 to 1.5 s, lease 500 ms. */
export const DEFAULT_TICKS: RaftOptions["ticks"] = {
  heartbeatTicks: 10,
  electionTicks: 100,
  leaseTicks: 50,
  driftTicks: 10,
  diskStallTicks: 300,
  transferTicks: 100,
};

export const ELECTION = 10;
export const at = (index: number) => index as LogIndex;
export const inTerm = (term: number) => term as Term;
export const name = (id: string) => id as NodeId;

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly body: RaftMessage;
}

export interface TestNode {
  readonly id: NodeId;
  readonly core: RaftCore;
  state: RaftState;
  entries: Entry[];
  effects: RaftEffect[];
  /**
   * Sequence numbers of the log writes not yet reported as durable. Used only while a test
   * withholds fsync completions to simulate a slow disk.
   */
  unsynced: number[];
  syncs: boolean;
}

/**
 * Test cluster of Raft cores. Disks and state machines respond at once; messages wait for
 * `deliver`.
 */
export class TestCluster {
  readonly nodes = new Map<NodeId, TestNode>();
  readonly cut = new Set<string>();
  messages: Envelope[] = [];
  /** Messages of this kind are dropped. */
  droppedKind: RaftMessage["kind"] | null = null;
  readonly initialVoters: readonly { id: NodeId; address: string }[];

  constructor(ids: readonly string[]) {
    this.initialVoters = ids.map((id) => ({ id: name(id), address: `${id}:1` }));
  }

  options(id: string, overrides: Partial<RaftOptions> = {}): RaftOptions {
    return {
      id: name(id),
      disk: `${id}-disk`,
      seed: id.charCodeAt(id.length - 1),
      bootstrap: false,
      initialVoters: this.initialVoters,
      ticks: {
        heartbeatTicks: 2,
        electionTicks: ELECTION,
        leaseTicks: 6,
        driftTicks: 2,
        diskStallTicks: 20,
        transferTicks: 10,
      },
      limits: DEFAULT_RAFT_LIMITS,
      ...overrides,
    };
  }

  /**
   * Starts a node as a member of an already bootstrapped cluster. Its log holds the configuration
   * at index 1, followed by one entry for each element of `terms`.
   */
  boot(
    id: string,
    terms: readonly number[],
    hard: { term?: number; votedFor?: string } = {},
    overrides: Partial<RaftOptions> = {},
  ): TestNode {
    const members: Member[] = this.initialVoters.map((one) => ({ ...one, disk: `${one.id}-disk` }));
    const payload = encodeMembership({ voters: members, outgoing: [], learners: [] });
    const first: Entry = { index: at(1), term: inTerm(1), kind: "config", payload };
    const rest = terms.map(
      (term, offset): Entry => ({
        index: at(offset + 2),
        term: inTerm(term),
        kind: "command",
        payload: new Uint8Array([term]),
      }),
    );
    return this.start(this.options(id, overrides), [first, ...rest], hard);
  }

  start(
    options: RaftOptions,
    entries: readonly Entry[],
    hard: { term?: number; votedFor?: string } = {},
  ): TestNode {
    const core = createRaftCore(options);
    const node: TestNode = {
      id: options.id,
      core,
      state: core.initial,
      entries: [...entries],
      effects: [],
      unsynced: [],
      syncs: true,
    };
    this.nodes.set(options.id, node);
    const runs: TermRun[] = [];
    for (const entry of entries) {
      if (runs.at(-1)?.term !== entry.term) runs.push({ first: entry.index, term: entry.term });
    }
    const tail = entries.at(-1);
    const last: Position = { index: tail?.index ?? at(0), term: tail?.term ?? inTerm(0) };
    const zero: Position = { index: at(0), term: inTerm(0) };
    const configs = entries.flatMap((entry) => {
      const membership = entry.kind === "config" ? decodeMembership(entry.payload) : undefined;
      return membership === undefined ? [] : [{ index: entry.index, membership }];
    });
    this.input(options.id, {
      kind: "recovered",
      hard: {
        term: inTerm(hard.term ?? last.term),
        votedFor: hard.votedFor === undefined ? null : name(hard.votedFor),
        commit: at(0),
        epoch: 0,
      },
      base: zero,
      last,
      applied: zero,
      terms: runs,
      configs,
    });
    return node;
  }

  node(id: string): TestNode {
    return this.nodes.get(name(id)) as TestNode;
  }

  input(id: string, input: RaftInput): readonly RaftEffect[] {
    const node = this.node(id);
    const step = node.core.step(node.state, input);
    node.core.assertInvariants(step.state);
    node.state = step.state;
    const follow: RaftInput[] = [];
    for (const effect of step.effects) this.#execute(node, effect, follow);
    node.effects.push(...step.effects);
    for (const next of follow) this.input(id, next);
    return step.effects;
  }

  #execute(node: TestNode, effect: RaftEffect, follow: RaftInput[]): void {
    if (effect.kind === "persist") {
      const kept = effect.truncateFrom ?? Number.POSITIVE_INFINITY;
      node.entries = [...node.entries.filter((entry) => entry.index < kept), ...effect.entries];
      if (node.syncs) follow.push({ kind: "persisted", seq: effect.seq, upTo: at(0) });
      else node.unsynced.push(effect.seq);
    } else if (effect.kind === "send") {
      this.messages.push({ from: node.id, to: effect.to, body: effect.body });
    } else if (effect.kind === "send_entries") {
      const { to, term, from, upTo } = effect;
      const entries = node.entries.filter((one) => one.index >= from && one.index <= upTo);
      const body = toAppend(effect, entries);
      this.messages.push({ from: node.id, to, body });
      follow.push({ kind: "sent", to, term, upTo, bytes: 1, compacted: false });
    } else if (effect.kind === "apply") {
      const term = node.entries.find((entry) => entry.index === effect.upTo)?.term ?? inTerm(0);
      follow.push({ kind: "applied", upTo: { index: effect.upTo, term } });
    }
  }

  sync(id: string): void {
    const node = this.node(id);
    const seq = node.unsynced.at(-1);
    node.unsynced = [];
    if (seq !== undefined) this.input(id, { kind: "persisted", seq, upTo: at(0) });
  }

  message(from: string, to: string, body: RaftMessage): readonly RaftEffect[] {
    return this.input(to, { kind: "message", from: name(from), body });
  }

  /** Sends `to` its own entry 1 as leader of `term`, so that it accepts later entries (RA-46). */
  confirmFirstEntry(from: string, to: string, term: number): void {
    const entries = this.node(to).entries.slice(0, 1);
    const start = { prevIndex: at(0), prevTerm: inTerm(0), commit: at(0) };
    this.message(from, to, { kind: "append", term: inTerm(term), entries, ...start });
    this.messages = [];
  }

  /** Delivers messages until none is left. Messages between partitioned nodes are dropped. */
  deliver(): void {
    for (let count = 0; this.messages.length > 0; count += 1) {
      if (count > 10_000) throw new Error("message delivery does not terminate");
      const { from, to, body } = this.messages.shift() as Envelope;
      if (this.cut.has(`${from}>${to}`) || !this.nodes.has(to)) continue;
      if (body.kind === this.droppedKind) continue;
      this.message(from, to, body);
    }
  }

  tick(ids: readonly string[], times = 1): void {
    for (let count = 0; count < times; count += 1) {
      for (const id of ids) this.input(id, { kind: "tick" });
      this.deliver();
    }
  }

  isolate(id: string, direction: "in" | "out" | "both" = "both"): void {
    for (const other of this.nodes.keys()) {
      if (direction !== "out") this.cut.add(`${other}>${id}`);
      if (direction !== "in") this.cut.add(`${id}>${other}`);
    }
  }

  /**
   * Makes node `id` start an election. First expires every node's last leader contact, because a
   * node that recently heard from a leader refuses to vote.
   */
  elect(id: string): void {
    for (const node of this.nodes.values()) {
      node.state = { ...node.state, sinceLeader: ELECTION, electionTimeout: 1_000 };
    }
    const node = this.node(id);
    node.state = { ...node.state, electionElapsed: node.state.electionTimeout };
    this.tick([id]);
  }

  propose(id: string, ...tickets: number[]): readonly RaftEffect[] {
    const proposals = tickets.map((ticket) => ({ ticket, payload: new Uint8Array([ticket]) }));
    return this.input(id, { kind: "propose", proposals });
  }

  /** Returns the node's responses since the last call. */
  takeResponses(id: string): readonly RaftEffect[] {
    const node = this.node(id);
    const kinds = ["answer", "refuse", "done", "read_ready"];
    const found = node.effects.filter((effect) => kinds.includes(effect.kind));
    node.effects = [];
    return found;
  }

  terms(id: string): readonly number[] {
    return this.node(id).entries.map((entry) => entry.term);
  }
}
