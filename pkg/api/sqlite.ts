/** The entry point `nornic-replication/sqlite`. */

export { ReplicationError } from "../replication/errors.ts";
export type {
  ConnectionOptions,
  ConnectionResult,
  SqlConnection,
} from "../sqlite/api/connection.ts";
export type { Transaction, TransactionFunctions } from "../sqlite/api/transactions.ts";
export type {
  ExecuteOptions,
  ExecuteResult,
  InteractiveTransaction,
  InteractiveWrites,
  QueryOptions,
  SqliteChange,
  SqliteDatabase,
  SqliteDefinition,
  SqliteHandle,
  SqliteWrites,
  SqlStatement,
  TransactionOptions,
  WriteReceipt,
} from "../sqlite/api/types.ts";
export { SqliteError } from "../sqlite/errors.ts";
export type { StatementResult } from "../sqlite/format/command.ts";
export { drizzleCallbacks, drizzleDatabase } from "../sqlite/orm/drizzle.ts";
export { kyselyDialect } from "../sqlite/orm/kysely.ts";
export type { OrmOptions } from "../sqlite/orm/options.ts";
export type { Row, SqlParam, SqlParams, SqlValue } from "../sqlite/values.ts";
export { openSqlite, type SqliteOptions } from "../wiring/open-sqlite.ts";
