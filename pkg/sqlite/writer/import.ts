/**
 * An import replaces the database of a running cluster. Its chunks wait in the table of an adoption,
 * under negative numbers, while other writes continue. One entry then installs them.
 */

import { copyFileSync, linkSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { ReplicationError } from "../../replication/errors.js";
import { hasCode } from "../../runtime/node/system-error.js";
import type { Connection } from "../file/connection.js";
import type { Metadata } from "../file/metadata.js";
import type { CommandBody } from "../format/command.js";

export const IMPORT_LEVEL = 12;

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

/** Links the closed database to its new name, so that it takes no further space. */
export function keepReplaced(replica: string, index: number): void {
  for (const suffix of ["-wal", ""]) {
    const kept = beforeImport(replica, index) + suffix;
    // A crash may have interrupted this entry before.
    rmSync(kept, { force: true });
    try {
      linkSync(replica + suffix, kept);
    } catch (error) {
      if (!hasCode(error, "ENOENT")) copyFileSync(replica + suffix, kept);
    }
  }
}

/** The last command that was not a step of an import. */
function lastWriteIndex({ staging, commandIndex }: Metadata): number {
  return staging?.index === commandIndex ? staging.writeIndex : commandIndex;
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
