import { OptionChecker } from "../../replication/options/checker.js";
import { OBJECT } from "../../replication/options/rules.js";
import { warningLogger } from "../../runtime/node/warning-logger.js";
import { classify } from "../sql/classify.js";
import type { ExecuteOptions, ExecuteResult, QueryOptions, SqliteDatabase } from "../types.js";
import type { SqlParams } from "../values.js";

export type OrmDatabase = Pick<SqliteDatabase, "query" | "execute" | "batch">;

/** The options of every read and every write through an ORM. */
export interface OrmOptions {
  readonly read?: Omit<QueryOptions, "rowMode"> | undefined;
  readonly write?: Omit<ExecuteOptions, "rowMode"> | undefined;
}

const ORM_OPTIONS = new OptionChecker<OrmOptions>({
  read: OBJECT,
  write: { ...OBJECT, resembles: /^(durability|term)$/ },
});

export function checkOrmOptions(given: OrmOptions | undefined): OrmOptions {
  return ORM_OPTIONS.check(given, warningLogger());
}

/** An ORM does not say whether a statement writes. */
export async function route<R>(
  database: OrmDatabase,
  { sql, params }: { readonly sql: string; readonly params: readonly unknown[] },
  { read, write }: OrmOptions,
  rowMode: QueryOptions["rowMode"],
): Promise<Partial<ExecuteResult<R>> & { rows: R[] }> {
  const values = params as SqlParams;
  if (!classify(sql).isReadOnly) return database.execute<R>(sql, values, { ...write, rowMode });
  return { rows: await database.query<R>(sql, values, { ...read, rowMode }) };
}
