/**
 * Adoption sends an existing file through the log in chunks, so that it reaches every replica and
 * every backup like any other write. The chunks wait in a table until the last entry installs them.
 */

import { ReplicationError } from "../../replication/errors.ts";
import { schemaObjects } from "../file/catalog.ts";
import type { Connection } from "../file/connection.ts";
import { appliedMigrations, type Metadata } from "../file/metadata.ts";
import { ENTRY_LIMITS } from "../limits.ts";

/** Rejects a write during an adoption, or discards an adoption that its sender has abandoned. */
export function checkNoUpload(metadata: Metadata, nowMs: number): void {
  if (metadata.upload !== null && nowMs - metadata.upload.atMs < ENTRY_LIMITS.adoptionIdleMs) {
    throw new ReplicationError(
      "OVERLOADED",
      "an existing file is being adopted, and the write was not applied: retry later",
    );
  }
  metadata.upload = null;
}

export function isAdoptable(connection: Connection): boolean {
  return schemaObjects(connection).length + appliedMigrations(connection).length === 0;
}

export function adoptionConflict(isAdopted: boolean): ReplicationError {
  const state = isAdopted ? "was started from another file" : "is not empty";
  return new ReplicationError(
    "CONFLICT",
    `the file was not adopted, because the replicated database ${state}: remove the option "from", or start all nodes with it on new data directories`,
  );
}

/** @returns the number of the next chunk that is needed; null if the file has been adopted */
export function addChunk(
  connection: Connection,
  metadata: Metadata,
  chunk: { checksum: string; number: number; bytes: Buffer | undefined; atMs: number },
): number | null {
  const { checksum, number, bytes, atMs } = chunk;
  if (metadata.adopted === checksum) return null;
  if (metadata.adopted !== null || !isAdoptable(connection))
    throw adoptionConflict(metadata.adopted !== null);
  if (metadata.upload?.checksum !== checksum) checkNoUpload(metadata, atMs);
  const chunks = metadata.upload?.chunks ?? 0;
  if (number !== chunks || bytes === undefined) return chunks;
  if (number === 0) connection.exec("DELETE FROM _nornic_chunks WHERE number >= 0");
  connection.prepare("INSERT INTO _nornic_chunks VALUES (?, ?)").run(number, bytes);
  metadata.upload = { checksum, chunks: chunks + 1, atMs };
  return chunks + 1;
}
