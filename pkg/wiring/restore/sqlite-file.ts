import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { BackupError } from "../../backup/errors.js";
import { requireSpace } from "../../replication/ports/disk-space.js";
import { silentLogger } from "../../runtime/index.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.js";
import { systemError } from "../../runtime/node/system-error.js";
import { threadProgram } from "../../runtime/node/threads.js";
import { withConnection } from "../../sqlite/file/connection.js";
import { dropInternalTables } from "../../sqlite/file/metadata.js";
import { SqliteMachine } from "../../sqlite/replica/machine.js";
import { replaySqlite, type SqliteContent } from "./replay-sqlite.js";

const OBSTACLES = {
  function: {
    code: "BACKUP_TARGET",
    hint: "restore with --data-dir instead, and start the application on that directory",
  },
  digest: { code: "BACKUP_CORRUPT", hint: "accept this state with --ignore-digests" },
} as const;

/**
 * Replays a snapshot and a log of `openSqlite` without the application, into a plain SQLite file that appears
 * only when it is complete.
 * @throws BackupError
 */
export async function restoreSqliteFile(content: SqliteContent, target: string): Promise<void> {
  const bytes = content.sizeBytes ?? 0;
  requireSpace(nodeFileSystem(), { task: "the restore", directory: dirname(target), bytes });
  const directory = mkdtempSync(`${target}.restoring-`);
  const file = join(directory, "main.db");
  try {
    const obstacle = await replaySqlite((onCall) => openInThread(file, onCall), content);
    if (obstacle !== undefined) {
      const { code, hint } = OBSTACLES[obstacle.kind];
      throw new BackupError(code, `no file was written: ${obstacle.text}`, hint);
    }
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

/** A running node also makes plain files, and must not block its thread for a replay. */
function openInThread(file: string, onCall: (name: string) => void): Promise<SqliteMachine> {
  // The machine would reject the call of an unknown function, and continue without its writes.
  const functions = new Proxy(
    {},
    {
      getOwnPropertyDescriptor(_, name) {
        onCall(String(name));
        return undefined;
      },
    },
  );
  return SqliteMachine.open({
    file,
    program: threadProgram("sqlite-worker", import.meta.url),
    functions,
    newestVersion: Number.MAX_SAFE_INTEGER,
    logger: silentLogger,
  });
}
