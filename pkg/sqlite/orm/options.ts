import { OptionChecker } from "../../replication/options/checker.ts";
import { OBJECT } from "../../replication/options/rules.ts";
import { warningLogger } from "../../runtime/node/warning-logger.ts";
import type { ExecuteOptions, QueryOptions, SqliteHandle } from "../api/types.ts";

export type OrmDatabase = Pick<SqliteHandle, "query" | "execute" | "batch"> &
  Partial<Pick<SqliteHandle, "connect">>;

/** The options of every read and every write through an ORM. */
export interface OrmOptions {
  readonly read?: Omit<QueryOptions, "rowMode"> | undefined;
  readonly write?: Omit<ExecuteOptions, "rowMode"> | undefined;
}

const ORM_OPTIONS = new OptionChecker<OrmOptions>({
  read: OBJECT,
  write: OBJECT,
});

export function checkOrmOptions(given: OrmOptions | undefined): OrmOptions {
  return ORM_OPTIONS.check(given, warningLogger());
}
