/**
 * Decides where a statement may run. The sender calls it before the log, and the writer again,
 * because a transaction function creates its statements there.
 */

import { invalid, notReplicable } from "../errors.ts";
import { EXECUTE_FIRST_LEVEL } from "../format/execution.ts";
import { fixedPragma, isConnectionPragma, isOn, NO_ROWS } from "./fixed-pragmas.ts";
import { ignoredPragma, temporaryPragma, unavailableSetting } from "./ignored-pragmas.ts";
import {
  FILE_TABLE,
  findFileTable,
  findLocalCall,
  findLocalTable,
  INSPECTING_PRAGMAS,
  localCalls,
  REPORTING_PRAGMAS,
  SCHEMA_PRAGMAS,
  timeZoneError,
} from "./local-state.ts";
import {
  END_SCHEMA_EDITS,
  SCHEMA_EDIT_LEVEL,
  schemaRowsError,
  writesSchemaTable,
} from "./schema-writes.ts";
import { StatementCache } from "./statement-cache.ts";
import {
  closingParenthesis,
  leadingWords,
  scanStatements,
  scanTokens,
  type Token,
} from "./tokens.ts";

export interface StatementInfo {
  readonly sql: string;
  /** `unknown` is left to SQLite, which reports the syntax error. */
  readonly kind: "select" | "dml" | "ddl" | "pragma" | "unknown";
  readonly isReadOnly: boolean;
  /** Why the statement cannot be part of a log entry. */
  readonly writeError: Error | undefined;
  /** Why it is rejected below `EXECUTE_FIRST_LEVEL`. */
  readonly legacyError?: Error | undefined;
  /** Replaces SQLite's own error from `EXECUTE_FIRST_LEVEL`; below it, that text is a format. */
  readonly syntaxError?: Error | undefined;
  /** True if a migration can contain it only from `IGNORED_PRAGMAS_LEVEL`. */
  readonly isIgnoredPragma?: boolean;
  /** Why only a migration may contain this pragma; see `classifyScripted`. */
  readonly settingError?: Error | undefined;
  /** Set by the caller of a read that wants only its first rows. */
  readonly rowsMax?: number | undefined;
  readonly createsTemporary: boolean;
  /** Merely compiling CREATE INDEX, as EXPLAIN does, changes SQLite's estimate of a table's size. */
  readonly mayDefineIndex: boolean;
  /** Set for a statement that the writer does not simply pass to SQLite. */
  readonly maintenance?: "vacuum" | "incremental_vacuum" | "analyze" | "optimize";
  /** The tables that it inserts into or updates. */
  readonly targets: readonly string[];
  readonly callsChanges: boolean;
  readonly usesFail: boolean;
  /** True if time functions in it are evaluated for an index, a constraint or a generated column. */
  readonly forbidsClock: boolean;
  /** True if its text has the modifier 'localtime', which only a caller in UTC may write. */
  readonly usesLocalTime: boolean;
  /** True if its target is `sqlite_schema`. Only an UPDATE is accepted, which has the kind `ddl`. */
  readonly writesSchema: boolean;
  /** What a pragma does in a batch, a migration or a function. `version` sets `schema_version`. */
  readonly schemaEdits?: "begin" | "end" | "version" | undefined;
}

const UNSUPPORTED = new Map<string, string>([
  ...["begin", "commit", "end", "rollback", "savepoint", "release"].map(
    (verb) =>
      [
        verb,
        "each call is one transaction; use transaction(async (tx) => …) or connect()",
      ] as const,
  ),
  ["attach", "only one file is replicated"],
  ["detach", "only one file is replicated"],
]);

const DML = ["insert", "replace", "update", "delete"];
const DDL = ["create", "alter", "drop", "analyze", "reindex", "vacuum"];
const SELECT = ["select", "values", "explain"];
export const REPLICATED_PRAGMAS = ["user_version", "application_id", "defer_foreign_keys"];

const cache = new StatementCache<StatementInfo>();
/** A statement is classified several times in a row, and may be too long for the cache. */
let latest: { readonly sql: string; readonly info: StatementInfo } | undefined;

