/** The application's path, as the commands that work on a stopped node see it. */

import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Config } from "../../../config/index.ts";
import { FILES, sqliteFile } from "../../../data-dir/layout.ts";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { examinePath } from "../../../sqlite/adoption/guard/guard-file.ts";

const recordOf = (dataDir: string): string => path.join(dataDir, FILES.local, "application-file");
const leftRecordOf = (dataDir: string): string => path.join(dataDir, FILES.local, "left-database");

/** The plain file that `nornicctl sqlite leave` has put in place of the guard. */
export interface LeftDatabase {
  readonly file: string;
  readonly position: number;
  readonly inode: number;
}

export function recordLeftDatabase(dataDir: string, file: string, position: number): void {
  const left: LeftDatabase = { file: canonicalPath(file), position, inode: statSync(file).ino };
  mkdirSync(path.dirname(leftRecordOf(dataDir)), { recursive: true, mode: 0o700 });
  writeFileSync(leftRecordOf(dataDir), JSON.stringify(left), { mode: 0o600, flush: true });
}

export function leftDatabaseOf(dataDir: string): LeftDatabase | undefined {
  try {
    return JSON.parse(readFileSync(leftRecordOf(dataDir), "utf8"));
  } catch {
    return undefined;
  }
}

/** Lets a command that knows only the data directory find the path. */
export function recordApplicationFile(dataDir: string, file: string): void {
  try {
    rmSync(leftRecordOf(dataDir), { force: true });
    if (applicationFileOf({ dataDir }) !== file)
      writeFileSync(recordOf(dataDir), file, { mode: 0o600 });
  } catch {
    // A node must start on a full disk. Such a command then needs `sqlite_file`.
  }
}

/** @returns undefined if no application's file belongs to this node */
export function applicationFileOf(
  config: Pick<Config, "dataDir" | "sqliteFile">,
): string | undefined {
  if (config.sqliteFile !== undefined) return path.resolve(config.sqliteFile);
  const record = recordOf(config.dataDir);
  return (existsSync(record) && readFileSync(record, "utf8")) || undefined;
}

export interface PathFinding {
  readonly status: "ok" | "warn" | "fail";
  readonly detail: string;
}

export async function checkStoppedPath(config: Config): Promise<PathFinding | undefined> {
  const file = applicationFileOf(config);
  if (file === undefined) return undefined;
  const replica = sqliteFile(config);
  if (existsSync(replica)) {
    const { defectOfStopped } = await import("../../../sqlite/adoption/guard/stopped-path.ts");
    const defect = await defectOfStopped(file, replica);
    const detail = `${file} has no data that the replicated database lacks`;
    return defect === undefined ? { status: "ok", detail } : { status: "fail", detail: defect };
  }
  const found = examinePath(file);
  if (found.kind !== "guard") return undefined;
  const mayRecover = config.mode !== "standalone" || config.backup?.restoreIfEmpty === true;
  return {
    status: mayRecover ? "warn" : "fail",
    detail: `${file} belongs to the database in ${found.guard.dataDir}, but ${config.dataDir} holds none: correct NORNICDB_DATA_DIR, or let the node rejoin or restore`,
  };
}
