import { notUtcError, ownTimeZone } from "../file/time-zone.ts";
import { UTC } from "../format/time-zone.ts";
import { parseControl } from "../session/control.ts";
import { readsDataVersion } from "../session/data-version.ts";
import { ConnectionPragmas } from "../session/pragmas.ts";
import {
  checkLasting,
  classify,
  classifyWrite,
  firstWordOf,
  statementsOf,
} from "../sql/classify.ts";
import { isOn } from "../sql/fixed-pragmas.ts";
import { hideInternal } from "../sql/hide-internal.ts";
import { findFileTable } from "../sql/local-state.ts";
import { type Parameters, parametersOf } from "../sql/parameters.ts";
import { StatementCache } from "../sql/statement-cache.ts";
import { leadingWords, textOf, tokenize } from "../sql/tokens.ts";

/** What the text of a statement says about where it runs. */
export interface Plan {
  readonly sql: string;
  /** `control` is transaction control, a pragma of the connection, or `VACUUM INTO`. */
  readonly kind: "control" | "read" | "dml" | "ddl";
  /** Its text for the local reader; undefined if only the node can run it. */
  readonly localSql: string | undefined;
  /** False for a pragma that SQLite would execute while it compiles it, and for control. */
  readonly needsSchema: boolean;
  /** False if the result is fixed when the statement is compiled. */
  readonly isReusable: boolean;
  readonly parameters: Parameters;
  /** For `VACUUM INTO`, a query that selects the name of the copy. */
  readonly destination?: string | undefined;
  /** True for COMMIT and ROLLBACK. */
  readonly endsTransaction?: boolean;
  /** Whether it turns `writable_schema` on, or writes `sqlite_schema`. */
  readonly schemaAccess?: "enable" | "write" | undefined;
}

const cache = new StatementCache<Plan>();
const ANY_PRAGMAS = new ConnectionPragmas(0);

/** @throws ReplicationError `INVALID` for a statement that can run neither as read nor as write */
export function planOf(sql: string): Plan {
  return cache.get(sql) ?? cache.add(sql, analyze(sql));
}

function analyze(sql: string): Plan {
  const parameters = parametersOf(sql, /[?:@$#]/.test(sql) ? tokenize(sql) : []);
  const remote = { sql, parameters, localSql: undefined, isReusable: false };
  const destination = destinationOf(sql);
  const control = parseControl(sql);
  if ((destination ?? control) !== undefined) {
    const { name, argument = "" } = control?.kind === "pragma" ? control.pragma : {};
    const schemaAccess = name === "writable_schema" && isOn(argument) ? "enable" : undefined;
    const endsTransaction = control?.kind === "commit" || control?.kind === "rollback";
    return {
      ...remote,
      destination,
      schemaAccess,
      endsTransaction,
      kind: "control",
      needsSchema: false,
    };
  }
  const info = classify(sql);
  const verb = firstWordOf(sql);
  const needsSchema = verb !== "pragma" || (info.isReadOnly && info.sql === sql);
  if (!info.isReadOnly) {
    const schemaAccess = info.writesSchema ? "write" : undefined;
    return { ...remote, schemaAccess, kind: info.kind === "dml" ? "dml" : "ddl", needsSchema };
  }
  const needsSession = ANY_PRAGMAS.showIn(info) !== info || readsDataVersion(info);
  const localSql = needsSession ? undefined : hideInternal(info).sql;
  const isReusable = verb !== "pragma" && verb !== "explain";
  return { sql, parameters, localSql, isReusable, kind: "read", needsSchema };
}

function destinationOf(sql: string): string | undefined {
  if (firstWordOf(sql) !== "vacuum") return undefined;
  const tokens = tokenize(sql);
  const into = tokens[tokens[1]?.name === "main" ? 2 : 1];
  if (into?.word !== "into") return undefined;
  // FS-8: the name is an expression, which may have a subquery.
  const refusal = findFileTable(tokens);
  if (refusal !== undefined) throw refusal;
  return `SELECT ${sql.slice(into.end)}`;
}

/** Whether a statement has `IF EXISTS` or `IF NOT EXISTS`, for an object of the main schema. */
export function isConditional({ sql }: Plan): boolean {
  return (
    /^(create|drop) .*\bif\b/.test(leadingWords(tokenize(sql))) && !classify(sql).createsTemporary
  );
}

/** Returns the only statement or the first one, and whether others follow. */
export function firstStatement(sql: string): {
  readonly text: string | undefined;
  readonly hasMore: boolean;
} {
  if (cache.has(sql)) return { text: sql, hasMore: false };
  const [first, second] = statementsOf(sql);
  return { text: first && (second ? textOf(sql, first) : sql), hasMore: second !== undefined };
}

/** Splits a script, and rejects it as a whole if a statement cannot be replicated. */
export function splitScript(script: string, isInTransaction: boolean): string[] {
  let isOpen = isInTransaction;
  return Array.from(statementsOf(script), (tokens) => {
    const sql = textOf(script, tokens);
    const kind = parseControl(sql)?.kind;
    if (kind === "begin" || kind === "savepoint") isOpen = true;
    else if (kind === "commit" || kind === "rollback") isOpen = false;
    else if ((kind ?? destinationOf(sql)) === undefined && !classify(sql).isReadOnly) {
      const info = classifyWrite(sql);
      if (!isOpen) checkLasting(info);
      if (info.usesLocalTime && ownTimeZone() !== UTC) throw notUtcError("localtime");
    }
    return sql;
  });
}
