import {
  beginsHistory,
  isNoSpace,
  type NodeId,
  type Position,
  type Term,
} from "../../base/index.ts";
import type { Logger, Random } from "../../runtime/index.ts";
import type { HistoryConflict } from "../health-types.ts";
import type { FormatInfo } from "../ports/index.ts";
import type { BookmarkTimelines } from "./bookmarks.ts";
import {
  type History,
  historyUpTo,
  TIMELINES_MAX,
  type TimelineCause,
  timelineAt,
  type WriterCode,
} from "./history.ts";
import {
  HISTORY_FILE,
  type HistoryFile,
  type HistoryLocation,
  NO_HISTORY_FILE,
  readHistoryFile,
  writeHistoryFile,
} from "./history-file.ts";
import { historyOfLog, type LogShape } from "./log-history.ts";

/** The format level from which every member keeps and compares histories. */
export const HISTORY_LEVEL = 8;
const ID_BYTES = 8;
/** The first leader of a Raft cluster writes this index, after the bootstrap entry. */
const FOUNDING_INDEX_MAX = 2;

export interface NodeHistoryDeps extends HistoryLocation {
  readonly nodeId: NodeId;
  readonly log: LogShape;
  readonly level?: { readonly current: FormatInfo | undefined } | undefined;
  /** Called with the id of each timeline that this node begins. */
  readonly onTimeline?: (id: string) => WriterCode | undefined;
  readonly random: Random;
  readonly logger: Logger;
}

/** The history of a running node's log. Changes are visible at once, and durable after `sync`. */
export class NodeHistory {
  readonly #deps: NodeHistoryDeps;
  #stored: HistoryFile;
  #saved: HistoryFile;
  #saving: Promise<void> | undefined;
  #revision = 0;

  constructor(deps: NodeHistoryDeps) {
    this.#deps = deps;
    const stored = readHistoryFile(deps);
    if (stored === undefined) {
      deps.logger.log(
        "error",
        "history_unreadable",
        `${deps.directory}/${HISTORY_FILE} is corrupt and is replaced: the existing entries are identified by their terms alone`,
      );
    }
    this.#saved = stored ?? NO_HISTORY_FILE;
    const { own } = this.#saved;
    const last = deps.log.last.index;
    // A timeline without entries must not claim the entries that another writer appends.
    this.#stored = own.last > last ? { ...this.#saved, own: historyUpTo(own, last) } : this.#saved;
  }

  /** Increases whenever this node begins or learns a timeline. */
  get revision(): number {
    return this.#revision;
  }

