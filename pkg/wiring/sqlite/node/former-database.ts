/** The way from a named database to a listed one. */

import { mkdirSync, readdirSync } from "node:fs";
import path from "node:path";
import { sh } from "../../../base/shell.ts";
import { setAsideFilesDirectory } from "../../../data-dir/layout.ts";
import { statOf } from "../../../files/disk/read-disk.ts";
import { type FileSettings, isInside, ListedPaths } from "../../../files/listed-paths.ts";
import type { FileService } from "../../../files/node/service.ts";
import { attempt } from "../../../files/unlisted/record.ts";
import { readGuard } from "../../../sqlite/adoption/guard/guard-file.ts";
import { invalid } from "../../../sqlite/errors.ts";
import { LoggedFiles } from "../../../sqlite/file/file-tables.ts";
import { readMetadata } from "../../../sqlite/file/metadata.ts";
import { nameOf } from "../../../sqlite/format/files.ts";
import type { SqliteMachine } from "../../../sqlite/replica/machine.ts";
import type { LeftDatabase } from "./application-path.ts";

/** @throws ReplicationError `INVALID` if the log would get a guard in place of its database */
export function refuseListedGuards(settings: FileSettings): void {
  const paths = new ListedPaths(settings);
  const pending = paths.roots.map(({ absolute }) => absolute);
  for (const file of pending) {
    // The comparison with the log reports an unreadable path.
    const guard = attempt(() => {
      const stats = statOf(file);
      const found = stats && readGuard(file, stats);
      if (found === undefined && stats?.isDirectory() && !paths.isLeftOut(file))
        for (const name of readdirSync(file)) pending.push(path.join(file, name));
      return found;
    });
    if (guard === undefined || paths.isLeftOut(file)) continue;
    const { dataDir } = guard;
    throw invalid(
      `NORNICDB_FILES includes ${file}, which is the guard of a named database, and has none of its data. To keep it named, set ${sh`NORNICDB_SQLITE_FILE=${file}`}. To list it instead: stop every member, run ${sh`nornicctl sqlite leave --data-dir ${dataDir}`} on each, and start them with ${sh`NORNICDB_DATA_DIR=${dataDir}`}`,
    );
  }
}

/**
 * Logs the named database as a listed file, before the first instance without it. The file that
 * `nornicctl sqlite leave` has written lacks writes if this member was behind, and is then written again.
 */
export async function listFormerDatabase(
  { file, position, inode }: LeftDatabase,
  machine: SqliteMachine,
  service: FileService,
  settings: FileSettings,
): Promise<void> {
  const root = new ListedPaths(settings).roots.find(({ absolute }) => isInside(file, absolute));
  const at = { root: root?.name ?? "", path: path.relative(root?.absolute ?? "", file) };
  const { writeIndex, commandIndex } = readMetadata(machine.reader.connection);
  const stats = statOf(file);
  if (position < (writeIndex ?? commandIndex) || stats?.ino !== inode) {
    const { replaceGuard } = await import("./plain-files.ts");
    const { restorePlainFiles } = await import("../../restore/sqlite-file.ts");
    const { SetAside } = await import("../../../files/disk/set-aside.ts");
    if (stats) new SetAside(setAsideFilesDirectory(settings)).move(at, file);
    mkdirSync(path.dirname(file), { recursive: true });
    const snapshot = await machine.snapshot();
    const content = { snapshot, sizeBytes: snapshot.sizeBytes };
    await replaceGuard(file, (target) => restorePlainFiles(content, { file: target })).finally(() =>
      snapshot.close(),
    );
  }
  await service.synchronize();
  const { faults } = service.status;
  const isLogged = new LoggedFiles(machine.reader.connection).get(at)?.content !== undefined;
  if (!isLogged || faults.some((fault) => fault.path === nameOf(at)))
    throw new Error(`${file} was not logged: see nornicctl doctor`);
}
