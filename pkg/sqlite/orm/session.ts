import type { SqlConnection } from "../api/connection.ts";
import { invalid } from "../errors.ts";
import { type StatementResult, unpackResult } from "../format/command.ts";
import { type Control, parseControl } from "../session/control.ts";
import { classify } from "../sql/classify.ts";
import { isOn } from "../sql/fixed-pragmas.ts";
import { narrow, type SqlParams } from "../values.ts";
import type { OrmDatabase, OrmOptions } from "./options.ts";

/** A read has no counters. */
type OrmResult<R> = Partial<StatementResult<R>> & { rows: R[] };

/** What the sessions of one ORM instance share. */
export interface OrmInstance {
  readonly database: OrmDatabase;
  readonly options: OrmOptions;
  readonly rowMode: "array" | "object";
  /**
   * The statements that have set pragmas, by name. They apply to the whole instance, because an ORM
   * has only one connection to plain SQLite.
   */
  readonly pragmas: Map<string, string>;
}

/** What an ORM takes for a connection. It opens one only for a transaction or a pragma. */
export class OrmSession {
  readonly #instance: OrmInstance;
  #connection: Promise<SqlConnection> | undefined;

  constructor(instance: OrmInstance) {
    this.#instance = instance;
  }

  async execute<R>(sql: string, given: readonly unknown[] = []): Promise<OrmResult<R>> {
    const { database, options, rowMode, pragmas } = this.#instance;
    const params = given as SqlParams;
    const control = parseControl(sql);
    const isRead = control === undefined && classify(sql).isReadOnly;
    if (control === undefined && this.#connection === undefined) {
      if (isRead && (pragmas.size === 0 || !/pragma_/i.test(sql)))
        return { rows: await database.query<R>(sql, params, { ...options.read, rowMode }) };
      if (pragmas.size === 0)
        return database.execute<R>(sql, params, { ...options.write, rowMode });
    }
    this.#connection ??= this.#connect();
    const connection = await this.#connection;
    const { changes, lastInsertRowid, columns, rows } = await connection.execute(sql, params);
    if (connection.isAutocommit) this.#recordPragma(sql, control);
    const names = columns.map(({ name }) => name);
    const values = rows.map((row) => row.map(narrow));
    const result = unpackResult<R>(
      [changes, narrow(lastInsertRowid), names, values],
      rowMode === "array",
    );
    return isRead ? { rows: result.rows } : result;
  }

  /** An ORM also rolls back after a failed commit, whose error a second one would hide. */
  async rollback(): Promise<void> {
    const connection = await this.#connection;
    if (connection?.isAutocommit === false) await connection.execute("ROLLBACK");
  }

  /** @returns true if it rolled a transaction back */
  async close(): Promise<boolean> {
    const connection = await this.#connection?.catch(() => undefined);
    const wasOpen = connection?.isAutocommit === false;
    await connection?.close();
    return wasOpen;
  }

  async #connect(): Promise<SqlConnection> {
    const { database, options, pragmas } = this.#instance;
    if (database.connect === undefined)
      throw invalid("a transaction or pragma needs connect(): pass the result of openSqlite");
    const connection = database.connect(options);
    for (const sql of pragmas.values()) await connection.execute(sql);
    return connection;
  }

  #recordPragma(sql: string, control: Control | undefined): void {
    if (control?.kind !== "pragma") return;
    const { name, argument } = control.pragma;
    if (argument === undefined || name === "defer_foreign_keys") return;
    if (name === "foreign_keys" && isOn(argument)) this.#instance.pragmas.delete(name);
    else this.#instance.pragmas.set(name, sql);
  }
}

export async function withSession<T>(
  instance: OrmInstance,
  use: (session: OrmSession) => Promise<T>,
): Promise<T> {
  const session = new OrmSession(instance);
  try {
    return await use(session);
  } finally {
    await session.close();
  }
}
