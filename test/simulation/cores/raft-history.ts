import type { NodeId } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { decodeMembership, type Membership } from "../../../pkg/replication/raft/index.ts";

/** An entry that some node has committed. */
export interface Committed {
  readonly entry: Entry;
  /** The term of the node that committed it first. */
  readonly knownIn: number;
}

interface Voter {
  readonly id: NodeId;
  readonly diskId: string;
  /** The durable hard state of its disk, if any. */
  readonly hard: { readonly term: number; readonly votedFor: NodeId | null } | undefined;
}

/**
 * The cluster-wide record of votes, leaders and commits, checked against Raft's safety properties.
 */
export class RaftHistory {
  readonly committed: Committed[] = [];
  readonly #leaders = new Map<number, string>();
  readonly #votes = new Map<string, NodeId>();
  readonly #onViolation: (text: string) => void;
  #members: Membership | undefined;

  /** @param onViolation - called for every violation; may throw */
  constructor(onViolation: (text: string) => void) {
    this.#onViolation = onViolation;
  }

  /** The candidate that this disk voted for in `term`. */
  voteOf(diskId: string | undefined, term: number): NodeId | undefined {
    return this.#votes.get(`${diskId}@${term}`);
  }

  /** Checks that there is one vote per term, and that it is durable before it is sent. */
  onVote({ id, diskId, hard }: Voter, candidate: NodeId, term: number): void {
    const isDurable =
      hard !== undefined &&
      (hard.term > term || (hard.term === term && hard.votedFor === candidate));
    if (!isDurable) this.#onViolation(`${id} votes in term ${term} before the vote is durable`);
    const known = this.voteOf(diskId, term);
    if (known !== undefined && known !== candidate) {
      this.#onViolation(`${id} votes for ${known} and ${candidate} in term ${term}`);
    }
    this.#votes.set(`${diskId}@${term}`, candidate);
  }

  /**
   * Checks Election Safety and Leader Completeness.
   * @param leader - the node and its incarnation
   * @param holds - whether the entry is in its log or was compacted
   */
  onLeader(leader: string, term: number, holds: (entry: Entry) => boolean): void {
    const other = this.#leaders.get(term);
    if (other !== undefined && other !== leader) {
      this.#onViolation(`${other} and ${leader} both lead term ${term}`);
    }
    this.#leaders.set(term, leader);
    const newest = this.committed.findLast(({ knownIn }) => knownIn < term);
    if (newest === undefined || holds(newest.entry)) return;
    this.#onViolation(`${leader} leads term ${term} without committed entry ${newest.entry.index}`);
  }

  /** Records the first commit of an entry, by a node in term `knownIn`. */
  commit(entry: Entry, knownIn: number): void {
    if (entry.index !== this.committed.length + 1) {
      this.#onViolation(`commit skips to ${entry.index}`);
    }
    this.committed.push({ entry, knownIn });
    if (entry.kind === "config") this.#onMembers(entry);
  }

  /** Checks that consecutive configurations have overlapping quorums. */
  #onMembers(entry: Entry): void {
    const next = decodeMembership(entry.payload);
    const now = this.#members;
    if (next === undefined) {
      this.#onViolation(`membership ${entry.index} cannot be decoded`);
      return;
    }
    this.#members = next;
    if (now === undefined) return;
    const ids = (list: readonly { id: NodeId }[]) => list.map((one) => one.id).join();
    const joins = ids(next.outgoing) === ids(now.voters) && now.outgoing.length === 0;
    const same = ids(next.voters) === ids(now.voters) && next.outgoing.length === 0;
    if (!same && !joins) this.#onViolation(`membership jumps at ${entry.index}`);
  }
}
