export type { Notice } from "../cypher/index.js";
export {
  ENCODINGS_HINT,
  type Encoding,
  encodingNamed,
  ISOLATION_LEVELS,
  parseSearchPath,
  UTF8,
} from "../sql/index.js";
export { QueryError } from "./error.js";
export { QUERY_LIMITS } from "./limits.js";
export { NEO4J_VERSION } from "./neo4j-version.js";
export { type Notification, toNotification } from "./notifications.js";
export { openQueries } from "./open-queries.js";
export type { Batch, RowFormat, Summary } from "./protocol.js";
export { Queries } from "./queries.js";
export { SQL_LIMITS } from "./sql/limits.js";
export type { NoticeListener, SqlNotice } from "./sql/notice-feed.js";
export { type OpenSqlParts, openSql, type Sql } from "./sql/open-sql.js";
export type {
  SettingChange,
  SqlAction,
  SqlArguments,
  SqlBatch,
  SqlColumn,
  SqlStatement,
} from "./sql/protocol.js";
export type { SqlAsker, SqlResult, SqlSession } from "./sql/sql-session.js";
export { ThreadHost } from "./thread-host.js";
export type {
  CommittedResult,
  PlaceOptions,
  QueriesParts,
  QueryResult,
  QueryTransaction,
  TransactionOptions,
} from "./transaction.js";
