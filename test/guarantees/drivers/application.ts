import { ownReport } from "../../../cmd/nornicctl/health-reports.ts";
import { freePorts, loopback } from "../../../cmd/testing/launcher/index.ts";
import { untilSucceeds } from "../../harness/until.ts";
import type { Driver, Unchecked } from "./driver.ts";
import { sqlite } from "./sqlite.ts";

const SCHEMA = "CREATE TABLE IF NOT EXISTS items (key TEXT PRIMARY KEY, value TEXT)";

/** An application's node. It has no handle, so an operator reaches it through its admin listener. */
export abstract class ApplicationNode {
  readonly #url: string;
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

  constructor(env: Unchecked) {
    this.#url = `http://${env.NORNICDB_ADMIN_ADDR}`;
  }

  /** Calls run in call order. Errors get the code of their `ReplicationError`, if they have one. */
  abstract all(sql: string, ...values: unknown[]): Promise<Unchecked[]>;

  /** Returns the `all` of a handle of `better-sqlite3`. */
  abstract blocking(): ApplicationNode["all"];

  abstract close(): Promise<void>;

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

/** An application's calls have no options. */
export const applicationDriver = (
  name: string,
  duplicateCode: string,
  start: (env: Unchecked, logger: Unchecked) => ApplicationNode,
): Driver => ({
  ...sqlite,
  name,
  duplicateCode,
  // A handle cannot choose a read level, so its nodes keep the default one.
  async open(_, { env: given }, { logger }) {
    const {
      NORNICDB_CLUSTER_READ_CONSISTENCY: _level,
      NORNICDB_CLUSTER_THREADS: _threads,
      ...env
    } = given;
    const [port] = await freePorts(1);
    return start({ ...env, NORNICDB_ADMIN_ADDR: loopback(port as number) }, logger);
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
});
