import { notReplicable } from "../errors.js";
import { NO_INTERACTIVE_TRANSACTIONS } from "../sql/classify.js";
import { INTERNAL_PREFIX } from "../sql/local-state.js";
import { checkOrmOptions, type OrmDatabase, type OrmOptions, route } from "./route.js";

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

type KyselyDriver = { acquireConnection(): Promise<KyselyConnection> } & Record<
  "init" | "destroy" | "releaseConnection" | `${"begin" | "commit" | "rollback"}Transaction`,
  () => Promise<void>
>;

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
  const acquireMigrationLock = async (): Promise<never> => {
    throw notReplicable(
      "Kysely's Migrator",
      'it cannot lock out other nodes; use the option "migrations"',
    );
  };
  return {
    createDriver: () => createDriver(database, checkOrmOptions(given)),
    createAdapter: () => Object.assign(new kysely.SqliteAdapter(), { acquireMigrationLock }),
    createQueryCompiler: () => new kysely.SqliteQueryCompiler(),
    createIntrospector(db) {
      const all = new kysely.SqliteIntrospector(db);
      const getTables: Introspector["getTables"] = async (given) =>
        (await all.getTables(given)).filter(({ name }) => !name.startsWith(INTERNAL_PREFIX));
      return Object.assign(new kysely.SqliteIntrospector(db), { getTables });
    },
  };
}

function createDriver(database: OrmDatabase, options: OrmOptions): KyselyDriver {
  const connection: KyselyConnection = {
    async executeQuery<R>({ sql, parameters }: Parameters<KyselyConnection["executeQuery"]>[0]) {
      const result = await route<R>(database, { sql, params: parameters }, options, "object");
      const { rows, changes, lastInsertRowid = 0 } = result;
      if (changes === undefined) return { rows };
      return { rows, insertId: BigInt(lastInsertRowid), numAffectedRows: BigInt(changes) };
    },
    streamQuery() {
      throw notReplicable("stream()", "read in pages with ORDER BY and LIMIT");
    },
  };
  const nothing = async (): Promise<void> => {};
  const reject = async (): Promise<void> => {
    throw notReplicable("transaction()", NO_INTERACTIVE_TRANSACTIONS);
  };
  return {
    init: nothing,
    destroy: nothing,
    acquireConnection: async () => connection,
    releaseConnection: nothing,
    beginTransaction: reject,
    commitTransaction: reject,
    rollbackTransaction: reject,
  };
}
