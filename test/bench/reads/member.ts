/** One node of the read benchmark. Its argument is the checkout whose build it runs. */
import { scrypt } from "node:crypto";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import type * as Sqlite from "../../../pkg/api/sqlite.ts";
import { type Load, nextId, POINT, runLoad, SCHEMA } from "./load.ts";

const BURST_HASHES = 200;

const { openSqlite }: typeof Sqlite = await import(
  pathToFileURL(`${process.argv[2]}/dist/lib/sqlite.js`).href
);
const db = await openSqlite({ env: process.env, migrations: [SCHEMA] });
const query = (id: number) => db.query(POINT, [id]);
let statement: Database.Statement | undefined;

async function plain(id: number): Promise<unknown[]> {
  statement ??= new Database(db.path, { readonly: true }).prepare(POINT);
  return statement.all(id);
}

/** Keeps one write in flight until `work` ends. */
async function besideWriter<T>(work: Promise<T>) {
  let isDone = false;
  let failedWrites = 0;
  let slowestMs = 0;
  const result = work.finally(() => {
    isDone = true;
  });
  while (!isDone) {
    const startMs = performance.now();
    await db.execute("UPDATE items SET n = n + 1 WHERE id = ?", [nextId()]).catch((error) => {
      failedWrites += 1;
      process.stderr.write(`a write failed: ${error}\n`);
    });
    slowestMs = Math.max(slowestMs, performance.now() - startMs);
  }
  return { result: await result, failedWrites, slowestMs };
}

const handlers = {
  status: async () => ({ isLeader: db.replicator.isLeader(), url: db.hranaUrl }),
  query: (load: Load) => runLoad(load, query),
  plain: (load: Load) => runLoad(load, plain),
  async queryBesideWriter(load: Load) {
    const { result, failedWrites } = await besideWriter(runLoad(load, query));
    if (failedWrites > 0) throw new Error(`${failedWrites} writes failed`);
    return result;
  },
  async burst() {
    const { term } = await db.health();
    const hashes = Array.from({ length: BURST_HASHES }, () =>
      promisify(scrypt)("password", "salt", 64),
    );
    const { failedWrites, slowestMs } = await besideWriter(Promise.all(hashes));
    return { failedWrites, slowestMs, elections: (await db.health()).term - term };
  },
};

export type Handlers = typeof handlers;

process.on("message", async ([name, load]: [keyof Handlers, Load]) =>
  process.send?.(await handlers[name](load)),
);
process.on("disconnect", () => process.exit());
await db.ready();
await query(1);
process.send?.({});
