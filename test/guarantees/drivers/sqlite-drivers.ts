import { ownReport } from "../../../cmd/nornicctl/health-reports.js";
import { freePorts, loopback } from "../../../cmd/testing/launcher/index.js";
import { NODE_SQLITE3 } from "../../harness/prerequisites.js";
import { untilSucceeds } from "../../harness/until.js";
import { FILE, promised, startDrivers } from "../../support/sqlite/drivers.js";
import type { Driver, Unchecked } from "./driver.js";
import { sqlite } from "./sqlite.js";

const SCHEMA = "CREATE TABLE IF NOT EXISTS items (key TEXT PRIMARY KEY, value TEXT)";

/** An application's node. It has no handle, so an operator reaches it through its admin listener. */
class ApplicationNode {
  readonly #drivers: ReturnType<typeof startDrivers>;
  readonly #url: string;
  /** Resolves with a handle of `sqlite3`, which does not block the thread that the nodes share. */
  readonly #opened: Promise<object>;
  /** As of the last `health`, which the harness calls on every node before it looks for the leader. */
  #isLeader = false;

  readonly replicator = {
    isLeader: () => this.#isLeader,
    adminUrl: () => this.#url,
    transferLeadership: (args = {}) => this.#post("/admin/cluster/transfer-leadership", args),
    verify: async () => {
      const { equal } = await this.#post("/admin/verify", {});
      return { rounds: [{ result: equal ? "equal" : "different" }] };
    },
  };

  constructor(env: Unchecked, logger: Unchecked) {
    this.#drivers = startDrivers(env, logger, (file) => file === FILE, NODE_SQLITE3);
    this.#url = `http://${env.NORNICDB_ADMIN_ADDR}`;
    this.#opened = new Promise((resolve, reject) => {
      const db = new this.#drivers.sqlite3.Database(FILE, (error: unknown) =>
        error ? reject(error) : resolve(db.configure("busyTimeout", 60_000)),
      );
    });
    this.#opened.catch(() => {});
  }

  /** Calls run in call order. Errors get the code of their `ReplicationError`, if they have one. */
  async all(sql: string, ...values: unknown[]): Promise<Unchecked[]> {
    return promised(await this.#opened, "all", sql, ...values).catch((error) => {
      throw error.cause ?? { code: error.code, message: error.message, outcome: "not_applied" };
    }) as Promise<Unchecked[]>;
  }

  /** Opens another handle, of `better-sqlite3`. */
  blocking() {
    return new this.#drivers.Database(FILE);
  }

  async ready(): Promise<void> {
    await this.all(SCHEMA);
  }

  async health() {
    const body = await untilSucceeds("the admin listener responds", async () =>
      (await fetch(`${this.#url}/health`)).json(),
    );
    const health = ownReport(body.replication);
    this.#isLeader = health.isLeader === true;
    return health;
  }

  close(): Promise<void> {
    return this.#drivers.close();
  }

  async #post(route: string, args: object): Promise<Unchecked> {
    const response = await fetch(this.#url + route, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(args),
    });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  }
}

/** The drivers `sqlite3` and `better-sqlite3`. Their calls have no options. */
export const sqliteDrivers: Driver = {
  ...sqlite,
  name: "sqlite-drivers",
  duplicateCode: "SQLITE_CONSTRAINT",
  // A handle cannot choose a read level, so its nodes keep the default one.
  async open(_, { env: given }, { logger }) {
    const {
      NORNICDB_CLUSTER_READ_CONSISTENCY: _level,
      NORNICDB_CLUSTER_THREADS: _threads,
      ...env
    } = given;
    const [port] = await freePorts(1);
    return new ApplicationNode({ ...env, NORNICDB_ADMIN_ADDR: loopback(port as number) }, logger);
  },
  async put(node, key, value) {
    const sql = "REPLACE INTO items VALUES (?, ?) RETURNING hex(randomblob(8))";
    const response = await node.all(sql, key, value);
    return { receipt: { result: response, replayed: false } as Unchecked, response };
  },
  insert: (node, key, value) => node.all("INSERT INTO items VALUES (?, ?)", key, value),
  remove: (node, key) => node.all("DELETE FROM items WHERE key = ?", key),
  async read(node) {
    const rows = await node.all("SELECT key, value FROM items");
    return Object.fromEntries(rows.map(({ key, value }: Unchecked) => [key, value]));
  },
};
