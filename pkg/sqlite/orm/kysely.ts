import { systemRandom } from "../../runtime/node/random.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import { invalid, notReplicable } from "../errors.ts";
import { INTERNAL_PREFIX } from "../sql/local-state.ts";
import { quoteName } from "../sql/tokens.ts";
import { type LockRow, lockMigrations } from "./migration-lock.ts";
import { checkOrmOptions, type OrmDatabase, type OrmOptions } from "./options.ts";
import { type OrmInstance, OrmSession } from "./session.ts";

interface Introspector {
  getTables(options?: never): Promise<{ readonly name: string }[]>;
}

interface KyselyConnection {
  executeQuery<R>(query: {
    readonly sql: string;
    readonly parameters: readonly unknown[];
  }): Promise<{ rows: R[]; insertId?: bigint; numAffectedRows?: bigint }>;
  streamQuery(): never;
}

interface KyselyDriver {
  init(): Promise<void>;
  destroy(): Promise<void>;
  acquireConnection(): Promise<KyselyConnection>;
  releaseConnection(connection?: object): Promise<void>;
  beginTransaction(
    connection?: object,
    settings?: { readonly accessMode?: string; readonly isolationLevel?: string },
  ): Promise<void>;
  commitTransaction(connection?: object): Promise<void>;
  rollbackTransaction(connection?: object): Promise<void>;
  savepoint(connection: object, name: string): Promise<void>;
  rollbackToSavepoint(connection: object, name: string): Promise<void>;
  releaseSavepoint(connection: object, name: string): Promise<void>;
}

/**
 * A dialect for `new Kysely({ dialect })`. Kysely's `destroy()` leaves the database open.
 * @param kysely - the `kysely` module, on which this package does not depend
 */
export function kyselyDialect<Adapter extends object, Compiler, Db, Tables extends Introspector>(
  database: OrmDatabase,
  kysely: {
    readonly SqliteAdapter: new () => Adapter;
    readonly SqliteQueryCompiler: new () => Compiler;
    readonly SqliteIntrospector: new (db: Db) => Tables;
  },
  given?: OrmOptions,
): {
  createDriver(): KyselyDriver;
  createAdapter(): Adapter;
  createQueryCompiler(): Compiler;
  createIntrospector(db: Db): Tables;
} {
  const unlocks = new WeakMap<object, () => Promise<void>>();
  const locking = {
    async acquireMigrationLock(db: object, row: LockRow): Promise<void> {
      const deps = { timers: systemTimers, random: systemRandom };
      unlocks.set(db, await lockMigrations(database, row, deps));
    },
    releaseMigrationLock: async (db: object): Promise<void> => unlocks.get(db)?.(),
  };
  return {
    createDriver: () => createDriver(database, checkOrmOptions(given)),
    createAdapter: () => Object.assign(new kysely.SqliteAdapter(), locking),
    createQueryCompiler: () => new kysely.SqliteQueryCompiler(),
    createIntrospector(db) {
      const all = new kysely.SqliteIntrospector(db);
      const getTables: Introspector["getTables"] = async (given) =>
        (await all.getTables(given)).filter(({ name }) => !name.startsWith(INTERNAL_PREFIX));
      return Object.assign(new kysely.SqliteIntrospector(db), { getTables });
    },
  };
}

class Connection extends OrmSession implements KyselyConnection {
  async executeQuery<R>({ sql, parameters }: Parameters<KyselyConnection["executeQuery"]>[0]) {
    const { rows, changes, lastInsertRowid = 0 } = await this.execute<R>(sql, parameters);
    if (changes === undefined) return { rows };
    return { rows, insertId: BigInt(lastInsertRowid), numAffectedRows: BigInt(changes) };
  }

  streamQuery(): never {
    throw notReplicable("stream()", "read in pages with ORDER BY and LIMIT");
  }
}

function createDriver(database: OrmDatabase, options: OrmOptions): KyselyDriver {
  const instance: OrmInstance = { database, options, rowMode: "object", pragmas: new Map() };
  const run = async (connection: unknown, sql: string): Promise<void> => {
    await (connection as Connection).execute(sql);
  };
  return {
    init: async () => {},
    destroy: async () => {},
    acquireConnection: async () => new Connection(instance),
    async releaseConnection(connection) {
      if (await (connection as Connection | undefined)?.close())
        throw invalid(
          "an open transaction was rolled back: use transaction(), or commit within connection()",
        );
    },
    beginTransaction: (connection, settings) =>
      run(connection, settings?.accessMode === "read only" ? "BEGIN READONLY" : "BEGIN IMMEDIATE"),
    commitTransaction: (connection) => run(connection, "COMMIT"),
    rollbackTransaction: (connection) => (connection as Connection).rollback(),
    savepoint: (connection, name) => run(connection, `SAVEPOINT ${quoteName(name)}`),
    rollbackToSavepoint: (connection, name) => run(connection, `ROLLBACK TO ${quoteName(name)}`),
    releaseSavepoint: (connection, name) => run(connection, `RELEASE ${quoteName(name)}`),
  };
}
