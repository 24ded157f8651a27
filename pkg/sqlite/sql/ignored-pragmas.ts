/**
 * The pragmas beyond `fixedPragma` that have no effect. Senders replace them with constant queries,
 * so only a migration script, which is logged as text, needs `IGNORED_PRAGMAS_LEVEL`.
 */

import { fixedPragma, isConnectionPragma, isOn, NO_ROWS } from "./fixed-pragmas.ts";
import { REPORTING_PRAGMAS } from "./local-state.ts";

export const IGNORED_PRAGMAS_LEVEL = 11;

/** SQLite returns the value in force when one of these is set. */
const ECHOED = /^(analysis_limit|(soft|hard)_heap_limit)$/;
/** Pragmas that change results or stored data unless they are off. */
const ONLY_OFF =
  /^(case_sensitive_like|count_changes|full_column_names|reverse_unordered_selects)$/;
const REPORTED_AS_OFF = /^(cell_size_check|read_uncommitted)$/;
/** SQLite ignores a pragma that it does not know, but these would seem to encrypt the file. */
const ENCRYPTION = /^((hex|text)?(re)?key|cipher.*)$/;
/** The default of `max_page_count`, and its default before SQLite 3.45. */
const PAGES_MAX = 4_294_967_294;
const FORMER_PAGES_MAX = 1_073_741_823;

const isOff = (argument: string): boolean => !isOn(argument);
const UNAVAILABLE = new Map(
  Object.entries({
    trusted_schema: { changes: isOff, reason: "the node's connections always trust the schema" },
    automatic_index: { changes: isOff, reason: "all members must choose the same query plans" },
    cell_size_check: { changes: isOn, reason: "nornicctl verify checks the file instead" },
    hard_heap_limit: {
      changes: (bytes: string) => Number(bytes) > 0,
      reason: "the limit would also apply to the node",
    },
    temp_store_directory: {
      changes: (directory: string) => directory !== "",
      reason: "SQLITE_TMPDIR names that directory on each node",
    },
    encoding: {
      changes: (encoding: string) => !/^utf-?8$/.test(encoding),
      reason: "a new database is in UTF-8, and an adopted one keeps its encoding",
    },
  }),
);

/** @returns a query with the pragma's result; undefined if the pragma would change a result */
export function ignoredPragma(name: string, argument: string | undefined): string | undefined {
  const inForce = (value: number): string => `SELECT ${value} AS ${name}`;
  if (!/^[a-z_]\w*$/.test(name) || isConnectionPragma(name)) return undefined;
  if (ENCRYPTION.test(name)) return undefined;
  if (name === "secure_delete") return undefined;
  if (ECHOED.test(name)) return inForce(0);
  if (name === "max_page_count") {
    const pages = Number(argument);
    return pages > 0 && pages < FORMER_PAGES_MAX ? undefined : inForce(PAGES_MAX);
  }
  if (name === "short_column_names") {
    if (argument === undefined) return inForce(1);
    return isOn(argument) ? NO_ROWS : undefined;
  }
  if (argument !== undefined) {
    if (ONLY_OFF.test(name) && isOn(argument)) return undefined;
    return REPORTING_PRAGMAS.has(name) && name !== "auto_vacuum" ? `PRAGMA ${name}` : NO_ROWS;
  }
  if (name === "case_sensitive_like") return NO_ROWS;
  return ONLY_OFF.test(name) || REPORTED_AS_OFF.test(name) ? inForce(0) : NO_ROWS;
}

/**
 * Finds a setting that is more than a hint, and cannot take effect on the node's connections.
 * @returns the reason and the remedy
 */
export function unavailableSetting(name: string, argument: string | undefined): string | undefined {
  if (argument === undefined) return undefined;
  const setting = UNAVAILABLE.get(name);
  return setting?.changes(argument) ? `${setting.reason}; remove the pragma` : undefined;
}

/** Like `ignoredPragma`, for a hint about the temporary database. */
export function temporaryPragma(name: string, argument: string | undefined): string | undefined {
  if (argument === undefined || name === "writable_schema") return undefined;
  if (name === "auto_vacuum" || ECHOED.test(name)) return ignoredPragma(name, argument);
  return fixedPragma(name, argument);
}
