import { SqlError } from "../../sql/index.ts";

/** Errors that a statement's own values cause inside SQLite, in PostgreSQL's terms. */
const TRANSLATIONS: readonly (readonly [pattern: RegExp, code: string, message: string])[] = [
  [/integer overflow/, "22003", "bigint out of range"],
  [/argument of ntile/, "22014", "argument of ntile must be greater than zero"],
  [/argument to nth_value/, "22016", "argument of nth_value must be greater than zero"],
  [/^frame \w+ offset/, "22013", "frame offset must not be negative or null"],
  [/labels must be TEXT/, "22004", "a key of a JSON object must not be null"],
  [/string or blob too big/, "54000", "a value or the statement is too long"],
  [/too many columns/, "54011", "the statement has too many columns"],
  [/too many arguments/, "54023", "a function call has too many arguments"],
  [
    /too big|too large|too many|too deep|too long|at most \d+ tables|parser stack|recursion limit/i,
    "54001",
    "the statement is too complex",
  ],
];

const RESOURCES: Readonly<Record<string, readonly [code: string, message: string]>> = {
  SQLITE_NOMEM: ["53200", "out of memory"],
  SQLITE_FULL: ["53100", "the disk is full"],
  SQLITE_CORRUPT: ["XX001", "the store is corrupt; run nornicctl doctor"],
  SQLITE_NOTADB: ["XX001", "the store is corrupt; run nornicctl doctor"],
};

/**
 * Translates an error of SQLite. Its message names generated columns and functions, so a client
 * never sees it.
 * @returns undefined for any other error
 */
export function fromSqliteError(error: unknown): SqlError | undefined {
  const { code, message = "" } = Object(error) as { code?: unknown; message?: string };
  if (error instanceof RangeError && /call stack/.test(message))
    return new SqlError("54001", "the statement is too complex");
  if (typeof code !== "string" || !code.startsWith("SQLITE_")) return undefined;
  const primary = code.split("_", 2).join("_");
  if (primary !== "SQLITE_ERROR" && primary !== "SQLITE_TOOBIG")
    return new SqlError(...(RESOURCES[primary] ?? ["58030", "the store could not be read"]));
  const known = TRANSLATIONS.find(([pattern]) => pattern.test(message));
  if (known !== undefined) return new SqlError(known[1], known[2]);
  return new SqlError("0A000", "This combination of SQL features: not supported", {
    hint: "move part of the statement into a subquery or a WITH query",
  });
}
