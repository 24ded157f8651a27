/**
 * What the processes of an instance have done, as files in a directory of `run`. A process need not
 * have a connection to the node, and a file is complete before the process exits.
 */

import { writeFileSync } from "node:fs";
import path from "node:path";

/** The variable that names the directory. */
export const RECORD_VARIABLE = "NORNIC_INSTANCE_RECORD";

/** `port`: it has listened on `PORT`. `opened`: it has opened the replicated file. */
export type Fact = "driver" | "listened" | "port" | "opened";

const recorded = new Set<Fact>();

/** Does nothing outside an instance, or if a process of the instance has recorded that fact. */
export function recordFact(fact: Fact): void {
  const directory = process.env[RECORD_VARIABLE];
  if (!directory || recorded.has(fact)) return;
  recorded.add(fact);
  try {
    writeFileSync(path.join(directory, fact), "", { flag: "wx" });
  } catch {
    // The fact exists, or the disk is full. Neither must fail the application.
  }
}
