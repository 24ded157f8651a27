import type { LoadedConfig } from "../../../pkg/config/index.js";
import { RestoreTarget } from "../../../pkg/data-dir/restore-target.js";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.js";
import { revertLayout } from "../../../pkg/storage/store-layout.js";
import { EXIT } from "../../exit-codes.js";
import type { Io } from "../io.js";
import { type CommandResult, table } from "../output.js";
import { directoriesOf } from "../settings.js";
import { requireGraph } from "./stopped-state.js";

/** Converts the store of a stopped node back to the layout that older versions read. */
export async function upgradeRevert(loaded: LoadedConfig, io: Io): Promise<CommandResult> {
  const directories = directoriesOf(loaded);
  const path = requireGraph(directories);
  const lock = await new RestoreTarget(directories, nodeFileSystem()).lock();
  try {
    const { layout, level, isChanged } = await revertLayout(path, (rows, total) =>
      io.progress(`converted ${rows} of ${total} rows`),
    );
    const rows = [
      [isChanged ? "reverted" : "unchanged", path],
      ["layout", String(layout)],
      ["format level", String(level)],
    ];
    const next = `start an older version that supports format level ${level}; this version would convert the store again`;
    return {
      exit: EXIT.ok,
      json: { ...directories, reverted: isChanged, layout, level },
      text: `${table(rows)}next: ${next}\n`,
    };
  } finally {
    lock.release();
  }
}
