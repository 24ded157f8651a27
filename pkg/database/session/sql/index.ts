/** The SQL sessions of `pkg/database/session`. Importing a value from here loads the SQL engine. */

export { SqlError, type SqlErrorDetails } from "../../sql/errors.ts";
export {
  canonicalSetting,
  type Encoding,
  encodingNamed,
  PARAMETERS,
  parseQuantity,
  READ_CONSISTENCY,
  type TIMEOUTS,
  UTF8,
} from "../../sql/index.ts";
export { SQL_LIMITS } from "./limits.ts";
export type { NoticeListener, SqlNotice } from "./notice-feed.ts";
export type { Rows as SqlRows } from "./open-results.ts";
export { type OpenSqlParts, openSql, type Sql } from "./open-sql.ts";
export type {
  SettingChange,
  SqlAction,
  SqlArguments,
  SqlBatch,
  SqlColumn,
  SqlStatement,
} from "./protocol.ts";
export type {
  ParsedText,
  SqlClient,
  SqlWarning,
  StatementSettings,
} from "./session-context.ts";
export type { SqlSession } from "./sql-session.ts";
