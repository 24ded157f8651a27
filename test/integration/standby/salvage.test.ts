import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import type { SqliteHandle } from "../../../pkg/api/sqlite.ts";
import {
  ASYNC_PAIR,
  expectReported,
  loseWrites,
  scriptOf,
} from "../../guarantees/cases/salvage.ts";
import { defined } from "../../guarantees/drivers/defined.ts";
import type { Driver } from "../../guarantees/drivers/driver.ts";
import { graph } from "../../guarantees/drivers/graph.ts";
import { sqlite } from "../../guarantees/drivers/sqlite.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import { run } from "../../support/nornicctl.ts";

async function pairOf(driver: Driver, settings = {}): Promise<Cluster> {
  const setup = { settings: { ...ASYNC_PAIR.settings, ...settings } };
  const cluster = new Cluster(driver, "ha_standby", setup);
  onTestFinished(() => cluster.destroy());
  await cluster.bootstrap();
  return cluster;
}

const SCHEMA = [
  "CREATE TABLE orders (id INTEGER PRIMARY KEY, customer UNIQUE)",
  "CREATE TABLE lines (orderId REFERENCES orders, product)",
];
const ORDER = "INSERT INTO orders (customer) VALUES (?)";
const LINE = "INSERT INTO lines VALUES (?, ?)";
const CONTENT = "SELECT id, customer FROM orders UNION ALL SELECT * FROM lines";

async function writeInEveryWay(db: SqliteHandle): Promise<void> {
  await db.transaction(async (tx) => {
    await tx.execute(ORDER, ["callback"]);
    const nested = tx.transaction(async (inner) => {
      await inner.execute(ORDER, ["undone"]);
      throw new Error("undo");
    });
    await expect(nested).rejects.toThrow("undo");
  });
  const { lastInsertRowid } = await db.execute(ORDER, ["Ada"]);
  await db.execute(LINE, [lastInsertRowid, "tab\tand 👩‍👧;\r\n"]);
  await db.transaction("order", "function");
  const orders = (...names: string[]) => names.map((name) => ({ sql: ORDER, params: [name] }));
  await db.batch(orders("first", "second"));
  await expect(db.batch(orders("failed", "Ada"))).rejects.toThrow("UNIQUE");
  for (const _ of [1, 2]) await db.execute(LINE, [1, "retried"], { requestId: "once" });
  const connection = db.connect();
  await connection.execute("PRAGMA foreign_keys = OFF");
  await connection.execute(LINE, [99, "orphan"]);
  await connection.close();
  // More than one page of writes.
  await Promise.all(Array.from({ length: 1_000 }, (_, at) => db.execute(LINE, [1, at])));
}

it("LW-5 the script of a SQLite file reproduces every kind of write", async () => {
  const transactions = { order: (tx, name) => void tx.execute(ORDER, [name]) };
  const open: Driver["open"] = (library, source, options) =>
    sqlite.open(library, source, { ...options, transactions, limits: undefined });
  const cluster = await pairOf({ ...sqlite, open }, { NORNICDB_HRANA_ADDR: "127.0.0.1:0" });
  await cluster.leader.handle.batch(SCHEMA);
  let expected: unknown;
  const { former, primary, id } = await loseWrites(cluster, async ({ handle }) => {
    await writeInEveryWay(handle);
    expected = await handle.query(CONTENT);
  });
  const shown = await former.admin("salvage", "show", id);
  expect(shown).toContain("INSERT INTO orders (customer) VALUES ('callback');");
  expect(await former.admin("doctor")).toContain("nornicctl salvage script ID");
  const script = await scriptOf(former, id);
  const plain = new Database(":memory:").exec(SCHEMA.join(";")).exec(script);
  expect(plain.prepare(CONTENT).all()).toEqual(expected);
  plain.close();
  const reviewed = script.slice(0, script.indexOf("INSERT INTO lines VALUES (1.0, 0.0)"));
  const shell = await run(["sql", "--endpoint", primary.replicator.adminUrl()!], {}, reviewed);
  expect(shell).toMatchObject({ exit: 0, err: "" });
  expect(await primary.handle.query(CONTENT)).toEqual((expected as []).slice(0, -1_000));
});

it("LW-5 a replay omits a command that the former primary rejected", async () => {
  const cluster = await pairOf(defined);
  await cluster.put(cluster.leader, "seat", "Ada");
  const { former, primary, id } = await loseWrites(cluster, async (node) => {
    await expect(defined.insert(node.handle, "seat", "Bob")).rejects.toThrow("exists");
    await node.put("other", "Eve");
  });
  await defined.remove(primary.handle, "seat");
  expect(await former.admin("salvage", "show", id)).toMatch(/had no effect: .*Bob/);
  await former.replicator.replaySalvage(id, { force: true });
  expect(await primary.read()).toEqual({ other: "Eve" });
});

it("LW-6 a write that the replay refuses stays reported, also after a restart", async () => {
  const cluster = await pairOf(graph);
  const embedding = Array.from({ length: 64 }, (_, at) => at + 0.5);
  const { former, primary, id } = await loseWrites(cluster, ({ handle }) =>
    handle.put("seat", { properties: { value: "Ada", embedding }, if: { exists: false } }),
  );
  await cluster.put(primary, "seat", "Bob");
  expect(await former.admin("salvage", "show", id)).toMatch(/seat.*Ada/);
  await expect(former.admin("salvage", "replay", id)).rejects.toThrow("1 refused");
  await former.stop();
  await cluster.converge();
  await expectReported(former, true);
});
