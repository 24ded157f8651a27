import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { digestHash } from "../../backup/entry-codec.js";
import { BackupError } from "../../backup/errors.js";
import { batchesOf } from "../../backup/recovery/replay.js";
import { requireSpace } from "../../replication/ports/disk-space.js";
import { silentLogger } from "../../runtime/index.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.js";
import { systemError } from "../../runtime/node/system-error.js";
import { threadProgram } from "../../runtime/node/threads.js";
import { withConnection } from "../../sqlite/file/connection.js";
import { dropInternalTables } from "../../sqlite/file/metadata.js";
import { SqliteMachine } from "../../sqlite/replica/machine.js";
import type { ApplicationContent } from "./stage-application.js";

type Content = Omit<ApplicationContent, "position">;

/**
 * Replays a snapshot and a log of `openSqlite` without the application, into a plain SQLite file that appears
 * only when it is complete.
 * @throws BackupError
 */
export async function restoreSqliteFile(content: Content, target: string): Promise<void> {
  const bytes = content.sizeBytes ?? 0;
  requireSpace(nodeFileSystem(), { task: "the restore", directory: dirname(target), bytes });
  const directory = mkdtempSync(`${target}.restoring-`);
  const file = join(directory, "main.db");
  try {
    await replayInto(file, content);
    withConnection(file, (connection) => {
      connection.pragma("journal_mode = DELETE");
      dropInternalTables(connection);
    });
    syncFileNow(file);
    if (existsSync(target))
      throw systemError("EEXIST", `${target} has appeared, and was not overwritten`);
    renameSync(file, target);
    syncDirectoryNow(dirname(target));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function replayInto(file: string, content: Content): Promise<void> {
  let called: string | undefined;
  // The machine would reject the call of an unknown function, and continue without its writes.
  const functions = new Proxy(
    {},
    {
      getOwnPropertyDescriptor(_, name) {
        called ??= String(name);
        return undefined;
      },
    },
  );
  const requireNoCall = (): void => {
    if (called === undefined) return;
    throw new BackupError(
      "BACKUP_TARGET",
      `no file was written: the log calls the transaction function ${called}, which only the application can run`,
      "restore with --data-dir instead, and start the application on that directory",
    );
  };
  const program = threadProgram("sqlite-worker", import.meta.url);
  const machine = await SqliteMachine.open({
    file,
    program,
    functions,
    newestVersion: Number.MAX_SAFE_INTEGER,
    logger: silentLogger,
  });
  try {
    const { snapshot } = content;
    if (snapshot !== undefined) await machine.restore(snapshot.chunks(), snapshot.position);
    for await (const { entries, digest } of content.segments?.() ?? []) {
      for (const batch of batchesOf(entries))
        await machine.applyBatch(batch).finally(requireNoCall);
      if (digest === undefined || digestHash(await machine.digest()) === digest) continue;
      throw new BackupError(
        "BACKUP_CORRUPT",
        `no file was written: at position ${entries.at(-1)?.index} the replayed state differs from what the leader had`,
        "accept this state with --ignore-digests",
      );
    }
  } finally {
    await machine.close();
  }
}
