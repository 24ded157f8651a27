/** The entry point `nornic-replication/sqlite`. */

export { ReplicationError } from "../replication/errors.js";
export type {
  ConnectionOptions,
  ConnectionResult,
  SqlConnection,
} from "../sqlite/api/connection.js";
export type { Transaction, TransactionFunctions } from "../sqlite/api/transactions.js";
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
} from "../sqlite/api/types.js";
export { SqliteError } from "../sqlite/errors.js";
export type { StatementResult } from "../sqlite/format/command.js";
export { drizzleCallbacks, drizzleDatabase } from "../sqlite/orm/drizzle.js";
export { kyselyDialect } from "../sqlite/orm/kysely.js";
export type { OrmOptions } from "../sqlite/orm/options.js";
export type { Row, SqlParam, SqlParams, SqlValue } from "../sqlite/values.js";
export { openSqlite, type SqliteOptions } from "../wiring/open-sqlite.js";
