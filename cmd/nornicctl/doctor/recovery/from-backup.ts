import { chooseHistory } from "../../../../pkg/backup/recovery/target.js";
import {
  compareHistories,
  type History,
  isDivergent,
} from "../../../../pkg/replication/history/history.js";
import {
  readHistoryFile,
  readStoredHistory,
} from "../../../../pkg/replication/history/history-file.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import type { LogView } from "../../../../pkg/wal/index.js";
import { withBackup } from "../../commands/backup/open-backup.js";
import { timeText } from "../../output.js";
import { directoriesOf } from "../../settings.js";
import type { Context } from "./context.js";
import { onFiles, type Plan, START, type Step } from "./plan.js";

export interface Backup {
  readonly index: number;
  readonly history: History | undefined;
  /** What a restore loses. */
  readonly loses: string;
}

async function findBackup({ options, io, hasBackup }: Context): Promise<Backup | undefined> {
  if (!hasBackup) return undefined;
  return withBackup(options, io, async ({ catalog, url }) => {
    const { end, log } = chooseHistory(catalog, url, {});
    const loses = `the writes after the end of the backup, if any: position ${end.index} at ${timeText(end.timeMs)}`;
    return { index: end.index, history: log ?? undefined, loses };
  });
}

function historyLocation({ loaded }: Context): Parameters<typeof readHistoryFile>[0] {
  return { fileSystem: nodeFileSystem(), directory: directoriesOf(loaded).replicationDir };
}

/** What a node has recorded about its log, which may be unreadable itself. */
export function storedHistory(context: Context): {
  readonly history: History | undefined;
  readonly conflicts: readonly unknown[];
} {
  const stored = readHistoryFile(historyLocation(context));
  return { history: stored?.followed ?? stored?.own, conflicts: stored?.conflicts ?? [] };
}

/** The backup, unless it is known to hold other writes than the node. */
export async function findOwnBackup(context: Context): Promise<Backup | undefined> {
  const backup = await findBackup(context);
  const own = storedHistory(context).history;
  if (backup?.history === undefined || own === undefined) return backup;
  // The file is written when a timeline begins, so it does not know where the last one ends.
  const extended = { ...own, last: Math.max(own.last, backup.index) };
  return isDivergent(compareHistories(extended, backup.history)) ? undefined : backup;
}

/** A restored Raft node has no membership until it is made the only voter. */
export function restoreSteps({ loaded }: Context, ...restore: readonly Step[]): readonly Step[] {
  const isRaft = loaded.config.mode === "raft" || loaded.config.mode === "multi_region";
  return isRaft ? [...restore, onFiles("recover", "--yes")] : restore;
}

/** An empty member needs no plan: it copies its peers. */
export async function planEmpty(context: Context): Promise<Plan | undefined> {
  const backup = context.loaded.config.mode === "standalone" && (await findBackup(context));
  if (!backup) return undefined;
  return {
    problem:
      "the data directory is empty, but the backup has data; check that its volume is mounted",
    steps: [onFiles("restore")],
    loses: backup.loses,
    next: START,
    isOptional: true,
  };
}

/** Plans for a node that has run on an empty, old or foreign disk beside its backup. */
export async function planOtherBackup(
  context: Context,
  log: LogView,
  node: string,
): Promise<Plan | undefined> {
  const backup = await findBackup(context);
  if (backup?.history === undefined) return undefined;
  const { history } = readStoredHistory({ ...historyLocation(context), log });
  const isSingle = context.loaded.config.mode === "standalone";
  const relation = compareHistories(history, backup.history);
  // A stopped member is usually behind the backup, which its leader writes.
  if (!isDivergent(relation) && !(isSingle && log.last.index < backup.index)) return undefined;
  return {
    problem:
      "the backup has writes that this node lacks, as is expected after a restore to an earlier time",
    isOptional: true,
    sides: {
      [node]: {
        loses: "the writes that only the backup has",
        next: `${START}, and run doctor again`,
      },
      backup: {
        steps: restoreSteps(context, onFiles("restore", "--force")),
        loses: `this node's writes after entry ${relation.common}, if any, which are set aside`,
        next: isSingle
          ? START
          : "stop the other members, run nornicctl rejoin --yes on each, and start all nodes",
      },
    },
  };
}
