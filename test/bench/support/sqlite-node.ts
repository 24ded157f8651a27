/** One node of the `sqlite` benchmark. It runs the built package, as an application does. */

import path from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { keyValue } from "../../../examples/key-value/key-value.ts";
import { closedLoop, type Measured } from "./closed-loop.ts";
import { cpuSampler } from "./report.ts";

const KEYS = 10_000;
const READS_PER_TURN = 1_000;
const SCHEMA = `CREATE TABLE items (id INTEGER PRIMARY KEY, value TEXT);
  CREATE TABLE counter AS SELECT 0 AS n;
  WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT ${KEYS})
  INSERT INTO items SELECT i, hex(zeroblob(50)) FROM n`;
const WRITE = "INSERT INTO items (value) VALUES (?)";
const READ = "SELECT * FROM items WHERE id = ?";
const value = "v".repeat(100);
const { env } = process;
const [kind] = process.argv.slice(2);

type Cases = Record<string, () => unknown>;

const built = (name: string) => import(pathToFileURL(`dist/lib/${name}.js`).href);
let sequence = 0;
const nextKey = (): number => (sequence++ * 7_919) % KEYS;

/** Reads are timed in groups, because reading the clock would cost a tenth of a read. */
async function reads(read: () => unknown): Promise<Measured> {
  const measured = await closedLoop(1, async () => {
    for (let n = 0; n < READS_PER_TURN; n += 1) {
      const result = read();
      if (result instanceof Promise) await result;
    }
    await nextTurn();
  });
  const opsPerSecond = measured.opsPerSecond * READS_PER_TURN;
  return { ...measured, opsPerSecond, p50Ms: measured.p50Ms / READS_PER_TURN, p99Ms: Number.NaN };
}

async function sqliteCases(): Promise<Cases> {
  const { openSqlite }: typeof import("../../../pkg/api/sqlite.ts") = await built("sqlite");
  const db = await openSqlite({ env, migrations: [SCHEMA] });
  await db.ready();
  const plain = new Database(path.join(`${env.NORNICDB_DATA_DIR}`, "plain.db"));
  plain.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; ${SCHEMA}`);
  const write = plain.prepare(WRITE);
  const read = plain.prepare(READ);
  return {
    leads: () => db.replicator.isLeader(),
    "transaction, 1": () =>
      closedLoop(1, () =>
        db.transaction(async (tx) => {
          const [row] = await tx.query("SELECT n FROM counter");
          await tx.execute("UPDATE counter SET n = ?", [Number(row?.n) + 1]);
        }),
      ),
    "write, 1": () => closedLoop(1, () => db.execute(WRITE, [value])),
    "write, 64": () => closedLoop(64, () => db.execute(WRITE, [value])),
    "plain write, synchronous=FULL": () => closedLoop(1, () => nextTurn(write.run(value))),
    "plain read": () => reads(() => read.get(nextKey())),
    "read, ONE": () => reads(() => db.query(READ, [nextKey()], { level: "ONE" })),
    "read, LEADER": () => reads(() => db.query(READ, [nextKey()])),
  };
}

async function driverCases(): Promise<Cases> {
  const { startDrivers } = await built("own-sqlite-drivers");
  let leads = false;
  const log = (_level: string, event: string): void => {
    if (event.startsWith("became_")) leads = event === "became_leader";
  };
  const drivers = startDrivers(env, { log }, () => true, "");
  const db: Database.Database = new drivers.Database("app.db");
  const other = new drivers.sqlite3.Database("app.db");
  db.transaction(() => db.prepare("SELECT 1 FROM sqlite_schema").get() ?? db.exec(SCHEMA))();
  const write = db.prepare(WRITE);
  const read = db.prepare(READ);
  const run = promisify(other.run).bind(other);
  return {
    leads: () => leads,
    read: () => reads(() => read.get(nextKey())),
    write: () => closedLoop(1, () => nextTurn(write.run(value))),
    "write, sqlite3": () => closedLoop(1, () => run(WRITE, value)),
  };
}

async function keyValueCases(): Promise<Cases> {
  const { openStateMachine }: typeof import("../../../pkg/api/index.ts") = await built("index");
  const store = await openStateMachine(keyValue, { env });
  await store.replicator.waitForLeader(60_000);
  return {
    leads: () => store.replicator.isLeader(),
    "write, 64": () =>
      closedLoop(64, () => store.apply({ op: "put", key: `k${nextKey()}`, value })),
  };
}

const cases = await (kind === "key-value"
  ? keyValueCases()
  : kind === "driver"
    ? driverCases()
    : sqliteCases());
let sampler = cpuSampler();
cases.cores = () => {
  const cores = sampler();
  sampler = cpuSampler();
  return cores;
};
process.on("disconnect", () => process.exit());
process.on("message", async (name: string) => process.send?.(await cases[name]?.()));
process.send?.("started");
