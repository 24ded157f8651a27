import { invalid, SqliteError, sqliteCodeOf, toStatementError } from "../errors.ts";
import { type Connection, connect, type Statement } from "../file/connection.ts";
import { type Metadata, readMetadata } from "../file/metadata.ts";
import { describeStatement, readRows } from "../file/rows.ts";
import type { PackedResult } from "../format/command.ts";
import { lostTransaction } from "../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { StatementInfo } from "../sql/classify.ts";
import { StatementCache } from "../sql/statement-cache.ts";
import type { SqlParams } from "../values.ts";
import type { Session } from "../writer/executor.ts";
import { type BorrowedReader, checkReaderCount, FILE_CLOSED, type Readers } from "./readers.ts";
import { type ResultRoom, resultCheck } from "./result-room.ts";

/** Readers beyond this many get a small page cache, because each of 256 could fill a large one. */
const FULL_CACHES_MAX = 2;
const FULL_CACHE_KIB = 16_000;
const SMALL_CACHE_KIB = 128;

export class PooledReader implements BorrowedReader {
  readonly connection: Connection;
  readonly #statements = new StatementCache<Statement>();
  readonly #described = new WeakMap<Statement, { version: number; result: PackedResult }>();
  #session: Session = { lastInsertRowid: 0n, changes: 0 };
  #cacheKib = FULL_CACHE_KIB;

  constructor(file: string) {
    this.connection = connect(file, "read");
    this.connection.function("last_insert_rowid", () => this.#session.lastInsertRowid);
    this.connection.function("changes", () => BigInt(this.#session.changes));
    this.connection.function("total_changes", () => {
      throw invalid("total_changes() is not supported in a replicated database: use changes()");
    });
  }

  sizeCache(kib: number): void {
    if (kib !== this.#cacheKib) this.#attempt(() => this.connection.pragma(`cache_size = -${kib}`));
    this.#cacheKib = kib;
  }

  pin(): Metadata {
    return this.#attempt(() => readMetadata(this.connection.exec("BEGIN")));
  }

  /** @param version - of the schema, if the caller has fixed it. The columns are then looked up once. */
  read(
    info: StatementInfo,
    params: SqlParams,
    session: Session,
    room?: ResultRoom,
    version?: number,
  ): PackedResult {
    this.#session = session;
    return this.#attempt(() => {
      const statement = this.#statements.get(info.sql) ?? this.#prepare(info);
      const rows = readRows(statement.raw(), params, resultCheck(room), info.rowsMax);
      if (version === undefined) return describeStatement(statement, rows);
      let known = this.#described.get(statement);
      if (known?.version !== version) {
        known = { version, result: describeStatement(statement) };
        this.#described.set(statement, known);
      }
      const [changes, rowid, names, , types] = known.result;
      return [changes, rowid, names, rows, types] as PackedResult;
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
    const used = this.#all.size - this.#idle.length;
    checkReaderCount(used);
    const reader = this.#idle.pop() ?? new PooledReader(this.#file);
    this.#all.add(reader);
    try {
      reader.sizeCache(used < FULL_CACHES_MAX ? FULL_CACHE_KIB : SMALL_CACHE_KIB);
    } catch (error) {
      this.release(reader);
      throw error;
    }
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
