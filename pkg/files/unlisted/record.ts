/** What the node and the preload tell each other about writes. Neither needs a connection for it. */

import {
  appendFileSync,
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
} from "node:fs";
import path from "node:path";
import type { FileSettings } from "../path-rules.ts";

/** Holds the `WritePolicy` of an instance. `run --once` has none. */
export const POLICY_VARIABLE = "NORNIC_WRITE_POLICY";

const SQLITE_HEADER = "SQLite format 3\0";

export interface WritePolicy {
  /** Its `ownPaths` include the directories of the node that a client writes. */
  readonly settings: FileSettings;
  /** False where every member runs the application, which rules out `NORNICDB_FILES`. */
  readonly canList: boolean;
  /** False on a standalone node that keeps its disk, which only observes. */
  readonly mayRefuse: boolean;
  /** The directories that the kernel lets the instance write, but not remove. */
  readonly pinned?: readonly string[] | undefined;
  /** Applies while `stateFile` is missing. */
  readonly state: WriteState;
  readonly stateFile: string;
  /** A key is written only once, so a finding must outlast its instance and the node's process. */
  readonly journal: string;
}

/** What changes while an instance runs. */
export interface WriteState {
  /** Of the replicated files. */
  readonly count: number;
  readonly bytes: number;
}

/** A line of the journal, about a path that is neither listed nor local. */
export interface Finding {
  readonly file: string;
  /**
   * - `opened`: a driver could write the database. It has done so if `stamp` is no longer current.
   * - `scanned`: the node has found the change, and cannot tell who made it.
   */
  readonly kind: "written" | "refused" | "opened" | "scanned";
  readonly stamp?: string;
  /** A SQLite driver has opened it. */
  readonly isDatabase?: boolean | undefined;
  readonly atMs: number;
}

export function readFindings(journal: string): Finding[] {
  const lines = attempt(() => readFileSync(journal, "utf8").split("\n")) ?? [];
  return lines.filter(Boolean).flatMap((line) => attempt(() => JSON.parse(line)) ?? []);
}

/** Each line begins with its newline, so that one which a full disk has cut spoils no other. */
export function encodeFindings(findings: readonly Finding[]): string {
  return findings.map((one) => `\n${JSON.stringify(one)}`).join("");
}

/** @returns false if the disk is full, which must not fail the application */
export function appendFindings(journal: string, findings: readonly Finding[]): boolean {
  const append = (): true => {
    mkdirSync(path.dirname(journal), { recursive: true, mode: 0o700 });
    appendFileSync(journal, encodeFindings(findings), { mode: 0o600 });
    return true;
  };
  return findings.length === 0 || (attempt(append) ?? false);
}

/** Changes with each write of a database. An open alone creates files of 0 bytes at most. */
export function stampOf(file: string): string {
  const stamps = [file, `${file}-wal`].map((one) => {
    const stats = attempt(() => statSync(one, { throwIfNoEntry: false }));
    return stats?.size ? `${stats.size} ${stats.mtimeMs}` : "";
  });
  return stamps.join();
}

/**
 * By its header. Call it only in a process that has no connection to the file, whose locks the
 * close would release.
 */
export function isSqliteFile(file: string): boolean {
  const header = Buffer.alloc(SQLITE_HEADER.length);
  attempt(() => {
    if (!statSync(file).isFile()) return;
    const descriptor = openSync(file, "r");
    using _ = { [Symbol.dispose]: () => closeSync(descriptor) };
    readSync(descriptor, header);
  });
  return header.toString("latin1") === SQLITE_HEADER;
}

/** Whether the standard output or error of this process is redirected to that file. */
export function isOutput(file: { readonly dev: number; readonly ino: number }): boolean {
  const outputs = [1, 2].map((descriptor) => attempt(() => fstatSync(descriptor)));
  return outputs.some((one) => one?.ino === file.ino && one.dev === file.dev);
}

export function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
