/** The SQL sessions of `pkg/database/session`. Importing a value from here loads the SQL engine. */

export { SqlError, type SqlErrorDetails } from "../../sql/errors.js";
export {
  canonicalSetting,
  type Encoding,
  encodingNamed,
  PARAMETERS,
  parseQuantity,
  READ_CONSISTENCY,
  type TIMEOUTS,
  UTF8,
} from "../../sql/index.js";
export { SQL_LIMITS } from "./limits.js";
export type { NoticeListener, SqlNotice } from "./notice-feed.js";
export type { Rows as SqlRows } from "./open-results.js";
export { type OpenSqlParts, openSql, type Sql } from "./open-sql.js";
export type {
  SettingChange,
  SqlAction,
  SqlArguments,
  SqlBatch,
  SqlColumn,
  SqlStatement,
} from "./protocol.js";
export type {
  ParsedText,
  SqlClient,
  SqlWarning,
  StatementSettings,
} from "./session-context.js";
export type { SqlSession } from "./sql-session.js";
