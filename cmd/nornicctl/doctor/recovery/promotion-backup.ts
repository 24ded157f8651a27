import { sh } from "../../../../pkg/base/shell.js";
import { walDirectory } from "../../../../pkg/data-dir/layout.js";
import { readStoredHistory } from "../../../../pkg/replication/history/index.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { readLog } from "../../../../pkg/wal/index.js";
import { BACKUP } from "../../../../pkg/wiring/copies/copy.js";
import { withBackupCopies } from "../../../../pkg/wiring/copies/open-backup-copies.js";
import { reconcile } from "../../../../pkg/wiring/copies/reconcile.js";
import { lossesOf } from "../../../../pkg/wiring/copies/select-chain.js";
import { lossText } from "../../commands/rebuild/chain-text.js";
import { show } from "../../response-fields.js";
import { directoriesOf } from "../../settings.js";
import type { RunningNode } from "./context.js";
import type { Plan } from "./plan.js";

/** NC-58: a forced promotion supersedes the backup, so a longer or unreadable one needs a choice. */
export async function guardBackup(node: RunningNode, plan: Plan): Promise<Plan> {
  const { health, options } = node;
  if (health.backup === undefined || !plan.steps?.some(({ args }) => args.includes("--force")))
    return plan;
  const loses = await lossInBackup(node);
  if (loses === undefined) return plan;
  const next = `stop this node, and run on its machine: ${sh`nornicctl doctor --lost ${options.lost?.join() ?? "NODE"}`}`;
  return {
    problem: `${plan.problem}; a promotion would discard ${loses}`,
    next,
    sides: {
      [show(health.node_id)]: {
        steps: plan.steps,
        next: plan.next,
        loses: `${loses}, and any later ones`,
      },
      [BACKUP]: { loses: "the writes after the end of the backup, if any", next },
    },
  };
}

async function lossInBackup({ loaded, isLocal }: RunningNode): Promise<string | undefined> {
  const unknown = (cause: string): string =>
    `the writes that only the backup has, if any (${cause})`;
  if (!isLocal || loaded.config.backup.url === null)
    return unknown("comparing them needs the node's files and settings");
  const directories = directoriesOf(loaded);
  const fileSystem = nodeFileSystem();
  const log = readLog({ fileSystem, directory: walDirectory(directories) });
  const { history } = readStoredHistory({ fileSystem, directory: directories.replicationDir, log });
  return withBackupCopies(loaded.config, (backup) =>
    backup.unknown[0]
      ? unknown(backup.unknown[0].reason)
      : lossesOf(history, reconcile(backup.copies)).map(lossText)[0],
  );
}
