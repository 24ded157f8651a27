import { openRequest, requestReplacement } from "../../../../pkg/backup/ownership/replacement.ts";
import { requireBackup } from "../../../../pkg/backup/recovery/target.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import type { DataDirectories } from "../../../../pkg/data-dir/layout.ts";
import { readHistoryFile } from "../../../../pkg/replication/history/history-file.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { systemTimers } from "../../../../pkg/runtime/node/time.ts";
import { EXIT } from "../../../exit-codes.ts";
import { isLocked } from "../../doctor/data.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table, timeText } from "../../output.ts";
import { directoriesOf } from "../../settings.ts";
import { type BackupOptions, withBackup } from "./open-backup.ts";

export interface ReplaceOptions extends BackupOptions {
  readonly with: string;
}

/** Lets a node that the backup refuses supersede the current history. */
export function backupReplace(options: ReplaceOptions, io: Io): Promise<CommandResult> {
  return withBackup(options, io, async ({ url, loaded, repository, catalog }) => {
    const { id, end } = requireBackup(catalog, url);
    const isStopped = isStoppedNode(directoriesOf(loaded), options.with);
    if (isStopped) await openRequest(repository, options.with);
    else {
      io.progress("waiting for the node");
      await requestReplacement(repository, options.with, systemTimers);
    }
    const time = timeText(end.timeMs);
    const rows = [
      ["backup", url],
      ["superseded", `timeline ${id}, up to position ${end.index} at ${time}`],
      ["restorable", `with ${sh`--timeline ${id}`}, until its retention has passed`],
    ];
    const next = isStopped
      ? "start the node, which then uploads its snapshot"
      : "nornicctl status shows when the node has uploaded its snapshot";
    return {
      exit: EXIT.ok,
      json: { url, superseded: { timeline: id, position: end.index, time } },
      text: `${table(rows)}next: ${next}\n`,
    };
  });
}

/** Whether the directories are those of a stopped node whose history has the timeline `id`. */
function isStoppedNode(directories: DataDirectories, id: string): boolean {
  const location = { fileSystem: nodeFileSystem(), directory: directories.replicationDir };
  const { own, followed } = readHistoryFile(location) ?? {};
  const timelines = [own, followed].flatMap((history) => history?.timelines ?? []);
  return timelines.some((one) => one.id === id) && !isLocked(directories);
}
