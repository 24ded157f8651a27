import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { BackupError } from "../../backup/errors.ts";
import { requireSpace } from "../../replication/ports/disk-space.ts";
import { silentLogger } from "../../runtime/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { syncDirectoryNow, syncFileNow } from "../../runtime/node/sync-path.ts";
import { systemError } from "../../runtime/node/system-error.ts";
import { threadProgram } from "../../runtime/node/threads.ts";
import { invalid } from "../../sqlite/errors.ts";
import { connect } from "../../sqlite/file/connection.ts";
import { dropInternalTables, readMetadata } from "../../sqlite/file/metadata.ts";
import { SqliteMachine } from "../../sqlite/replica/machine.ts";
import { replaySqlite, type SqliteContent } from "./replay-sqlite.ts";

const OBSTACLES = {
  function: {
    code: "BACKUP_TARGET",
    hint: "restore with --data-dir instead, and start the application on that directory",
  },
  digest: { code: "BACKUP_CORRUPT", hint: "accept this state with --ignore-digests" },
} as const;

interface PlainTargets {
  /** For the database. */
  readonly file?: string | undefined;
  /** For the application's files. */
  readonly directory?: string | undefined;
}

/**
 * Replays a snapshot and a log of `openSqlite` without the application. Each target appears only when
 * it is complete.
 * @returns the number of the application's files in that state, and whether it has a named database
 * @throws BackupError
 */
export async function restorePlainFiles(
  content: SqliteContent,
  { file, directory }: PlainTargets,
  onProgress?: (text: string) => void,
): Promise<{ readonly files: number; readonly hasDatabase: boolean }> {
  const first = file ?? directory ?? "";
  const bytes = (content.sizeBytes ?? 0) * (directory === undefined ? 1 : 2);
  requireSpace(nodeFileSystem(), { task: "the restore", directory: dirname(first), bytes });
  const stages: string[] = [];
  const stageFor = (target: string): string => {
    stages.push(mkdtempSync(`${target}.restoring-`));
    return join(stages.at(-1) as string, "content");
  };
  try {
    const replica = stageFor(first);
    const obstacle = await replaySqlite((onCall) => openInThread(replica, onCall), content);
    if (obstacle !== undefined) {
      const { code, hint } = OBSTACLES[obstacle.kind];
      throw new BackupError(code, `no file was written: ${obstacle.text}`, hint);
    }
    const connection = connect(replica, "write");
    const { files, servedLists } = readMetadata(connection);
    const found = { files: files?.count ?? 0, hasDatabase: servedLists?.[0]?.hasDatabase ?? true };
    try {
      if (file !== undefined && !found.hasDatabase)
        throw invalid(
          "no file was written, because the application has no named database at that position: its databases are listed files, which nornicctl restore --files writes",
        );
      if (directory !== undefined) {
        const stage = stageFor(directory);
        const { extractFiles } = await import("../../files/disk/extract.ts");
        await extractFiles(connection, stage, onProgress);
        moveIntoPlace(stage, directory);
      }
      if (file === undefined) return found;
      connection.pragma("journal_mode = DELETE");
      dropInternalTables(connection);
    } finally {
      connection.close();
    }
    syncFileNow(replica);
    moveIntoPlace(replica, file);
    return found;
  } finally {
    for (const stage of stages) rmSync(stage, { recursive: true, force: true });
  }
}

function moveIntoPlace(stage: string, target: string): void {
  if (existsSync(target))
    throw systemError("EEXIST", `${target} has appeared, and was not overwritten`);
  renameSync(stage, target);
  syncDirectoryNow(dirname(target));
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
