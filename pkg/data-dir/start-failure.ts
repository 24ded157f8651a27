/** The error of a node's last start, which `doctor` could not reproduce as another process and user. */

import { createHash } from "node:crypto";
import { existsSync, lstatSync, readFileSync, statSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { messageOf } from "../base/message-of.ts";
import { type DataDirectories, FILES } from "./layout.ts";

const MESSAGE_LENGTH_MAX = 4_000;
const BYTES_MAX = 64 * 1024;

export interface StartFailure {
  /** The file of this record. */
  readonly path: string;
  readonly message: string;
  /** The setting at fault. */
  readonly field: string | undefined;
  readonly hint: string | undefined;
  readonly atMs: number;
  /** The node's user. */
  readonly uid: number;
  readonly gids: readonly number[];
}

/** The record is in the data directory or, if the node cannot write there, in the temporary one. */
function pathsOf(dataDir: string): readonly string[] {
  const name = createHash("sha256").update(resolve(dataDir)).digest("hex").slice(0, 16);
  return [
    join(dataDir, FILES.startFailure),
    join(tmpdir(), `nornic-${name}-${FILES.startFailure}`),
  ];
}

/** The record is only a diagnostic, so its own errors must not replace the result of the start. */
function attempt<T>(run: () => T): T[] {
  try {
    return [run()];
  } catch {
    return [];
  }
}

/** Never throws. A held lock is not recorded, because it shows that the node is running. */
export function recordStartFailure(dataDir: string, error: unknown): void {
  const { code, details } = Object(error);
  if (code === "ELOCKED") return;
  const { field, hint } = Object(details);
  const message = messageOf(error).slice(0, MESSAGE_LENGTH_MAX);
  const record = { message, field, hint, gids: process.getgroups?.() };
  clearStartFailure(dataDir);
  for (const path of pathsOf(dataDir)) {
    // The flag refuses a link that another user has put into the temporary directory.
    const write = () => writeFileSync(path, JSON.stringify(record), { flag: "wx", mode: 0o600 });
    if (attempt(write).length > 0) return;
  }
}

/** Never throws. */
export function clearStartFailure(dataDir: string): void {
  for (const path of pathsOf(dataDir)) attempt(() => unlinkSync(path));
}

/**
 * Any user can create the record in the temporary directory. It therefore loses its hint, and counts
 * only if the data directory belongs to that user, or belongs to root and holds no node yet.
 */
export function readStartFailure({
  dataDir,
  replicationDir,
}: DataDirectories): StartFailure | undefined {
  const [inside = [], outside = []] = pathsOf(dataDir).map((path) =>
    attempt(() => readRecord(path)),
  );
  const [owner = 0] = attempt(() => statSync(dataDir).uid);
  const holdsNode = [join(replicationDir, FILES.identity), join(dataDir, FILES.leases)].some(
    existsSync,
  );
  const trusted = outside
    .filter(({ uid }) => uid === owner || (owner === 0 && !holdsNode))
    .map((record) => ({ ...record, hint: undefined }));
  return [...inside, ...trusted].sort((a, b) => b.atMs - a.atMs)[0];
}

function readRecord(path: string): StartFailure {
  const stats = lstatSync(path);
  if (!stats.isFile() || stats.size > BYTES_MAX) throw new Error(`${path} is not a record`);
  const { message, field, hint, gids = [] } = JSON.parse(readFileSync(path, "utf8"));
  return {
    path,
    message: `${message}`,
    field,
    hint,
    gids: [...gids],
    uid: stats.uid,
    atMs: stats.mtimeMs,
  };
}
