import type { SqlStatement } from "../types.js";
import { checkOrmOptions, type OrmDatabase, type OrmOptions, route } from "./route.js";

type Method = "run" | "all" | "values" | "get";
type Result = { rows: unknown[] };

/**
 * The two callbacks of Drizzle's proxy driver: `drizzle(...drizzleCallbacks(db), config)`, with
 * `drizzle` from `drizzle-orm/sqlite-proxy`.
 */
export function drizzleCallbacks(
  database: OrmDatabase,
  given?: OrmOptions,
): [
  (sql: string, params: unknown[], method: Method) => Promise<Result>,
  (batch: { sql: string; params: unknown[]; method: Method }[]) => Promise<Result[]>,
] {
  const options = checkOrmOptions(given);
  return [
    async (sql, params, method) =>
      shape(await route(database, { sql, params }, options, "array"), method),
    async (batch) => {
      const statements = batch.map(({ sql, params }) => ({ sql, params }) as SqlStatement);
      const results = await database.batch<unknown>(statements, {
        ...options.write,
        rowMode: "array",
      });
      return results.map((result, at) => shape(result, batch[at]?.method));
    },
  ];
}

/** For `get`, Drizzle expects the first row itself, or undefined. */
function shape(result: Result, method: Method | undefined): Result {
  return method === "get" ? { rows: result.rows[0] as unknown[] } : result;
}
