import { NO_POSITION, type Position } from "../../base/index.ts";
import { walDirectory } from "../../data-dir/layout.ts";
import {
  type HistoryLocation,
  NO_HISTORY_FILE,
  readHistoryFile,
} from "../../replication/history/history-file.ts";
import { compareHistories, type History } from "../../replication/history/index.ts";
import {
  historyOfLog,
  type KnownHistories,
  lastWriteOf,
} from "../../replication/history/log-history.ts";
import { type LogFragments, readFragments } from "../../wal/read-fragments.ts";
import { type Copies, type Copy, committedCopy, type UnknownCopy } from "./copy.ts";
import { logSegments } from "./log-segments.ts";

/** The result of checking a store. A missing store is valid, at position 0. */
export type StoreCheck =
  | { readonly state: "valid"; readonly position: Position }
  | {
      readonly state: "corrupt";
      readonly reason: string;
      /** Known if the store can still be opened. */
      readonly position?: Position;
      /** The state at `position` is valid, and other files are corrupt. */
      readonly isCheckpoint?: boolean;
    }
  /** Only the application can open it. */
  | { readonly state: "opaque" };

export interface DirectoryCopies extends Copies {
  readonly log: LogFragments;
  readonly store: StoreCheck;
  /** Why a node cannot start on this directory with all its data. */
  readonly defect: string | undefined;
  readonly isEmpty: boolean;
}

/** Lists the copies in the directories of a stopped node, or of a set-aside one. */
export function directoryCopies(
  location: HistoryLocation,
  owner: Pick<Copy, "place" | "holder">,
  store: StoreCheck,
): DirectoryCopies {
  const log = readFragments({
    ...location,
    directory: walDirectory({ replicationDir: location.directory }),
  });
  const known = readHistoryFile(location) ?? NO_HISTORY_FILE;
  const sourceOf = (name: string): Pick<Copy, "name" | "place" | "holder"> => ({
    ...owner,
    name: owner.place === "node" ? name : `${owner.holder}/${name}`,
  });
  const entries = log.fragments.map(
    (fragment): Copy => ({
      ...sourceOf("log"),
      kind: "entries",
      after: fragment.base.index,
      history: historyOfLog(
        fragment.base.term === 0 ? { ...fragment, base: NO_POSITION } : fragment,
        known,
      ),
      committed: Math.min(fragment.hardState.commit, fragment.last.index),
      lastWrite: lastWriteOf(fragment),
      read: (after, upTo) => logSegments(location, log.fragments, after, upTo),
    }),
  );
  const position = (store.state !== "opaque" && store.position) || NO_POSITION;
  const kind = store.state === "corrupt" && !store.isCheckpoint ? "evidence" : "state";
  const state = committedCopy(sourceOf("store"), kind, historyAt(position, known));
  const copies = [state, ...entries].filter(({ history }) => history.last > 0);
  // A first start that failed leaves an empty store, and neither a log nor a history.
  const hasRun = known.own.timelines.length > 0 || known.followed !== null;
  const isNew =
    log.state === "missing" && !hasRun && copies.length === 0 && store.state !== "corrupt";
  if (isNew) return { copies, unknown: [], log, store, defect: undefined, isEmpty: true };
  const mismatch =
    log.state === "valid" && store.state === "valid" && mismatchOf(state, entries[0] as Copy);
  const defects = [
    log.state !== "valid" && `the log is ${log.state}`,
    store.state === "corrupt" && `the stored data is corrupt: ${store.reason}`,
    mismatch,
  ];
  const defect = defects.filter(Boolean).join("; ") || undefined;
  const isEmpty = defect === undefined && copies.length === 0;
  if (defect === undefined && !isEmpty && owner.place === "node")
    copies.push({ ...(entries[0] as Copy), name: "directory", kind: "directory" });
  const isEndKnown = log.isEndKnown && position.index <= (entries.at(-1)?.history.last ?? 0);
  const unknown: UnknownCopy[] = [];
  if (!isEndKnown) unknown.push({ ...sourceOf("log"), reason: "its end is lost" });
  if (store.state === "opaque" && defect !== undefined)
    unknown.push({ ...sourceOf("store"), ...OPAQUE });
  return { copies, unknown, log, store, defect, isEmpty };
}

const OPAQUE = { reason: "only the application can open it", remedy: "pass --state-kind MODULE" };

function historyAt(position: Position, known: KnownHistories): History {
  return historyOfLog(
    { base: position, last: position, outline: () => ({ terms: [], configs: [] }) },
    known,
  );
}

function mismatchOf({ history }: Copy, log: Copy): string | undefined {
  const store = history.last === 0 ? "is missing" : `ends at entry ${history.last}`;
  if (history.last < log.after)
    return `the stored data ${store}, and the log begins at entry ${log.after + 1}`;
  if (compareHistories(history, log.history).common === history.last) return undefined;
  return `the stored data ${store}, which the log does not have`;
}
