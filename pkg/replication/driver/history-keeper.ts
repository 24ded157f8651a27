import type { JsonValue, LogIndex, NodeId, Term } from "../../base/index.ts";
import type { CoreView } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import type { Health } from "../health-types.ts";
import type { LevelProtection } from "../history/health.ts";
import {
  type BookmarkTimelines,
  conflictProblem,
  encodeHistory,
  type HistoryGate,
  historyHealth,
  historyUpTo,
  isWriter,
  type NodeHistory,
  type TimelineCause,
  withConflicts,
} from "../history/index.ts";
import { lastWriteOf } from "../history/log-history.ts";
import type { Entry, LogStore } from "../ports/index.ts";
import type { HealthProblem } from "../problem.ts";
import type { Mode } from "../replicator.ts";
import type { FormatLevelCache } from "../upgrade/format-level-cache.ts";

export interface HistoryKeeperDeps {
  readonly mode: Mode;
  readonly history: NodeHistory;
  readonly historyGate?: HistoryGate | undefined;
  readonly log: LogStore;
  readonly level?: FormatLevelCache | undefined;
  readonly protections?: readonly LevelProtection[] | undefined;
  isLevelUndecided(): boolean;
  view(): CoreView;
  causeOf(first: Entry): TimelineCause;
  publish(timelines: BookmarkTimelines): void;
}

/** Begins a node's timelines, and reports its history to its client and in its status. */
export class HistoryKeeper {
  readonly #deps: HistoryKeeperDeps;
  #published = { revision: -1, term: -1, level: -1 };

  constructor(deps: HistoryKeeperDeps) {
    this.#deps = deps;
  }

  /** HI-2: a standalone node keeps its term, so each start begins a timeline. */
  starting(): void {
    const { mode, history, log } = this.#deps;
    if (mode !== "standalone") return;
    history.begin(Math.max(1, log.hardState.term, log.last.term) as Term, "start");
  }

  /** HI-2: call before the first entry of a term is appended. */
  onNewTerm(first: Entry): void {
    const { mode, history, view, causeOf } = this.#deps;
    if (mode !== "standalone" && isWriter(view())) history.begin(first.term, causeOf(first));
  }

  /** Call before the client gets a position, so that it knows that position's timeline. */
  publishIfChanged(): void {
    const { history, log, publish } = this.#deps;
    const { revision } = history;
    const { term } = log.last;
    const level = this.#deps.level?.current?.level ?? 0;
    const before = this.#published;
    if (revision === before.revision && term === before.term && level === before.level) return;
    this.#published = { revision, term, level };
    publish(history.bookmarkTimelines());
  }

  encodedUpTo(index: LogIndex): JsonValue {
    return encodeHistory(historyUpTo(this.#deps.history.current(), index));
  }

  describeLog(): JsonValue {
    const { history, log } = this.#deps;
    return {
      history: encodeHistory(history.current()),
      last_write: lastWriteOf(log),
    };
  }

  /** HI-8: why a conflict of histories keeps this node from serving; undefined if none does. */
  isolation(): HealthProblem | undefined {
    const { historyGate } = this.#deps;
    return historyGate?.isIsolated ? conflictProblem(historyGate.conflicts, true) : undefined;
  }

  /** Describes a conflict of histories in which a peer is the one to rejoin. */
  conflict(): HealthProblem | undefined {
    const { conflicts = [], isIsolated = false } = this.#deps.historyGate ?? {};
    return conflicts.length > 0 && !isIsolated ? conflictProblem(conflicts, false) : undefined;
  }

  otherWriter(self: NodeId): NodeId | undefined {
    const writers = this.#deps.history.current().timelines.flatMap(({ writer }) => writer ?? []);
    return writers.findLast((writer) => writer !== self) as NodeId | undefined;
  }

  /** HI-8, HI-14: why this node refuses a call of its own client. */
  clientRefusal(isLocalRead: boolean): ReplicationError | undefined {
    const gate = this.#deps.historyGate;
    return (isLocalRead ? gate?.isSuperseded : gate?.isIsolated)
      ? this.#isolationError()
      : undefined;
  }

  /** HI-15: why this node neither logs a write nor confirms a read, whichever node sent it. */
  leaderRefusal(): ReplicationError | undefined {
    return this.#deps.historyGate?.isIsolated ? this.#isolationError() : undefined;
  }

  #isolationError(): ReplicationError | undefined {
    const reason = this.isolation()?.message;
    if (reason === undefined) return undefined;
    return new ReplicationError("NO_LEADER", reason, { hint: "nornicctl rejoin" });
  }

  health(peers: Health["peers"]): Pick<Partial<Health>, "history" | "peers"> {
    const { mode, history, historyGate, level, view, protections } = this.#deps;
    const committed = historyUpTo(history.current(), view().commitIndex);
    const conflicts = historyGate?.conflicts ?? [];
    const format = this.#deps.isLevelUndecided() ? undefined : level?.current;
    return {
      history: historyHealth({ mode, committed, conflicts, format, protections }),
      ...(conflicts.length > 0 && { peers: withConflicts(peers, conflicts, mode) }),
    };
  }
}
