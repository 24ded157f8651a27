import type { NodeId } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { hasQuorum } from "../../../pkg/replication/quorum/index.ts";
import type {
  Membership,
  RaftEffect,
  RaftMessage,
  RaftState,
} from "../../../pkg/replication/raft/index.ts";
import type { Persist } from "../cores/log-image.ts";
import { RaftHistory } from "../cores/raft-history.ts";
import { Violation } from "../cores/violation.ts";
import type { RaftImage, SimNode } from "./sim-node.ts";

interface Ticket {
  readonly kind: "write" | "read" | "change";
  readonly node: NodeId;
  readonly payload: Uint8Array | null;
  /** The highest acknowledged write when a strong read began. */
  readonly floor: number;
}

function runsTasks(node: SimNode): boolean {
  if (!node.up || node.state.lead === null || !node.isOnTime()) return false;
  return node.core.view(node.state).taskLeaseTicks > 0;
}

/** Checks the safety properties at every step, with a global view of all nodes. */
export class Checker {
  /** Every leadership so far, as `node/term`. */
  readonly #leaderships = new Set<string>();
  readonly #history = new RaftHistory((text) => {
    throw new Violation(text);
  });
  readonly committed = this.#history.committed;
  readonly #chain = new Map<number, { entry: Entry; prevTerm: number }>();
  readonly #tickets = new Map<number, Ticket>();
  readonly #refused = new Set<Uint8Array>();
  readonly #hard = new Map<string, { term: number; commit: number; votedFor: NodeId | null }>();
  /** Wiped disks, kept to prove that an entry was durable when it was committed. */
  readonly wipedDisks = new Map<string, RaftImage>();
  ackedMax = 0;
  answers = 0;
  reads = 0;

  open(ticket: number, request: Omit<Ticket, "floor">): void {
    this.#tickets.set(ticket, { ...request, floor: this.ackedMax });
  }

  /** Drops the pending requests of a crashed process. */
  forget(node: NodeId): void {
    for (const [ticket, request] of this.#tickets)
      if (request.node === node) this.#tickets.delete(ticket);
  }

  /** Number of pending requests on current members. */
  openTickets({ voters, learners }: Membership): number {
    const ids = new Set([...voters, ...learners].map((member) => member.id));
    return [...this.#tickets.values()].filter((ticket) => ids.has(ticket.node)).length;
  }

  onStep(node: SimNode, before: RaftState, nodes: ReadonlyMap<NodeId, SimNode>): void {
    const after = node.state;
    this.#checkHard(node, after);
    if (runsTasks(node) && [...nodes.values()].some((other) => other !== node && runsTasks(other)))
      throw new Violation(`${node.id} runs leader tasks while another node does`);
    if (after.lost) throw new Violation(`${node.id} reports a lost log, but its disk lost nothing`);
    if (after.role === "leader" && before.role !== "leader") {
      this.#checkElection(node, before, nodes);
      this.#leaderships.add(`${node.id}/${after.hard.term}`);
      this.#history.onLeader(`${node.id}/${node.incarnation}`, after.hard.term, ({ index, term }) =>
        node.live.covers(index, term),
      );
    }
    const hasNewLeader =
      after.role === "follower" && after.leader && after.leader !== before.leader;
    if (hasNewLeader && !this.#leaderships.has(`${after.leader}/${after.hard.term}`))
      throw new Violation(`${node.id} follows ${after.leader}, which never led its term`);
    if (after.hard.commit > before.hard.commit) this.#onCommit(node, nodes, before, after);
  }

  #checkHard(node: SimNode, after: RaftState): void {
    const { term, commit, votedFor } = after.hard;
    const known = this.#hard.get(node.disk);
    if (known !== undefined) {
      if (term < known.term) throw new Violation(`${node.id}: the term decreased to ${term}`);
      const changed = known.votedFor !== null && votedFor !== known.votedFor;
      if (term === known.term && changed) throw new Violation(`${node.id}: the vote changed`);
      if (known.commit > commit)
        throw new Violation(`${node.id}: the commit index decreased to ${commit}`);
    }
    if (
      known === undefined ||
      known.term !== term ||
      known.commit !== commit ||
      known.votedFor !== votedFor
    ) {
      this.#hard.set(node.disk, { term, commit, votedFor });
    }
  }

  /** Resets the monotonicity baseline to the recovered hard state. */
  onBoot(node: SimNode): void {
    const { term, commit, votedFor } = node.live.hard;
    this.#hard.set(node.disk, { term, commit, votedFor });
  }

  /** Checks that a new leader has a quorum of votes and that no other node holds a lease. */
  #checkElection(node: SimNode, before: RaftState, nodes: ReadonlyMap<NodeId, SimNode>): void {
    const { term } = node.state.hard;
    const membership = before.configs.at(-1)?.membership;
    const elected =
      membership !== undefined &&
      hasQuorum(membership, (member) => {
        if (member.id === node.id) return node.durable.hard.votedFor === node.id;
        const disk = member.disk ?? nodes.get(member.id)?.disk;
        return this.#history.voteOf(disk, term) === node.id;
      });
    if (!elected) throw new Violation(`${node.id} leads term ${term} without a quorum of votes`);
    for (const other of nodes.values()) {
      if (other === node || !other.up || other.state.role !== "leader" || !other.isOnTime())
        continue;
      // A late election in an older term can commit nothing, so it does not violate the lease.
      if (other.state.hard.term > term || !other.core.view(other.state).hasLease()) continue;
      throw new Violation(`${node.id} is elected while ${other.id} holds a lease`);
    }
  }

  #onCommit(
    node: SimNode,
    nodes: ReadonlyMap<NodeId, SimNode>,
    before: RaftState,
    after: RaftState,
  ): void {
    for (let index = before.hard.commit + 1; index <= after.hard.commit; index += 1) {
      const entry = node.live.at(index);
      const known = this.committed[index - 1];
      if (entry === undefined) continue;
      if (known === undefined) {
        this.#history.commit(entry, after.hard.term);
        if (this.#refused.has(entry.payload))
          throw new Violation(`refused write ${index} was committed`);
      } else if (!isSame(known.entry, entry)) {
        throw new Violation(`entry ${index} is committed in two versions (${node.id})`);
      }
    }
    if (after.role === "leader" && before.role === "leader") this.#checkQuorum(node, after, nodes);
  }

  /** A committed entry must be durable on a quorum of the disks in the leader's configuration. */
  #checkQuorum(leader: SimNode, state: RaftState, nodes: ReadonlyMap<NodeId, SimNode>): void {
    const index = state.hard.commit;
    const entry = leader.live.at(index);
    const membership = state.configs.at(-1)?.membership;
    if (entry === undefined || membership === undefined) return;
    if (entry.term !== state.hard.term) {
      throw new Violation(
        `entry ${index} of term ${entry.term} commits by counting in a later term`,
      );
    }
    const durable = hasQuorum(membership, (member) => {
      const node = nodes.get(member.id);
      const image =
        node?.disk === member.disk ? node?.durable : this.wipedDisks.get(member.disk ?? "");
      return image?.covers(index, entry.term) === true;
    });
    if (!durable) throw new Violation(`entry ${index} is committed but not durable on a quorum`);
  }

  /** Log Matching: equal index and term imply the same entry and the same preceding term. */
  onPersist(node: SimNode, persist: Persist): void {
    const { state } = node;
    if (state.role === "leader" && persist.truncateFrom !== undefined) {
      throw new Violation(`leader ${node.id} truncates its own log`);
    }
    let prevTerm: number | undefined;
    for (const entry of persist.entries) {
      const before = node.live.at(entry.index - 1)?.term;
      prevTerm ??= entry.index - 1 === node.live.base.index ? node.live.base.term : before;
      const key = entry.index * 2 ** 20 + entry.term;
      const known = this.#chain.get(key);
      if (known === undefined) this.#chain.set(key, { entry, prevTerm: prevTerm ?? 0 });
      else if (!isSame(known.entry, entry) || known.prevTerm !== prevTerm) {
        throw new Violation(`entry ${entry.index} of term ${entry.term} differs on ${node.id}`);
      }
      prevTerm = entry.term;
    }
  }

  onSend(node: SimNode, to: NodeId, body: RaftMessage): void {
    if (body.kind === "vote_response" && body.granted && !body.preVote) {
      this.#onVote(node, to, body.forTerm);
    } else if (body.kind === "vote_request" && !body.preVote) {
      this.#onVote(node, node.id, body.forTerm);
    } else if (body.kind === "append_response" && body.success) {
      if (body.matchIndex > node.durable.last.index) {
        throw new Violation(`${node.id} acknowledges ${body.matchIndex} before it is durable`);
      }
    }
  }

  #onVote({ id, disk: diskId, durable }: SimNode, candidate: NodeId, term: number): void {
    this.#history.onVote({ id, diskId, hard: durable.hard }, candidate, term);
  }

  onApply(node: SimNode, upTo: number): void {
    if (upTo > node.durable.last.index) {
      throw new Violation(`${node.id} applies ${upTo} before it is durable`);
    }
    const known = this.committed[upTo - 1];
    const entry = node.live.at(upTo);
    if (known === undefined || entry === undefined || !isSame(known.entry, entry)) {
      throw new Violation(`${node.id} applies entry ${upTo}, which is not the committed one`);
    }
  }

  onAnswer(node: SimNode, effect: RaftEffect): void {
    if (effect.kind === "answer") {
      const ticket = this.#take(effect.ticket, node);
      const known = this.committed[effect.index - 1]?.entry;
      const isMine = known?.payload === ticket.payload && known?.term === effect.term;
      if (!isMine)
        throw new Violation(`write ${effect.ticket} was acknowledged but is not committed`);
      if (effect.index > node.applied)
        throw new Violation("a write was acknowledged before it was applied");
      this.ackedMax = Math.max(this.ackedMax, effect.index);
      this.answers += 1;
    } else if (effect.kind === "read_ready") {
      const ticket = this.#take(effect.ticket, node);
      this.reads += 1;
      if (node.applied < ticket.floor) {
        throw new Violation(`read at ${node.applied} misses acknowledged write ${ticket.floor}`);
      }
    } else if (effect.kind === "done") this.#take(effect.ticket, node);
    else if (effect.kind === "refuse") {
      for (const number of effect.tickets) {
        const { payload } = this.#take(number, node);
        if (payload === null || effect.code === "COMMIT_UNKNOWN") continue;
        this.#refused.add(payload);
        const happened = this.committed.some((request) => request.entry.payload === payload);
        if (happened) throw new Violation(`write ${number} is committed but was refused`);
      }
    }
  }

  #take(number: number, node: SimNode): Ticket {
    const ticket = this.#tickets.get(number);
    if (ticket === undefined || ticket.node !== node.id) {
      throw new Violation(`ticket ${number} is answered twice`);
    }
    this.#tickets.delete(number);
    return ticket;
  }
}

function isSame(a: Entry, b: Entry): boolean {
  if (a === b) return true;
  if (a.index !== b.index || a.term !== b.term || a.kind !== b.kind) return false;
  if (a.payload === b.payload) return true;
  return a.kind === "config" && a.index === 1 && Buffer.compare(a.payload, b.payload) === 0;
}