/** @throws ReplicationError `INVALID` for a statement that can run neither as read nor as write */
export function classify(sql: string): StatementInfo {
  return checkSetting(lookUp(sql));
}

function checkSetting(info: StatementInfo): StatementInfo {
  if (info.settingError !== undefined) throw invalid(info.settingError.message);
  return info;
}

function lookUp(sql: string): StatementInfo {
  const cached = cache.get(sql);
  if (cached !== undefined) return cached;
  if (latest !== undefined && latest.sql === sql) return latest.info;
  const [tokens, second] = statementsOf(sql);
  if (tokens === undefined) throw invalid("the SQL contains no statement");
  const info = describe(sql.toWellFormed(), tokens);
  if (second !== undefined) throw invalid("the SQL contains more than one statement: use batch()");
  latest = { sql, info };
  return cache.add(sql, info);
}

export function classifyWrite(sql: string, level = EXECUTE_FIRST_LEVEL): StatementInfo {
  return checkSetting(classifyScripted(sql, level));
}

/**
 * Like `classifyWrite`, for a statement of a migration. It skips a setting that cannot take effect,
 * which would end with the script anyway: a script that has been applied cannot be corrected.
 */
export function classifyScripted(sql: string, level: number): StatementInfo {
  const info = lookUp(sql);
  if (level < EXECUTE_FIRST_LEVEL && info.legacyError) throw invalid(info.legacyError.message);
  if (level >= EXECUTE_FIRST_LEVEL && info.syntaxError) throw invalid(info.syntaxError.message);
  if (info.writeError !== undefined) throw invalid(info.writeError.message);
  return info;
}

/** Rejects a statement that would have no effect as a transaction by itself. */
export function checkLasting({ createsTemporary, schemaEdits }: StatementInfo): void {
  if (schemaEdits === "begin") {
    const remedy =
      "send it in one batch() with its UPDATE, or set it on a connection from connect()";
    throw notReplicable("PRAGMA writable_schema by itself", remedy);
  }
  if (!createsTemporary) return;
  throw notReplicable(
    "a temporary (TEMP) table, view or trigger outside a transaction",
    "every commit drops such objects; create an ordinary one, or create, use and drop it within one transaction",
  );
}

/** Whether SQLite sets `changes()` for it. */
export function countsChanges({ kind, writesSchema }: StatementInfo): boolean {
  return kind === "dml" || writesSchema;
}

export function needsUpgrade(feature: string, level = EXECUTE_FIRST_LEVEL): Error {
  return invalid(
    `${feature} needs format level ${level}, and nothing was written: upgrade every node, then run nornicctl upgrade finish`,
  );
}

export function statementsOf(sql: string): Generator<Token[], void> {
  return scanStatements(tokensOf(sql));
}

/** The first word of the first statement, for which the rest is not read. */
export function firstWordOf(sql: string): string {
  for (const { word } of tokensOf(sql)) if (word !== ";") return word;
  return "";
}

function tokensOf(sql: string): Iterable<Token> {
  if (typeof sql !== "string") throw invalid("the SQL must be a string");
  if (sql.includes("\0")) throw invalid("the SQL contains a NUL character: use a parameter");
  return scanTokens(sql);
}

