import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import path from "node:path";

/** Locks, SQLite's shared-memory index and the error of a failed start hold no data. */
const TRANSIENT = /(LOCK|\.lock)(\.kernel)?$|-shm$|(^|[\\/])start-failure\.json$/;

/** The SHA-256 of every data file below `folder`, by relative path. */
export function directoryHashes(folder: string): Record<string, string> {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter(
    (name) => !TRANSIENT.test(name) && statSync(path.join(folder, name)).isFile(),
  );
  const hash = (name: string) =>
    createHash("sha256")
      .update(readFileSync(path.join(folder, name)))
      .digest("hex");
  return Object.fromEntries(files.map((name) => [name, hash(name)]));
}
