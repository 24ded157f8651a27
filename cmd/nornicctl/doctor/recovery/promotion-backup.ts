import { sh } from "../../../../pkg/base/shell.ts";
import { walDirectory } from "../../../../pkg/data-dir/layout.ts";
import { readStoredHistory } from "../../../../pkg/replication/history/index.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { readLog } from "../../../../pkg/wal/index.ts";
import { BACKUP } from "../../../../pkg/wiring/copies/copy.ts";
import { withBackupCopies } from "../../../../pkg/wiring/copies/open-backup-copies.ts";
import { reconcile } from "../../../../pkg/wiring/copies/reconcile.ts";
import { lossesOf } from "../../../../pkg/wiring/copies/select-chain.ts";
import { lossText } from "../../commands/rebuild/chain-text.ts";
import { show } from "../../response-fields.ts";
import { directoriesOf } from "../../settings.ts";
import type { RunningNode } from "./context.ts";
import type { Plan } from "./plan.ts";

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
