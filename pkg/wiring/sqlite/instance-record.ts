/**
 * What the processes of an instance have done, as files in a directory of `run`. A process that opens
 * only another database has no connection to the node, and a file is complete before the process exits.
 */

import { statSync, writeFileSync } from "node:fs";
import path from "node:path";

/** The variable that names the directory. */
export const RECORD_VARIABLE = "NORNIC_INSTANCE_RECORD";

/** `port`: it has listened on `PORT`. `opened`: it has opened the replicated file. */
export type Fact = "driver" | "listened" | "port" | "opened" | `other-${string}`;

/** The content of a fact `other-…`: a database that is neither replicated nor listed as local. */
export interface OtherFile {
  readonly file: string;
  /** At the first open. */
  readonly stamp: string;
}

const recorded = new Set<Fact>();

/** Does nothing outside an instance, or if a process of the instance has recorded that fact. */
export function recordFact(fact: Fact, content?: OtherFile): void {
  const directory = process.env[RECORD_VARIABLE];
  if (!directory || recorded.has(fact)) return;
  recorded.add(fact);
  try {
    writeFileSync(path.join(directory, fact), JSON.stringify(content) ?? "", { flag: "wx" });
  } catch {
    // The fact exists, or the disk is full. Neither must fail the application.
  }
}

/** Changes with each write of a database. An open alone creates files of 0 bytes at most. */
export function stampOf(file: string): string {
  const stamps = [file, `${file}-wal`].map((one) => {
    try {
      const { size, mtimeMs } = statSync(one);
      return size > 0 ? `${size} ${mtimeMs}` : "";
    } catch {
      return "";
    }
  });
  return stamps.join();
}
