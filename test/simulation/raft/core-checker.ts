import type { NodeId } from "../../../pkg/base/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { hasQuorum } from "../../../pkg/replication/quorum/index.ts";
import type {
  Member,
  RaftEffect,
  RaftInput,
  RaftMessage,
  RaftState,
} from "../../../pkg/replication/raft/index.ts";
import { type Committed, RaftHistory } from "../cores/raft-history.ts";
import { DiskImage, termIn } from "./disk-image.ts";
import type { CoreStep, Machine } from "./machine.ts";
import type { Violations } from "./violation.ts";

interface Chained {
  readonly entry: Entry;
  readonly prevTerm: number | undefined;
  /** The disks that were asked to persist the entry and did not refuse it. */
  readonly disks: Set<string>;
}

/** Checks the safety properties of the Raft paper at every step of every core. */
export class CoreChecker {
  readonly committed: readonly Committed[];
  readonly notes = new Map<string, number>();
  steps = 0;
  readonly #violations: Violations;
  readonly #images = new Map<string, DiskImage>();
  readonly #history: RaftHistory;
  readonly #chain = new Map<number, Chained>();

  constructor(violations: Violations) {
    this.#violations = violations;
    this.#history = new RaftHistory((text) => violations.add(text));
    this.committed = this.#history.committed;
  }