function describe(sql: string, tokens: readonly Token[]): StatementInfo {
  const verb = verbOf(tokens);
  const words = leadingWords(tokens);
  const remedy = UNSUPPORTED.get(verb);
  if (remedy !== undefined) throw notReplicable(verb.toUpperCase(), remedy);
  const fileTable = FILE_TABLE.test(sql) && findFileTable(tokens);
  if (fileTable) throw fileTable;
  const createsTemporary = verb === "create" && isTemporary(tokens);
  // SQLite executes many pragmas while it compiles them, even under EXPLAIN.
  if (/^explain (query plan )?pragma/.test(words)) {
    throw notReplicable("EXPLAIN PRAGMA", "run the pragma itself");
  }
  const writesSchema = DML.includes(verb) && writesSchemaTable(tokens);
  const kind = writesSchema && verb === "update" ? "ddl" : kindOf(verb);
  const calls = localCalls(tokens);
  const legacyZoneError =
    calls[0] === "localtime" && verb !== "explain" ? timeZoneError("localtime") : undefined;
  return {
    sql,
    kind,
    isReadOnly: kind === "select" || kind === "unknown",
    writeError:
      verb === "explain"
        ? notReplicable("EXPLAIN in a write", "use query()")
        : (findLocalTable(tokens) ?? findLocalCall(calls)),
    createsTemporary,
    mayDefineIndex: /^(explain (query plan )?create|create (unique|index))/.test(words),
    legacyError: createsTemporary
      ? needsUpgrade("a temporary (TEMP) object")
      : (findLocalTable(tokens, tokens) ?? legacyZoneError),
    targets: kind === "dml" ? targetsOf(tokens) : [],
    callsChanges: callsChanges(tokens),
    usesFail: usesFail(tokens),
    forbidsClock: /^(alter|reindex|create (unique )?index)/.test(words),
    usesLocalTime: calls.includes("localtime"),
    writesSchema,
    ...(writesSchema && kind === "dml" && { syntaxError: schemaRowsError(verb) }),
    ...(sql === END_SCHEMA_EDITS && { schemaEdits: "end" }),
    ...(kind === "pragma" && describePragma(tokens)),
    ...(verb === "alter" && { syntaxError: findColumnRedefinition(tokens) }),
    ...(verb === "analyze" && { maintenance: verb }),
    ...(verb === "vacuum" && describeVacuum(tokens)),
  };
}

function kindOf(verb: string): StatementInfo["kind"] {
  if (DML.includes(verb)) return "dml";
  if (DDL.includes(verb)) return "ddl";
  if (SELECT.includes(verb)) return "select";
  return verb === "pragma" ? verb : "unknown";
}

/** The first keyword, or the one after the common table expressions. */
export function verbOf(tokens: readonly Token[]): string {
  const first = tokens[0]?.word ?? "";
  for (let at = 1; first === "with" && at < tokens.length; at += 1) {
    if (tokens[at]?.word !== "(") continue;
    at = closingParenthesis(tokens, at);
    const next = tokens[at + 1]?.word ?? "";
    if (next !== "," && next !== "as") return next;
  }
  return first;
}

export function isTemporary(tokens: readonly Token[]): boolean {
  if (/^create temp(orary)? /.test(leadingWords(tokens))) return true;
  const end = tokens.findIndex(({ word }) => [".", "(", "as", "on"].includes(word));
  return tokens[end]?.word === "." && tokens[end - 1]?.name === "temp";
}

export interface Pragma {
  readonly schema: string;
  readonly name: string;
  readonly argument: string | undefined;
}

export function pragmaOf(tokens: readonly Token[]): Pragma {
  const names = tokens.map(({ name }) => name);
  const qualified = tokens[2]?.word === "." ? names.slice(1) : ["main", ".", ...names.slice(1)];
  const [schema = "", , name = "", , argument] = qualified;
  return { schema, name, argument };
}

/** Finds libSQL's `ALTER TABLE t ALTER COLUMN a TO definition`. */
function findColumnRedefinition(tokens: readonly Token[]): Error | undefined {
  const words = tokens.slice(0, 9).map(({ word }) => word || "name");
  if (!/^alter table (\S+ \. )?\S+ alter (column )?\S+ to\b/.test(words.join(" ")))
    return undefined;
  return notReplicable(
    "libSQL's ALTER COLUMN … TO",
    "rebuild the table (with drizzle-kit, use the dialect sqlite), or migrate a local file with libSQL and adopt it with --from",
  );
}

function describeVacuum(tokens: readonly Token[]): Partial<StatementInfo> {
  if (tokens.length > 2 || (tokens[1]?.name ?? "main") !== "main") {
    throw notReplicable(
      "VACUUM of or into another file",
      "make a copy with nornicctl snapshot save",
    );
  }
  return { maintenance: "vacuum", legacyError: needsUpgrade("VACUUM") };
}

