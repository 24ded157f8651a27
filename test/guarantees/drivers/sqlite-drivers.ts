import { NODE_SQLITE3 } from "../../harness/prerequisites.ts";
import { FILE, promised, startDrivers } from "../../support/sqlite/drivers.ts";
import { ApplicationNode, applicationDriver } from "./application.ts";
import type { Unchecked } from "./driver.ts";

class HostedNode extends ApplicationNode {
  readonly #drivers: ReturnType<typeof startDrivers>;
  /** Resolves with a handle of `sqlite3`, which does not block the thread that the nodes share. */
  readonly #opened: Promise<object>;

  constructor(env: Unchecked, logger: Unchecked) {
    super(env);
    this.#drivers = startDrivers(env, logger, (file) => file === FILE, NODE_SQLITE3);
    this.#opened = new Promise((resolve, reject) => {
      const db = new this.#drivers.sqlite3.Database(FILE, (error: unknown) =>
        error ? reject(error) : resolve(db.configure("busyTimeout", 60_000)),
      );
    });
    this.#opened.catch(() => {});
  }

  async all(sql: string, ...values: unknown[]): Promise<Unchecked[]> {
    return promised(await this.#opened, "all", sql, ...values).catch((error) => {
      throw error.cause ?? { code: error.code, message: error.message, outcome: "not_applied" };
    }) as Promise<Unchecked[]>;
  }

  blocking() {
    const db = new this.#drivers.Database(FILE);
    return async (sql: string, ...values: unknown[]) => [db.prepare(sql).run(values)];
  }

  close(): Promise<void> {
    return this.#drivers.close();
  }
}

/** The drivers `sqlite3` and `better-sqlite3`, on a node in their own process. */
export const sqliteDrivers = applicationDriver(
  "sqlite-drivers",
  "SQLITE_CONSTRAINT",
  (env, logger) => new HostedNode(env, logger),
);