  onStep(machine: Machine, before: RaftState, input: RaftInput, step: CoreStep): void {
    this.steps += 1;
    const after = step.state;
    const image = this.imageOf(machine.diskId);
    if (input.kind === "recovered") {
      const lost = image.onRecovered(input);
      if (lost !== undefined) this.#violations.add(`${machine.id} lost durable state: ${lost}`);
    } else {
      if (input.kind === "installed") this.#count("snapshot installed");
      this.#checkMonotone(machine, before, after);
      if (input.kind === "persist_refused" && before.role === "leader") {
        this.#onRefused(machine.diskId, before.hard.term, input.from);
      }
      image.onInput(input, after);
    }
    for (const effect of step.effects) this.#onEffect(machine, image, after, effect);
    if (after.lost)
      this.#violations.add(`${machine.id} reports a lost log, but its disk lost nothing`);
    if (after.role === "leader" && before.role !== "leader") {
      const { log, hard } = after;
      this.#history.onLeader(
        `${machine.id} (incarnation ${machine.incarnation})`,
        hard.term,
        (entry) => {
          return entry.index <= log.base.index || termIn(log, entry.index) === entry.term;
        },
      );
    }
    if (after.hard.commit > before.hard.commit) this.#onCommit(machine, before, after);
  }

  #count(name: string): void {
    this.notes.set(name, (this.notes.get(name) ?? 0) + 1);
  }

  imageOf(diskId: string): DiskImage {
    const known = this.#images.get(diskId);
    if (known !== undefined) return known;
    const made = new DiskImage();
    this.#images.set(diskId, made);
    return made;
  }

  #checkMonotone(machine: Machine, before: RaftState, after: RaftState): void {
    const report = (what: string) => this.#violations.add(`${machine.id}: ${what}`);
    if (after.hard.term < before.hard.term) report(`the term decreased to ${after.hard.term}`);
    if (after.hard.commit < before.hard.commit)
      report(`the commit index decreased to ${after.hard.commit}`);
    const sameTerm = after.hard.term === before.hard.term;
    if (sameTerm && before.hard.votedFor !== null) {
      if (after.hard.votedFor !== before.hard.votedFor)
        report(`the vote of ${after.hard.term} changed`);
    }
    if (after.applied > Math.min(after.hard.commit, after.durable)) {
      report(
        `applied ${after.applied} beyond commit ${after.hard.commit}, durable ${after.durable}`,
      );
    }
  }

  #onEffect(machine: Machine, image: DiskImage, state: RaftState, effect: RaftEffect): void {
    if (effect.kind === "persist") {
      if (state.role === "leader" && effect.truncateFrom !== undefined) {
        this.#violations.add(`leader ${machine.id} truncates its own log`);
      }
      if ((effect.truncateFrom ?? state.hard.commit + 1) <= state.hard.commit) {
        this.#violations.add(`${machine.id} truncates committed entry ${effect.truncateFrom}`);
      }
      for (const entry of effect.entries) this.#onEntry(machine, state, entry);
    } else if (effect.kind === "send") this.#onSend(machine, image, effect.to, effect.body);
    else if (effect.kind === "note") {
      this.#count(effect.event);
    }
    image.onEffect(effect);
  }

  /** Log Matching: equal index and term imply the same entry and the same preceding term. */
  #onEntry(machine: Machine, state: RaftState, entry: Entry): void {
    const key = entry.index * 2 ** 20 + entry.term;
    const prevTerm = termIn(state.log, entry.index - 1);
    const known = this.#chain.get(key);
    if (known === undefined) {
      this.#chain.set(key, { entry, prevTerm, disks: new Set([machine.diskId]) });
      return;
    }
    known.disks.add(machine.diskId);
    const samePrevious =
      prevTerm === undefined || known.prevTerm === undefined || known.prevTerm === prevTerm;
    if (!samePrevious || !isSame(known.entry, entry)) {
      const texts = [known, { entry, prevTerm }].map(
        (one) =>
          `${one.entry.kind} after ${one.prevTerm} ${Buffer.from(one.entry.payload).subarray(0, 300)}`,
      );
      this.#violations.add(
        `entry ${entry.index} of term ${entry.term} differs on ${machine.id}: ${texts.join(" / ")}`,
      );
    }
  }

  /** RA-28: forgets an entry that no disk kept, since its leader may reuse the index. */
  #onRefused(diskId: string, term: number, from: number): void {
    for (const [key, { entry, disks }] of this.#chain) {
      if (entry.term !== term || entry.index < from || !disks.delete(diskId)) continue;
      if (disks.size === 0) this.#chain.delete(key);
    }
  }

  #onSend(machine: Machine, image: DiskImage, to: NodeId, body: RaftMessage): void {
    if (body.kind === "vote_response" && body.granted && !body.preVote) {
      this.#onVote(machine, image, to, body.forTerm);
    } else if (body.kind === "vote_request" && !body.preVote) {
      this.#onVote(machine, image, machine.id, body.forTerm);
    } else if (body.kind === "append_response" && body.success) {
      if (body.matchIndex > image.durable) {
        this.#violations.add(`${machine.id} acknowledges ${body.matchIndex} before it is durable`);
      }
    }
  }

  #onVote({ id, diskId }: Machine, { hard }: DiskImage, candidate: NodeId, term: number): void {
    this.#history.onVote({ id, diskId, hard }, candidate, term);
  }

  #onCommit(machine: Machine, before: RaftState, after: RaftState): void {
    for (let index = before.hard.commit + 1; index <= after.hard.commit; index += 1) {
      const term = termIn(after.log, index);
      const entry = term === undefined ? undefined : this.#chain.get(index * 2 ** 20 + term)?.entry;
      const known = this.committed[index - 1];
      if (entry === undefined) {
        if (known === undefined)
          this.#violations.add(`${machine.id} commits ${index} first without having the entry`);
      } else if (known === undefined) {
        this.#history.commit(entry, after.hard.term);
      } else if (known.entry.term !== entry.term) {
        this.#violations.add(`entry ${index} is committed in two versions (${machine.id})`);
      }
    }
    if (after.role === "leader" && before.role === "leader") this.#checkQuorum(machine, after);
  }

  /**
   * Resolves a member's disk id, including that of an initial voter whose id is not yet recorded.
   */
  diskOf: (member: Member) => string = (member) => member.disk ?? "";

  /** A committed entry must be durable on a quorum of the disks in the leader's configuration. */
  #checkQuorum(leader: Machine, state: RaftState): void {
    const index = state.hard.commit;
    const term = termIn(state.log, index);
    const membership = state.configs.at(-1)?.membership;
    if (term === undefined || membership === undefined) return;
    const durable = hasQuorum(membership, (member) =>
      this.imageOf(this.diskOf(member)).covers(index, term),
    );
    if (!durable) {
      this.#violations.add(`${leader.id}: entry ${index} is committed but not durable on a quorum`);
    }
  }
}

export function isSame(a: Entry, b: Entry): boolean {
  if (a === b) return true;
  if (a.index !== b.index || a.term !== b.term || a.kind !== b.kind) return false;
  return Buffer.compare(a.payload, b.payload) === 0;
}