function describePragma(tokens: readonly Token[]): Partial<StatementInfo> {
  const { schema, name, argument } = pragmaOf(tokens);
  const feature = `PRAGMA ${name}`;
  const value = pragmaOf(tokens.filter(({ word }) => word !== "+")).argument;
  const unavailable = unavailableSetting(name, value);
  const settingError =
    unavailable === undefined ? undefined : notReplicable(`${feature} = ${value}`, unavailable);
  if (schema !== "main") {
    const legacyError = notReplicable(`${feature} on ${schema}`, "only main is replicated");
    const sql = schema === "temp" ? temporaryPragma(name, value) : undefined;
    if (sql === undefined) throw legacyError;
    return { ...replacePragma(feature, sql, true), legacyError, settingError };
  }
  if (REPLICATED_PRAGMAS.includes(name)) return { isReadOnly: argument === undefined };
  if (SCHEMA_PRAGMAS.has(name)) return { isReadOnly: true };
  if (INSPECTING_PRAGMAS.has(name) || (REPORTING_PRAGMAS.has(name) && argument === undefined)) {
    return { isReadOnly: true, writeError: notReplicable(`${feature} in a write`, "use query()") };
  }
  if (name === "writable_schema") return describeWritableSchema(feature, value);
  if (name === "schema_version")
    return { schemaEdits: "version", legacyError: needsUpgrade(feature, SCHEMA_EDIT_LEVEL) };
  // Without bit 0x2, SQLite analyzes nothing.
  if (name === "optimize" && Number(argument) % 4 < 2) return replacePragma(feature, NO_ROWS, true);
  if (name === "optimize" && (Number(argument ?? 2) & 3) !== 2) {
    throw notReplicable(`${feature} with this mask`, "set bit 0x2 and clear bit 0x1, or omit it");
  }
  if (name === "optimize" || name === "incremental_vacuum") {
    return { kind: "ddl", maintenance: name, legacyError: needsUpgrade(feature) };
  }
  const fixed = fixedPragma(name, value);
  const sql = fixed ?? ignoredPragma(name, value);
  if (sql === undefined) throw notReplicable(feature, pragmaRemedy(name));
  return { ...replacePragma(feature, sql, fixed === undefined), settingError };
}

function describeWritableSchema(
  feature: string,
  value: string | undefined,
): Partial<StatementInfo> {
  if (value === undefined) return replacePragma(feature, "SELECT 0 AS writable_schema", true);
  if (!isOn(value))
    return { ...replacePragma(feature, END_SCHEMA_EDITS, true), schemaEdits: "end" };
  return { schemaEdits: "begin", legacyError: needsUpgrade(feature, SCHEMA_EDIT_LEVEL) };
}

function replacePragma(
  feature: string,
  sql: string,
  isIgnoredPragma: boolean,
): Partial<StatementInfo> {
  const writeError = sql.startsWith("PRAGMA")
    ? notReplicable(`${feature} in a write`, "use query()")
    : undefined;
  return { sql, isReadOnly: true, isIgnoredPragma, writeError, legacyError: needsUpgrade(feature) };
}

function pragmaRemedy(name: string): string {
  if (isConnectionPragma(name))
    return "all calls share this connection; set it on one from connect()";
  if (name === "secure_delete")
    return "deleted data remains in the log, in snapshots and in backups; remove the pragma, and encrypt their storage";
  return "the node manages the file and its connections";
}

/** The names after `INTO` and `UPDATE`, in a statement or a trigger. Some may not be tables. */
export function targetsOf(tokens: readonly Token[]): string[] {
  return tokens.flatMap(({ word }, at) => {
    if (word !== "into" && word !== "update") return [];
    const first = tokens[at + 1]?.word === "or" ? at + 3 : at + 1;
    return tokens[tokens[first + 1]?.word === "." ? first + 2 : first]?.name ?? [];
  });
}

export function callsChanges(tokens: readonly Token[]): boolean {
  return tokens.some(({ name }, at) => name === "changes" && tokens[at + 1]?.word === "(");
}

/** Finds the conflict resolution FAIL, in a statement, a constraint or `RAISE`. */
export function usesFail(tokens: readonly Token[]): boolean {
  return tokens.some(({ word }) => word === "fail");
}
