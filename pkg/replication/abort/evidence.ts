import { isSafeCount, type LogIndex, type Position } from "../../base/index.ts";
import type { Timeline, WriterCode } from "../history/history.ts";
import type { NodeHistory } from "../history/node-history.ts";
import { isAccepted, type OutcomeFiles, UNKNOWN_OUTCOME } from "../outcomes/outcome-files.ts";
import { outcomeKey } from "../outcomes/outcome-log.ts";
import type { Entry, LogStore } from "../ports/index.ts";
import type { AbortIndex } from "./abort-index.ts";
import type { BoundFiles } from "./bound-files.ts";
import { type Attempt, type Bounds, clearedTerms, keyOf } from "./core.ts";

const TIMELINES_MAX = 256;
const READ_BYTES_MAX = 64 * 1024;
const UNKNOWN: Timeline = { first: 0, term: 0, id: null, writer: null, cause: "unknown" };

export interface EvidenceDeps {
  readonly nodeId: string;
  /** The identity of this process's code. */
  readonly codeId: string;
  readonly log: LogStore;
  readonly aborts: AbortIndex;
  readonly files: BoundFiles;
  readonly outcomes: OutcomeFiles;
}

/** What this node knows, without asking a member, about who has passed a command. */
export class Evidence {
  history!: Pick<NodeHistory, "current">;
  /** The position of the state, which may be in the middle of a batch. */
  applied: Position;
  bounds: Bounds = {};
  readonly #deps: EvidenceDeps;
  /** The end of the log at the start. An earlier process may have executed entries up to it. */
  readonly #inherited: number;
  /** The timelines that this process has written. */
  #own: ReadonlySet<string> = new Set();

  constructor(deps: EvidenceDeps, applied: Position) {
    this.#deps = deps;
    this.applied = applied;
    this.#inherited = deps.log.last.index;
    for (const name of ["stopped", "waived"] as const)
      this.addBounds(deps.files.read(name)?.bounds);
  }

  /** Registers a timeline that this process begins, and returns what the history records with it. */
  onTimeline(id: string): WriterCode {
    this.#own = new Set([...this.#own, id].slice(-TIMELINES_MAX));
    return { id: this.#deps.codeId, applied: this.applied.index };
  }

  onRestored(position: Position): void {
    // The next exception may be at a command that this process has already acknowledged.
    if (position.index < this.applied.index) this.#own = new Set();
    this.applied = position;
  }

  isOwn(timeline: Timeline): boolean {
    return this.#own.has(keyOf(timeline));
  }

  /** The timeline of the entry at `index`, and all later ones. */
  timelinesFrom(index: number): readonly Timeline[] {
    const { timelines, last } = this.history.current();
    const start = timelines.findLastIndex(({ first }) => first <= index);
    if (index > last) return [];
    return start < 0 ? [UNKNOWN, ...timelines] : timelines.slice(start);
  }

  cleared(attempt: Attempt, includesOwn: boolean): readonly number[] {
    const own = includesOwn ? this.#own : new Set<string>();
    return clearedTerms(attempt, this.timelinesFrom(attempt.index), own, this.bounds);
  }

  addBounds(received: unknown): void {
    const all = Object.entries({ ...this.bounds, ...Object(received) } as Bounds);
    const valid = all.filter(([, index]) => isSafeCount(index)).sort((a, b) => a[1] - b[1]);
    this.bounds = Object.fromEntries(valid.slice(-TIMELINES_MAX));
  }

  /** Records that this process acknowledges no entry after `index` of a term before `term`. */
  boundOwn(index: number, term: number): void {
    const own = this.timelinesFrom(index + 1).filter((one) => one.term < term && this.isOwn(one));
    this.addBounds(Object.fromEntries(own.map((one) => [keyOf(one), index])));
  }

  /** The bounds that clear the terms before `term`, for the command and all later ones. */
  waiverOf(index: number, term: number): Bounds {
    const ended = this.timelinesFrom(index).filter((one) => one.term < term);
    return Object.fromEntries(ended.map((one) => [keyOf(one), index - 1]));
  }

  /** Whether a leader began its timeline beyond the command, or aborted a later one. */
  hasLeaderPassed(index: number): boolean {
    const began = this.timelinesFrom(index).some(({ code }) => (code?.applied ?? 0) >= index);
    return began || this.#deps.aborts.pending(Infinity).some((abort) => abort.index > index);
  }

  /** Whether an earlier process of this node has executed the command, or one that follows it. */
  isRecorded(index: LogIndex): boolean {
    const { log, outcomes } = this.#deps;
    if (index > this.#inherited) return false;
    const keys = log.read(index, log.last.index, READ_BYTES_MAX).map(outcomeKey);
    return outcomes.lookUp(keys).some((outcome) => outcome !== UNKNOWN_OUTCOME);
  }

  /** Whether this node logged the command, and has accepted it with the code that it ran then. */
  mayHaveAcknowledged(command: Entry, appliedBeforeStart: number): boolean {
    const { nodeId, codeId, outcomes } = this.#deps;
    const [{ writer, code } = UNKNOWN] = this.timelinesFrom(command.index);
    if (writer !== nodeId || (command.index > appliedBeforeStart && code?.id !== codeId))
      return false;
    return outcomes.lookUp([outcomeKey(command)]).some(isAccepted);
  }
}
