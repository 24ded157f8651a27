/** The pragmas that applications set when they connect, and whose values the node decides. */

import { FLAG_DEFAULTS, type Flag } from "../execution.js";

/** They change no result. The log, and not `synchronous`, makes a write durable. */
const TUNING = `synchronous cache_size cache_spill temp_store mmap_size page_size threads
  wal_autocheckpoint journal_size_limit analysis_limit fullfsync checkpoint_fullfsync
  auto_vacuum`.split(/\s+/);

const BOOLEANS: Readonly<Record<string, boolean>> = {
  ...FLAG_DEFAULTS,
  case_sensitive_like: false,
  query_only: false,
  automatic_index: true,
  secure_delete: false,
  trusted_schema: true,
};

const NO_ROWS = "SELECT 1 WHERE 0";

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
  if (argument === undefined) {
    if (name === "synchronous") return "SELECT 2 AS synchronous";
    const isReported =
      TUNING.includes(name) ||
      /^(automatic_index|secure_delete|trusted_schema|locking_mode)$/.test(name);
    return name !== "page_size" && isReported ? `PRAGMA ${name}` : undefined;
  }
  // Like SQLite when it cannot change the mode, these return the mode in force.
  if (name === "journal_mode") return "SELECT 'wal' AS journal_mode";
  if (name === "locking_mode") return "SELECT 'normal' AS locking_mode";
  // SQLite ignores the first for an existing file, and the second without a shared cache.
  if (name === "encoding" || name === "read_uncommitted") return NO_ROWS;
  return TUNING.includes(name) || BOOLEANS[name] === isOn(argument) ? NO_ROWS : undefined;
}
