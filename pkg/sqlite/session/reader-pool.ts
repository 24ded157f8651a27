import { ReplicationError } from "../../replication/errors.js";
import type { PackedResult } from "../command.js";
import { type Connection, connect, type Statement } from "../connection.js";
import { invalid, SqliteError, sqliteCodeOf, toStatementError } from "../errors.js";
import { lostTransaction } from "../gate/protocol.js";
import { SQLITE_LIMITS } from "../limits.js";
import { type Metadata, readMetadata } from "../metadata.js";
import { describeStatement, readRows } from "../rows.js";
import type { StatementInfo } from "../sql/classify.js";
import { StatementCache } from "../sql/statement-cache.js";
import type { SqlParams } from "../values.js";
import type { Session } from "../writer/executor.js";
import { type BorrowedReader, checkReaderCount, FILE_CLOSED, type Readers } from "./readers.js";

export class PooledReader implements BorrowedReader {
  readonly connection: Connection;
  readonly #statements = new StatementCache<Statement>();
  #session: Session = { lastInsertRowid: 0n, changes: 0 };

  constructor(file: string) {
    this.connection = connect(file, "read");
    this.connection.function("last_insert_rowid", () => this.#session.lastInsertRowid);
    this.connection.function("changes", () => BigInt(this.#session.changes));
    this.connection.function("total_changes", () => {
      throw invalid("total_changes() is not supported in a replicated database: use changes()");
    });
  }

  pin(): Metadata {
    return this.#attempt(() => readMetadata(this.connection.exec("BEGIN")));
  }

  read(info: StatementInfo, params: SqlParams, session: Session): PackedResult {
    this.#session = session;
    return this.#attempt(() => {
      const statement = this.#statements.get(info.sql) ?? this.#prepare(info);
      const rows = readRows(statement.raw(), params, checkReadSize);
      return describeStatement(statement, rows);
    });
  }

  describe(info: StatementInfo): PackedResult {
    return this.#attempt(() => describeStatement(this.#prepare(info)));
  }

  #prepare({ sql, kind, writeError }: StatementInfo): Statement {
    // A pragma or EXPLAIN is answered from the cached schema. Any query refreshes that cache.
    this.connection.exec("SELECT 1 FROM sqlite_schema LIMIT 1");
    const statement = this.connection.prepare(sql).safeIntegers();
    const isReusable = kind === "select" && writeError === undefined;
    return isReusable ? this.#statements.add(sql, statement) : statement;
  }

  #attempt<T>(work: () => T): T {
    if (!this.connection.open) throw lostTransaction(FILE_CLOSED);
    try {
      return work();
    } catch (error) {
      const code = sqliteCodeOf(error);
      throw code ? new SqliteError(code, (error as Error).message) : toStatementError(error);
    }
  }
}

/** Readers in the calling thread. */
export class ReaderPool implements Readers {
  readonly #file: string;
  readonly #all = new Set<PooledReader>();
  #idle: PooledReader[] = [];

  constructor(file: string) {
    this.#file = file;
  }

  acquire(): PooledReader {
    checkReaderCount(this.#all.size - this.#idle.length);
    const reader = this.#idle.pop() ?? new PooledReader(this.#file);
    this.#all.add(reader);
    return reader;
  }

  release(reader: PooledReader): void {
    const { connection } = reader;
    if (connection.open && this.#idle.length < SQLITE_LIMITS.idleReadersMax) {
      if (connection.inTransaction) connection.exec("ROLLBACK");
      this.#idle.push(reader);
      return;
    }
    connection.close();
    this.#all.delete(reader);
  }

  /** Aborts the open read transactions. Call before the file is replaced or closed. */
  closeAll(): void {
    for (const { connection } of this.#all) connection.close();
    this.#all.clear();
    this.#idle = [];
  }
}

function checkReadSize(bytes: number): void {
  if (bytes <= SQLITE_LIMITS.readBytesMax) return;
  const message = `the result exceeds ${SQLITE_LIMITS.readBytesMax / 2 ** 20} MiB: read it in parts, with LIMIT`;
  throw new ReplicationError("TOO_LARGE", message);
}
