/** Warns if a preloaded application does not open the replicated file, as with a mistyped path. */

import { subscribe } from "node:diagnostics_channel";
import { afterIfRunning, writeStandardError } from "../../../runtime/node/host-process.js";

const WAIT_MS = 30_000;
const LISTED_FILES_MAX = 5;

const otherFiles = new Set<string>();

/** Sets a variable that children inherit, because they need not open the file too. */
export function recordReplicatedOpen(): void {
  process.env.NORNIC_SQLITE_OPENED = "1";
}

export function recordOtherOpen(file: string): void {
  if (otherFiles.size < LISTED_FILES_MAX) otherFiles.add(file);
}

export function warnUnlessOpened(): void {
  let hasChildren = false;
  let hasWarned = false;
  subscribe("child_process", () => {
    hasChildren = true;
  });
  const check = (): void => {
    // A launcher such as npm leaves the file, and this warning, to its child.
    const isLauncher = hasChildren && otherFiles.size === 0;
    if (hasWarned || isLauncher || process.env.NORNIC_SQLITE_OPENED) return;
    hasWarned = true;
    const file = process.env.NORNICDB_SQLITE_FILE || "the replicated file";
    const others = otherFiles.size > 0 ? ` It has opened ${[...otherFiles].join(", ")}.` : "";
    writeStandardError(
      `nornic-replication: Warning: this process has not opened ${file} with better-sqlite3 or sqlite3, so it replicates nothing.${others} Set NORNICDB_SQLITE_FILE to the application's path, and keep the driver out of its bundle\n`,
    );
  };
  afterIfRunning(WAIT_MS, check);
  process.once("exit", check);
}
