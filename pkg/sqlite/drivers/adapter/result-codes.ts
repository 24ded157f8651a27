import { RESULT_CODES } from "../sqlite3/constants.ts";

/** The extended result codes that a statement can give, in the order of their numbers. */
const EXTENDED: Readonly<Record<string, readonly string[]>> = {
  ERROR: ["MISSING_COLLSEQ", "RETRY", "SNAPSHOT"],
  ABORT: ["", "ROLLBACK"],
  BUSY: ["RECOVERY", "SNAPSHOT", "TIMEOUT"],
  LOCKED: ["SHAREDCACHE", "VTAB"],
  CORRUPT: ["VTAB", "SEQUENCE", "INDEX"],
  CONSTRAINT: `CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID
    PINNED DATATYPE`.split(/\s+/),
};

/** Returns the number of a code such as `SQLITE_CONSTRAINT_UNIQUE`, or else that of its primary code. */
export function resultNumberOf(code: string): number {
  const [, primary = "", ...words] = code.split("_");
  const extended = words.length === 0 ? -1 : (EXTENDED[primary]?.indexOf(words.join("_")) ?? -1);
  return Math.abs(RESULT_CODES.indexOf(primary)) + 256 * (extended + 1);
}
