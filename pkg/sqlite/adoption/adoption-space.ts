import { statSync } from "node:fs";

/** A chunk is in the replica's table, and in base64 in the log. The rest is for the WAL file. */
const UPLOAD_FACTOR = 2.5;

function databaseBytes(file: string): number {
  const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  return sizeOf(file) + sizeOf(`${file}-wal`);
}

/**
 * The disk space that the rest of an adoption needs. At its end, the source exists at once as a
 * copy, as uploaded chunks and in its final form. An interrupted upload resumes.
 */
export function adoptionBytes(source: string, replica: string): number {
  const bytes = databaseBytes(source);
  const uploadedBytes = statSync(replica, { throwIfNoEntry: false })?.size ?? 0;
  return 2 * bytes + UPLOAD_FACTOR * Math.max(0, bytes - uploadedBytes);
}
