import type { SqlStatement } from "../api/types.ts";
import { invalid } from "../errors.ts";
import { parseControl } from "../session/control.ts";
import { checkOrmOptions, type OrmDatabase, type OrmOptions } from "./options.ts";
import { type OrmInstance, type OrmSession, withSession } from "./session.ts";

type Method = "run" | "all" | "values" | "get";
type Result = { rows: unknown[] };
type Query = { sql: string; params: unknown[]; method: Method };
type Callbacks = [
  (sql: string, params: unknown[], method: Method) => Promise<Result>,
  (batch: Query[]) => Promise<Result[]>,
];
type TransactionConfig = { behavior?: "deferred" | "immediate" | "exclusive" };

/**
 * A Drizzle database whose `transaction()` runs on a connection of its own.
 * @param create - `(...callbacks) => drizzle(...callbacks, config)`, with `drizzle` from
 * `drizzle-orm/sqlite-proxy`. It is called again for each transaction.
 */
export function drizzleDatabase<
  Orm extends { transaction(run: never, config?: TransactionConfig): Promise<unknown> },
>(database: OrmDatabase, create: (...callbacks: Callbacks) => Orm, options?: OrmOptions): Orm {
  const instance = instanceOf(database, options);
  const [execute, batch] = callbacksOf(instance);
  const transaction = (run: never, config?: TransactionConfig): Promise<unknown> =>
    withSession(instance, (session) => {
      const behavior = config?.behavior ?? "immediate";
      return create(transactionCallback(session), batch).transaction(run, { behavior });
    });
  return Object.assign(create(execute, batch), { transaction });
}

/**
 * The two callbacks of Drizzle's proxy driver: `drizzle(...drizzleCallbacks(db), config)`. They
 * cannot tell to which transaction a statement belongs; for `transaction()`, use `drizzleDatabase`.
 */
export function drizzleCallbacks(database: OrmDatabase, options?: OrmOptions): Callbacks {
  return callbacksOf(instanceOf(database, options));
}

function instanceOf(database: OrmDatabase, given: OrmOptions | undefined): OrmInstance {
  return { database, options: checkOrmOptions(given), rowMode: "array", pragmas: new Map() };
}

function callbacksOf(instance: OrmInstance): Callbacks {
  return [
    async (sql, params, method) => {
      checkNoTransactionControl(sql);
      return shape(await withSession(instance, (session) => session.execute(sql, params)), method);
    },
    async (batch) =>
      (await runBatch(instance, batch)).map((result, at) => shape(result, batch[at]?.method)),
  ];
}

function transactionCallback(session: OrmSession): Callbacks[0] {
  return async (sql, params, method) => {
    if (sql !== "rollback") return shape(await session.execute(sql, params), method);
    await session.rollback();
    return { rows: [] };
  };
}

function runBatch(instance: OrmInstance, batch: readonly Query[]): Promise<Result[]> {
  const { database, options, pragmas } = instance;
  if (pragmas.size === 0) {
    const statements = batch.map(({ sql, params }) => ({ sql, params }) as SqlStatement);
    return database.batch<unknown>(statements, { ...options.write, rowMode: "array" });
  }
  for (const { sql } of batch) checkNoTransactionControl(sql);
  return withSession(instance, async (session) => {
    const results: Result[] = [];
    await session.execute("BEGIN IMMEDIATE");
    for (const { sql, params } of batch) results.push(await session.execute(sql, params));
    await session.execute("COMMIT");
    return results;
  });
}

function checkNoTransactionControl(sql: string): void {
  const control = parseControl(sql);
  if (control === undefined || control.kind === "pragma") return;
  throw invalid(
    `${control.kind.toUpperCase()} was not run, because concurrent callers share this Drizzle instance: create it with drizzleDatabase(db, (...callbacks) => drizzle(...callbacks)) and call transaction(), or use batch()`,
  );
}

/** For `get`, Drizzle expects the first row itself, or undefined. */
function shape(result: Result, method: Method | undefined): Result {
  return method === "get" ? { rows: result.rows[0] as unknown[] } : result;
}
