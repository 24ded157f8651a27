import type { LogIndex } from "../../../pkg/base/index.ts";
import type { HardState } from "../../../pkg/replication/ports/index.ts";
import type {
  LogTerms,
  RaftEffect,
  RaftInput,
  RaftState,
} from "../../../pkg/replication/raft/index.ts";

type Persist = Extract<RaftEffect, { kind: "persist" }>;
type InputOf<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

/** The term of an entry; undefined outside the log. */
export function termIn(log: LogTerms, index: number): number | undefined {
  if (index === log.base.index) return log.base.term;
  if (index < log.base.index || index > log.last) return undefined;
  return log.runs.findLast((run) => run.first <= index)?.term;
}

/**
 * A model of one disk: the state reported as durable, and the persists requested since. It is
 * compared with the recovered state when a process restarts.
 */
export class DiskImage {
  /** The log as last seen by the node on this disk. */
  log: LogTerms = { base: { index: 0 as never, term: 0 as never }, runs: [], last: 0 as never };
  durable = 0;
  hard: HardState | undefined;
  #pending: Persist[] = [];

  /** True if the entry is durable, in the log or in a snapshot. */
  covers(index: number, term: number): boolean {
    if (index <= this.log.base.index) return true;
    return index <= this.durable && termIn(this.log, index) === term;
  }

  onEffect(effect: RaftEffect): void {
    if (effect.kind === "persist") {
      this.#pending.push(effect);
      if (effect.truncateFrom !== undefined) this.#shorten(effect.truncateFrom - 1);
    } else if (effect.kind === "install" && !effect.keepTail) {
      this.#shorten(effect.position.index);
    }
  }

  onInput(input: RaftInput, after: RaftState): void {
    if (input.kind === "persisted") this.#onPersisted(input);
    else if (input.kind === "installed") {
      this.durable = Math.max(this.durable, input.position.index);
    }
    this.log = after.log;
  }

  #onPersisted({ seq, upTo }: InputOf<"persisted">): void {
    for (const persist of this.#pending) {
      if (persist.seq <= seq && persist.hard !== undefined) this.hard = persist.hard;
    }
    this.#pending = this.#pending.filter((persist) => persist.seq > seq);
    const cuts = this.#pending.map((persist) => persist.truncateFrom ?? Number.POSITIVE_INFINITY);
    this.durable = Math.max(this.durable, Math.min(upTo, ...cuts.map((cut) => cut - 1)));
  }

  #shorten(last: number): void {
    this.durable = Math.min(this.durable, last);
  }

  /** @returns a description of any durable state that was not recovered */
  onRecovered(found: InputOf<"recovered">): string | undefined {
    this.#pending = [];
    const log = { base: found.base, runs: found.terms, last: found.last.index as LogIndex };
    const before = this.log;
    this.log = log;
    const lost = this.#lost(found, before);
    this.durable = found.last.index;
    this.hard = found.hard;
    return lost;
  }

  #lost(found: InputOf<"recovered">, before: LogTerms): string | undefined {
    if (found.last.index < this.durable) {
      return `entries ${found.last.index + 1} to ${this.durable} were durable and are gone`;
    }
    const term = termIn(before, this.durable);
    const isCut = this.durable < found.base.index;
    if (term !== undefined && !isCut && termIn(this.log, this.durable) !== term) {
      return `entry ${this.durable} was durable and has changed`;
    }
    const { hard } = this;
    if (hard === undefined) return undefined;
    if (found.hard.term < hard.term) return `term ${hard.term} was durable and is gone`;
    const sameTerm = found.hard.term === hard.term;
    if (sameTerm && hard.votedFor !== null && found.hard.votedFor !== hard.votedFor) {
      return `the vote of term ${hard.term} was durable and is gone`;
    }
    return found.hard.commit < hard.commit ? `commit ${hard.commit} was durable` : undefined;
  }
}
