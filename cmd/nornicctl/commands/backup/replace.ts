import { openRequest, requestReplacement } from "../../../../pkg/backup/ownership/replacement.js";
import { requireBackup } from "../../../../pkg/backup/recovery/target.js";
import { sh } from "../../../../pkg/base/shell.js";
import type { DataDirectories } from "../../../../pkg/data-dir/layout.js";
import { readHistoryFile } from "../../../../pkg/replication/history/history-file.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { systemTimers } from "../../../../pkg/runtime/node/time.js";
import { EXIT } from "../../../exit-codes.js";
import { isLocked } from "../../doctor/data.js";
import type { Io } from "../../io.js";
import { type CommandResult, table, timeText } from "../../output.js";
import { directoriesOf } from "../../settings.js";
import { type BackupOptions, withBackup } from "./open-backup.js";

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
