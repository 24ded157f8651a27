/** The pragmas that applications set when they connect, and whose values the node decides. */

import { FLAG_DEFAULTS, type Flag } from "../format/execution.ts";
import { SQLITE_LIMITS } from "../limits.ts";

/** Hints that change no result. The log, and not `synchronous`, makes a write durable. */
const HINTS = `synchronous cache_size cache_spill temp_store mmap_size threads wal_autocheckpoint
  journal_size_limit fullfsync checkpoint_fullfsync`.split(/\s+/);
/** SQLite returns the value in force when one of these is set. */
const ECHOED =
  /^(mmap_size|threads|wal_autocheckpoint|journal_size_limit|analysis_limit|secure_delete)$/;

/** The values in force that a reading connection would not report. */
export const WRITER_PRAGMAS: ReadonlyMap<string, number> = new Map([
  ["synchronous", 2],
  ["fullfsync", 1],
  ["wal_autocheckpoint", SQLITE_LIMITS.checkpointPages],
  ["journal_size_limit", SQLITE_LIMITS.walBytesKept],
]);

const BOOLEANS: Readonly<Record<string, boolean>> = {
  ...FLAG_DEFAULTS,
  case_sensitive_like: false,
  query_only: false,
  automatic_index: true,
  analysis_limit: false,
  secure_delete: false,
  trusted_schema: true,
};

export const NO_ROWS = "SELECT 1 WHERE 0";

export function isFlag(name: string): name is Flag {
  return Object.hasOwn(FLAG_DEFAULTS, name);
}

export function isConnectionPragma(name: string): boolean {
  return isFlag(name) || name === "busy_timeout" || name === "query_only";
}

/** SQLite reads any other word as false. */
export function isOn(argument: string): boolean {
  return /^(on|yes|true|0*[1-9]\d*|0x0*[1-9a-f][\da-f]*)$/.test(argument);
}

/** @returns a query with the pragma's result; undefined if the pragma would change a result */
export function fixedPragma(name: string, argument: string | undefined): string | undefined {
  // SQLite's result while another connection runs the checkpoints.
  if (name === "wal_checkpoint") return "SELECT 1 AS busy, -1 AS log, -1 AS checkpointed";
  if (name === "shrink_memory") return NO_ROWS;
  const inForce = `SELECT ${WRITER_PRAGMAS.get(name) ?? 0} AS ${name}`;
  if (argument === undefined) {
    if (WRITER_PRAGMAS.has(name) || ECHOED.test(name)) return inForce;
    const isReported =
      HINTS.includes(name) || /^(automatic_index|trusted_schema|locking_mode)$/.test(name);
    return isReported ? `PRAGMA ${name}` : undefined;
  }
  // Like SQLite when it cannot change the mode, these return the mode in force.
  if (name === "journal_mode") return "SELECT 'wal' AS journal_mode";
  if (name === "locking_mode") return "SELECT 'normal' AS locking_mode";
  // SQLite ignores these for an existing file, in WAL mode, and without a shared cache.
  if (/^(encoding|page_size|read_uncommitted)$/.test(name)) return NO_ROWS;
  const isInForce = BOOLEANS[name] === isOn(argument) && argument !== "fast";
  if (!isInForce && !HINTS.includes(name)) return undefined;
  return ECHOED.test(name) ? inForce : NO_ROWS;
}
