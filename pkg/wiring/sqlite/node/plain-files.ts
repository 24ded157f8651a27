/** Converts between a replica and a plain SQLite file, outside a running node. */

import { existsSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type DataDirectories,
  PENDING_RESTORE,
  sqliteFile,
  walDirectory,
} from "../../../data-dir/layout.ts";
import { OWN_PREFIX } from "../../../files/listed-paths.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Entry } from "../../../replication/ports/index.ts";
import { SkipList } from "../../../replication/skip/skip-list.ts";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { nodeFileSystem } from "../../../runtime/node/file-system.ts";
import { syncFileNow } from "../../../runtime/node/sync-path.ts";
import { isMountPoint } from "../../../runtime/node/volume.ts";
import { setAccess } from "../../../sqlite/adoption/guard/file-attributes.ts";
import {
  examinePath,
  plainAttributes,
  replaceGuardBy,
} from "../../../sqlite/adoption/guard/guard-file.ts";
import { invalid } from "../../../sqlite/errors.ts";
import { withConnection } from "../../../sqlite/file/connection.ts";
import { stoppedReplica } from "../../../sqlite/replica/stopped-replica.ts";
import { readLog } from "../../../wal/index.ts";
import { hasMembership } from "../../modes/mode-change.ts";
import { restorePlainFiles } from "../../restore/sqlite-file.ts";

export interface StoppedExport {
  readonly position: number;
  /** The entries after it, which this member does not know to be committed. */
  readonly undecided: number;
  readonly isStandalone: boolean;
}

/** Writes the replica of a locked node, with the committed entries that it lacks. It changes no file of the node. */
export async function exportStopped(
  directories: DataDirectories,
  target: string,
): Promise<StoppedExport> {
  const fileSystem = nodeFileSystem();
  if (existsSync(join(directories.replicationDir, PENDING_RESTORE.log)))
    throw invalid("no file was written, because a restore is pending: start the node once");
  const log = readLog({ directory: walDirectory(directories), fileSystem });
  // The command may have been given only the directory, without the node's mode.
  const isStandalone =
    log.hardState.epoch === 0 && !hasMembership(directories.replicationDir, log, fileSystem);
  const skips = new SkipList(fileSystem, directories.replicationDir);
  const snapshot = await stoppedReplica(sqliteFile(directories)).snapshot();
  try {
    const applied = snapshot.position.index;
    if (log.base.index > applied)
      throw invalid(
        "no file was written, because the log does not continue the replica: run nornicctl doctor",
      );
    // A single node commits its whole log at its next start.
    const committed = Math.max(
      applied,
      isStandalone ? log.last.index : Math.min(log.hardState.commit, log.last.index),
    );
    async function* segments(): AsyncGenerator<{ entries: readonly Entry[]; digest: undefined }> {
      for (const batch of log.batchesAfter(applied)) {
        const entries = batch.filter(({ index }) => index <= committed);
        if (entries.length === 0) return;
        yield { entries: skips.filter(entries), digest: undefined };
      }
    }
    await restorePlainFiles(
      { snapshot, segments, sizeBytes: snapshot.sizeBytes },
      { file: target },
    );
    return {
      position: committed,
      undecided: Math.max(0, log.last.index - committed),
      isStandalone,
    };
  } finally {
    await snapshot.close();
  }
}

/** Puts the file that `write` creates in place of a guard. Any other file there is refused. */
export async function replaceGuard<T>(
  path: string,
  write: (target: string) => Promise<T>,
): Promise<T> {
  const file = canonicalPath(path);
  if (isMountPoint(file)) {
    const hint = "run nornicctl sqlite export FILE, and put that file in place of the mounted one";
    throw new ReplicationError("INVALID", `nothing was changed, because ${file} is a mount point`, {
      hint,
    });
  }
  const check = (): void => {
    const journal = ["-wal", "-journal"].map((suffix) => file + suffix).find(existsSync);
    const found = examinePath(file);
    const stray = found.kind === "guard" ? found.strays[0] : undefined;
    const other = found.kind === "file" ? file : (stray ?? journal);
    if (other !== undefined)
      throw invalid(`nothing was changed, because ${other} is not a guard: move it away`);
  };
  check();
  const temporary = join(dirname(file), `${OWN_PREFIX}leaving-${process.pid}`);
  try {
    const result = await write(temporary);
    check();
    const { mode, isWal } = plainAttributes(file);
    if (isWal) withConnection(temporary, (connection) => connection.pragma("journal_mode = WAL"));
    syncFileNow(temporary);
    // The application may run as another user than this command.
    setAccess(temporary, mode, statSync(existsSync(file) ? file : dirname(file)));
    replaceGuardBy(file, temporary);
    return result;
  } finally {
    rmSync(temporary, { force: true });
  }
}
