/** Warns when the application writes a database other than the replicated one. */

import { createHash } from "node:crypto";
import { canonicalPath } from "../../../runtime/node/canonical-path.js";
import { afterIfRunning, writeStandardError } from "../../../runtime/node/host-process.js";
import { localPattern } from "../../../runtime/node/local-pattern.js";
import { loadSettings } from "../../settings/load-settings.js";
import { RECORD_VARIABLE, recordFact, stampOf } from "../instance-record.js";
import { fromStartDirectory, START_DIRECTORY } from "../start-directory.js";

const FIRST_CHECK_MS = 250;
const CHECK_MS_MAX = 10_000;
/** An application may have a file for each of its users. */
const WATCHED_MAX = 100;
const WARNINGS_MAX = 10;
const RECORDED_MAX = 20;

/** The stamp of each file at its open; null once it has been reported. */
const watched = new Map<string, string | null>();
let warnings = 0;
let listedPatterns: readonly RegExp[] | undefined;

/** Call before the real driver opens the file. */
export function watchOtherFile(file: string): void {
  if (watched.has(file) || warnings >= WARNINGS_MAX || isListed(file)) return;
  if (watched.size === 0) process.on("exit", checkAll);
  const [oldest = ""] = [...watched].find(([, stamp]) => stamp !== null) ?? [];
  if (watched.size >= WATCHED_MAX && !check(oldest)) watched.delete(oldest);
  const stamp = stampOf(file);
  watched.set(file, stamp);
  if (watched.size <= RECORDED_MAX && !process.env.NORNIC_SQLITE_OPENED)
    recordFact(`other-${createHash("sha256").update(file).digest("hex")}`, { file, stamp });
  if (isScannedByRun(file)) return void watched.set(file, null);
  const checkAfter = (delayMs: number): void =>
    afterIfRunning(delayMs, () => {
      if (watched.get(file) && !check(file)) checkAfter(Math.min(2 * delayMs, CHECK_MS_MAX));
    });
  checkAfter(FIRST_CHECK_MS);
}

/** `run` itself names what an instance writes there. */
function isScannedByRun(file: string): boolean {
  const scanned = localPattern(canonicalPath(START_DIRECTORY));
  return process.env[RECORD_VARIABLE] !== undefined && scanned.test(canonicalPath(file));
}

function checkAll(): void {
  for (const file of watched.keys()) check(file);
}

/** @returns whether the file has been written */
function check(file: string): boolean {
  const before = watched.get(file);
  if (!before || before === stampOf(file)) return false;
  watched.set(file, null);
  warnings += 1;
  const last = warnings === WARNINGS_MAX ? ". No further file is reported" : "";
  if (warnings <= WARNINGS_MAX)
    writeStandardError(
      `nornic-replication: Warning: ${file} was written, but is not replicated, so its data stays on this machine. Under nornic-replication run, list it in NORNICDB_FILES; if that is intended, list it in NORNICDB_LOCAL_FILES${last}\n`,
    );
  return true;
}

function isListed(file: string): boolean {
  listedPatterns ??= listedPaths().map((one) =>
    localPattern(canonicalPath(fromStartDirectory(one))),
  );
  return listedPatterns.some((pattern) => pattern.test(canonicalPath(file)));
}

/** The paths that the settings list as replicated, or as local. */
function listedPaths(): readonly string[] {
  try {
    const { values } = loadSettings({ env: process.env });
    return [values.files, values.local_files].flatMap((one) => one ?? []);
  } catch {
    // The open of the replicated file reports invalid settings.
    return [];
  }
}
