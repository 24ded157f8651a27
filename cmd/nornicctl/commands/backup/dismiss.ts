import { BackupError } from "../../../../pkg/backup/errors.ts";
import { writesLeftBehind } from "../../../../pkg/backup/left-behind.ts";
import { dismissalName, parseDismissalName } from "../../../../pkg/backup/names.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Io } from "../../io.ts";
import type { CommandResult } from "../../output.ts";
import { type BackupOptions, withBackup } from "./open-backup.ts";

/** Records that the writes which a superseded history has left behind need no further report. */
export function backupDismiss(options: BackupOptions, io: Io): Promise<CommandResult> {
  return withBackup(options, io, async ({ url, repository, catalog }) => {
    const { timeline } = options;
    const found = writesLeftBehind(catalog).find((one) => one.timeline === timeline);
    if (found !== undefined) await repository.writePlain(dismissalName(found), {});
    else if (!catalog.dismissals.some((name) => parseDismissalName(name) === timeline)) {
      const message = `nothing was changed: no writes are reported for timeline ${timeline}`;
      const hint = "nornicctl backup list shows the timelines with writes that were left behind";
      throw new BackupError("BACKUP_TARGET", message, hint);
    }
    return {
      exit: EXIT.ok,
      json: { url, timeline },
      text: `the writes of timeline ${timeline} are dismissed, and stay restorable until its retention has passed\n`,
    };
  });
}
