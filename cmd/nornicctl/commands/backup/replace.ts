import { requestReplacement } from "../../../../pkg/backup/ownership/replacement.js";
import { requireBackup } from "../../../../pkg/backup/recovery/target.js";
import { sh } from "../../../../pkg/base/shell.js";
import { systemTimers } from "../../../../pkg/runtime/node/time.js";
import { EXIT } from "../../../exit-codes.js";
import type { Io } from "../../io.js";
import { type CommandResult, table, timeText } from "../../output.js";
import { type BackupOptions, withBackup } from "./open-backup.js";

export interface ReplaceOptions extends BackupOptions {
  readonly with: string;
}

/** Lets a node that the backup refuses supersede the current history. */
export function backupReplace(options: ReplaceOptions, io: Io): Promise<CommandResult> {
  return withBackup(options, io, async ({ url, repository, catalog }) => {
    const { id, end } = requireBackup(catalog, url);
    io.progress("waiting for the node");
    await requestReplacement(repository, options.with, systemTimers);
    const time = timeText(end.timeMs);
    const rows = [
      ["backup", url],
      ["superseded", `timeline ${id}, up to position ${end.index} at ${time}`],
      ["restorable", `with ${sh`--timeline ${id}`}, until its retention has passed`],
    ];
    return {
      exit: EXIT.ok,
      json: { url, superseded: { timeline: id, position: end.index, time } },
      text: `${table(rows)}next: nornicctl status shows when the node has uploaded its snapshot\n`,
    };
  });
}