  /** The history of the whole log, including uncommitted entries. */
  current(): History {
    const { log, level } = this.#deps;
    const history = historyOfLog(log, this.#stored);
    if (history.origin === null || (level?.current?.level ?? 0) < HISTORY_LEVEL) return history;
    return { ...history, origin: { ...history.origin, isFinal: true } };
  }

  bookmarkTimelines(): BookmarkTimelines {
    const { own, followed } = this.#stored;
    const { log, level } = this.#deps;
    const format = level?.current;
    return {
      own:
        own.last > log.last.index && followed === null ? own.timelines : this.current().timelines,
      leader: (followed ?? own).timelines,
      isActive: format === undefined || format.level >= HISTORY_LEVEL,
    };
  }

  /** Like `current`, with the timeline that this node has begun even if it has no entry yet. */
  withOpenTimeline(): History {
    const current = this.current();
    const { own, followed } = this.#stored;
    if (followed !== null || own.timelines.at(-1)?.first !== current.last + 1) return current;
    return { ...current, origin: current.origin ?? own.origin, timelines: own.timelines };
  }

  /** HI-2: starts a timeline at the end of the log, before this node appends to it. */
  begin(term: Term, cause: TimelineCause): void {
    const { log, nodeId } = this.#deps;
    const { origin, timelines } = this.current();
    const first = log.last.index + 1;
    // A forced recovery appends one entry offline, so the jump in terms precedes that entry.
    const newest = timelines.at(-1);
    const isRecovered = newest?.cause === "unknown" && newest.first === first - 1;
    const before = (isRecovered ? timelines.at(-2)?.term : undefined) ?? log.last.term;
    const isRestore = beginsHistory({ term }, { ...log.last, term: before as Term });
    const id = this.#newId();
    const code = this.#deps.onTimeline?.(id);
    const timeline = { first, term, id, writer: nodeId, ...(code && { code }) };
    const own: History = {
      origin: origin ?? { id: this.#newId(), first, isFinal: first <= FOUNDING_INDEX_MAX },
      timelines: [
        ...timelines.slice(1 - TIMELINES_MAX),
        { ...timeline, cause: isRestore ? "restore" : cause },
      ],
      last: first,
    };
    this.#stored = { ...this.#stored, own, followed: null, abandoned: undefined };
    this.#revision += 1;
  }

  /** HI-13: records the timeline of the entry that a recovery is about to append offline. */
  beginRecovery(term: Term, lost: readonly string[], given: readonly History[] = []): void {
    const { origin, timelines, last } = this.current();
    const first = last + 1;
    const timeline = { first, term, id: this.#newId(), writer: this.#deps.nodeId, lost };
    // If the log has no origin yet, use the leader's: a foreign history would fence no lost member.
    const learned = this.#stored.followed?.origin ?? null;
    const own: History = {
      origin: origin ?? (learned && { ...learned, first }),
      timelines: [...timelines.slice(1 - TIMELINES_MAX), { ...timeline, cause: "unknown" }],
      last: first,
    };
    const abandoned = [...(this.#stored.abandoned ?? []), ...given];
    this.#stored = { ...this.#stored, own, followed: null, conflicts: [], abandoned };
  }

  get fence(): History | undefined {
    return this.#stored.fence;
  }

  recordFence(fence: History): void {
    this.#stored = { ...this.#stored, fence };
    this.#revision += 1;
  }

  /** Records the timelines of a node whose entries this node has, or is about to accept. */
  follow(history: History): void {
    if (history.timelines.at(-1)?.id === this.#stored.followed?.timelines.at(-1)?.id) return;
    this.#stored = { ...this.#stored, own: this.current(), followed: history };
    this.#revision += 1;
  }

  /** Whether the leader of `term` is known to have this entry, and so all entries before it. */
  isSharedWith(term: number, entry: Position): boolean {
    const { followed } = this.#stored;
    if (followed?.timelines.at(-1)?.term !== term) return false;
    return timelineAt(followed, entry.index)?.term === entry.term;
  }

  /** Whether this node has neither begun nor learned a timeline, as after an upgrade. */
  get isUnidentified(): boolean {
    return this.#stored.own.origin === null && this.#stored.followed === null;
  }

  get storedConflicts(): readonly HistoryConflict[] {
    return this.#stored.conflicts;
  }

  recordConflicts(conflicts: readonly HistoryConflict[]): void {
    this.#stored = { ...this.#stored, conflicts };
  }

  /** Makes all changes durable, for a command on a stopped node. Fails on a full disk. */
  write(): Promise<void> {
    return writeHistoryFile(this.#deps, this.#stored);
  }

  /**
   * Makes all changes durable. On a full disk they wait for a later call, so that deletes go on.
   * @returns undefined if there is nothing to write
   */
  sync(): Promise<void> | undefined {
    if (this.#stored === this.#saved) return undefined;
    this.#saving ??= this.#save();
    return this.#saving;
  }

  async #save(): Promise<void> {
    try {
      while (this.#stored !== this.#saved) {
        const stored = this.#stored;
        await writeHistoryFile(this.#deps, stored);
        this.#saved = stored;
      }
    } catch (error) {
      if (!isNoSpace(error)) throw error;
    } finally {
      this.#saving = undefined;
    }
  }

  #newId(): string {
    return Buffer.from(this.#deps.random.bytes(ID_BYTES)).toString("hex");
  }
}
