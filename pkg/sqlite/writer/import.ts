/**
 * An import replaces the database of a running cluster. Its chunks wait in the table of an adoption,
 * under negative numbers, while other writes continue. One entry then installs them.
 */

import { constants, copyFileSync, existsSync, linkSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { ReplicationError } from "../../replication/errors.ts";
import { syncFileNow } from "../../runtime/node/sync-path.ts";
import { type Connection, withConnection } from "../file/connection.ts";
import { temporaryFile } from "../file/files.ts";
import type { Metadata } from "../file/metadata.ts";
import type { CommandBody, SqliteCommand } from "../format/command.ts";

export const IMPORT_LEVEL = 12;
/** From this level, a command that has failed or changed nothing does not refuse an import. */
const WRITE_INDEX_LEVEL = 13;
const PARTS = ["-wal", ""];

export type ImportBody = Extract<
  CommandBody,
  readonly ["stage" | "unstage" | "import", ...unknown[]]
>;

export function isImportBody(body: CommandBody): body is ImportBody {
  return body[0] === "stage" || body[0] === "unstage" || body[0] === "import";
}

/** Where each member keeps the database that the import at this index has replaced. */
export const beforeImport = (replica: string, index: number): string =>
  join(dirname(replica), `before-import-${index}.db`);

/**
 * Runs an entry of an import. For `import`, the writer has installed the file if `mayInstall` held.
 * @returns the number of staged chunks, or the index of the import
 */
export function runImportStep(
  connection: Connection,
  metadata: Metadata,
  body: ImportBody,
  entry: { readonly index: number; readonly chunk: Buffer | undefined },
): number {
  const [kind, id] = body;
  const { staging, imported } = metadata;
  if (imported?.id === id) return imported.index;
  if (kind === "import") throw refusalOf(metadata, body) ?? overtaken();
  const isNew = kind === "stage" && body[2] === 0 && staging?.id !== id;
  if (!isNew && staging?.id !== id) throw overtaken();
  let chunks = isNew || kind === "unstage" ? 0 : (staging?.chunks ?? 0);
  if (chunks === 0) connection.exec("DELETE FROM _nornic_chunks WHERE number < 0");
  if (kind === "stage" && body[2] === chunks) {
    chunks += 1;
    connection.prepare("INSERT INTO _nornic_chunks VALUES (?, ?)").run(-chunks, entry.chunk);
  }
  metadata.staging = { id, chunks, index: entry.index, writeIndex: lastWriteIndex(metadata) };
  return chunks;
}

export function mayInstall(metadata: Metadata, body: CommandBody): boolean {
  return body[0] === "import" && refusalOf(metadata, body) === undefined;
}

/**
 * Keeps the closed database as one complete file. It is linked, and so takes no further space, unless
 * a reader in another process holds back a checkpoint.
 */
export function keepReplaced(replica: string, index: number): void {
  const kept = beforeImport(replica, index);
  // A crash may have interrupted this entry before.
  for (const suffix of PARTS) rmSync(kept + suffix, { force: true });
  if (checkpoint(replica)) linkOrCopy(replica, kept);
  else if (!copyAsOneFile(replica, kept))
    for (const suffix of PARTS) linkOrCopy(replica + suffix, kept + suffix);
}

/** @returns whether the main file now has every commit */
function checkpoint(file: string): boolean {
  if (!existsSync(`${file}-wal`)) return true;
  try {
    const [{ busy, log, checkpointed }] = withConnection(
      file,
      (connection) => connection.pragma("wal_checkpoint(PASSIVE)") as [Record<string, number>],
    );
    return busy === 0 && log === checkpointed;
  } catch {
    return false;
  }
}

/** @returns false if that fails, as on a full disk, which must not stop the member */
function copyAsOneFile(replica: string, target: string): boolean {
  const copy = temporaryFile(replica);
  try {
    for (const suffix of PARTS)
      copyFileSync(replica + suffix, copy + suffix, constants.COPYFILE_FICLONE);
    if (!checkpoint(copy)) return false;
    syncFileNow(copy);
    renameSync(copy, target);
    return true;
  } catch {
    return false;
  } finally {
    for (const suffix of [...PARTS, "-shm"]) rmSync(copy + suffix, { force: true });
  }
}

function linkOrCopy(from: string, to: string): void {
  if (!existsSync(from)) return;
  try {
    linkSync(from, to);
  } catch {
    copyFileSync(from, to);
  }
}

/** IM-2: call for every command, before `commandIndex` moves to it. */
export function recordWrite(
  metadata: Metadata,
  { body, execution }: SqliteCommand,
  { index, hasSucceeded }: { readonly index: number; readonly hasSucceeded: boolean },
): void {
  if (metadata.level < WRITE_INDEX_LEVEL) return;
  const installs = body[0] === "import" || body[0] === "adopt";
  const mayChange = installs || !(isImportBody(body) || execution?.unchanged);
  metadata.writeIndex = hasSucceeded && mayChange ? index : lastWriteIndex(metadata);
}

/** Until the first command of `WRITE_INDEX_LEVEL`, the last one that was not a step of an import. */
function lastWriteIndex({ writeIndex, staging, commandIndex }: Metadata): number {
  return writeIndex ?? (staging?.index === commandIndex ? staging.writeIndex : commandIndex);
}

function refusalOf(
  metadata: Metadata,
  [, id, chunks, since]: Extract<ImportBody, readonly ["import", ...unknown[]]>,
): ReplicationError | undefined {
  const { staging, position } = metadata;
  if (staging?.id !== id || staging.chunks !== chunks || chunks === 0) return overtaken();
  if (staging.defect !== undefined) return notImported(staging.defect);
  if (since === null) return undefined;
  if (since > position.index) return notImported(`this database has no position ${since}`);
  const written = lastWriteIndex(metadata);
  if (written <= since) return undefined;
  return notImported(
    `the database was written at position ${written}, after the export at ${since}: export it again, and repeat the change`,
  );
}

function overtaken(): ReplicationError {
  return notImported("another import has begun, or has been installed, since this one began");
}

function notImported(cause: string): ReplicationError {
  return new ReplicationError("CONFLICT", `nothing was imported, because ${cause}`);
}
