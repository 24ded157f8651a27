import { ReplicationError } from "../../replication/errors.ts";
import { invalid, SqliteError, sqliteCodeOf, toStatementError } from "../errors.ts";
import { classify } from "../sql/classify.ts";
import { hideInternal } from "../sql/hide-internal.ts";
import { StatementCache } from "../sql/statement-cache.ts";
import { checkParams, narrow, type Row, type SqlParams } from "../values.ts";
import { type Connection, connect, type Statement } from "./connection.ts";

/** The read-only connection of the application's thread. */
export class Reader {
  readonly connection: Connection;
  readonly #forObjects = new StatementCache<Statement>();
  readonly #forArrays = new StatementCache<Statement>();

  constructor(file: string) {
    this.connection = connect(file, "read");
    // This connection never writes, so SQLite's functions would always return 0.
    for (const name of ["last_insert_rowid", "changes", "total_changes"]) {
      this.connection.function(name, () => {
        throw invalid(
          `${name}() has no value in a read: use the result of execute(), or RETURNING`,
        );
      });
    }
  }

  query(sql: string, given: SqlParams | undefined, asArrays: boolean): unknown[] {
    const params = checkParams(given);
    try {
      const cache = asArrays ? this.#forArrays : this.#forObjects;
      const statement = cache.get(sql) ?? this.#prepare(sql, cache, asArrays);
      const rows = statement.all(params) as Row[];
      for (const row of rows) narrowRow(row);
      return rows;
    } catch (thrown) {
      const error = toStatementError(thrown);
      if (error instanceof SqliteError || sqliteCodeOf(error) === undefined) throw error;
      if (sqliteCodeOf(error) === "SQLITE_READONLY") throw cannotWrite();
      const message = `${this.connection.name} cannot be read: ${(error as Error).message}`;
      throw new ReplicationError(
        "STORAGE_FAILED",
        message,
        { hint: "read on another node" },
        { cause: error },
      );
    }
  }

  #prepare(sql: string, cache: StatementCache<Statement>, asArrays: boolean): Statement {
    const info = classify(sql);
    if (!info.isReadOnly) throw cannotWrite();
    // A pragma or EXPLAIN is answered from the cached schema. Any query refreshes that cache.
    const isReusable = info.kind === "select" && info.writeError === undefined;
    this.connection.exec("SELECT 1 FROM sqlite_schema LIMIT 1");
    const statement = this.connection.prepare(hideInternal(info).sql).raw(asArrays).safeIntegers();
    return isReusable ? cache.add(sql, statement) : statement;
  }
}

function narrowRow(row: Row): void {
  for (const column in row) {
    const value = row[column];
    if (typeof value === "bigint") row[column] = narrow(value);
  }
}

function cannotWrite(): ReplicationError {
  return new ReplicationError(
    "READ_ONLY",
    "query() cannot write, and nothing was changed: use execute()",
  );
}
