import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { seededRandom, VirtualTime } from "../../../../test/support/index.ts";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import { randomVector, referenceSearch } from "../../../../test/support/vector-model.ts";
import { byteBudget, ledgerBytes } from "../../../base/index.ts";
import { type Logger, silentLogger } from "../../../runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../runtime/node/index.ts";
import { GraphSnapshots } from "../../../storage/index.ts";
import { openConnection } from "../../../storage/sqlite/connection.ts";
import { KeyedNodes } from "../../../storage/sqlite/graph/keyed-records.ts";
import { toVector, VectorQuery } from "../../../storage/values/index.ts";
import { WorkerPool } from "../../../threads/index.ts";
import { createSharedBudgets } from "../memory-budgets.ts";
import type { QueryPool } from "../query-pool.ts";
import { openQueries } from "./open-queries.ts";
import { preloadVectors, vectorIndexes } from "./vector-preload.ts";

const random = seededRandom("preload");
const vectors = Array.from({ length: 100 }, () => randomVector(random, 100));
const RAW_BYTES = 4 * 100 * 100;

let db: QueryFixture;
beforeEach(async () => {
  db = await openQueryFixture();
  await db.rows("CREATE VECTOR INDEX a FOR (n:A) ON n.v");
  await db.rows("UNWIND $vectors AS v CREATE (:A {v: v})", { vectors });
  await db.storage.flush();
});
afterEach(() => db.close());

function start(bytes: number, isBusy = () => false) {
  const time = new VirtualTime();
  const budget = byteBudget(bytes);
  const snapshots = new GraphSnapshots(db.storage.path, budget, { pageSize: 8 });
  onTestFinished(() => snapshots.release());
  preloadVectors(vectorIndexes(db.storage.path), snapshots, time, isBusy);
  return { budget, snapshots, finish: () => time.advance(1_000) };
}

function search(snapshots: GraphSnapshots): number[] {
  const column = snapshots.open().source.keyed.vectors("node", "v");
  const query = new VectorQuery(toVector(vectors[0]!)!, "cosine");
  const found: number[] = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const { scores, next } = column.scan("A", from, query);
    found.push(...scores);
    from = next;
  }
  return found.sort((a, b) => b - a);
}

it("a search after the preload reads no record", async () => {
  const { snapshots, finish } = start(2 ** 20);
  await finish();
  const reads = [
    vi.spyOn(KeyedNodes.prototype, "record"),
    vi.spyOn(KeyedNodes.prototype, "visitFloats"),
  ];
  onTestFinished(() => void vi.restoreAllMocks());
  const stored = vectors.map((vector, at) => [`${at}`, vector] as const);
  const expected = referenceSearch(stored, "cosine", vectors[0]!, Infinity);
  expect(search(snapshots)).toEqual(expected.map(([, score]) => score));
  for (const read of reads) expect(read).not.toHaveBeenCalled();
});

it("the preload leaves a part of the budget free", async () => {
  const { budget, finish } = start(RAW_BYTES);
  await finish();
  expect([budget.reserve(RAW_BYTES / 4), budget.reserve(RAW_BYTES / 8)]).toEqual([false, true]);
});

it("the preload waits for statements, and ends when the file is released", async () => {
  let isBusy = true;
  const { budget, snapshots, finish } = start(RAW_BYTES, () => isBusy);
  await finish();
  expect(snapshots.isCacheBelow(1e-6)).toBe(true);
  snapshots.release();
  isBusy = false;
  await finish();
  expect(budget.reserve(RAW_BYTES)).toBe(true);
});

it.each([
  "version = version + 1",
  "properties = (SELECT properties FROM nodes WHERE key = 1)",
  "properties = CAST(substr(properties, 1, 99) || 'abcd' || substr(properties, 104) AS BLOB)",
])("DG-1 a corrupt vector is not preloaded, and fails the search: %s", async (change) => {
  openConnection(db.storage.path, "write")
    .exec(`UPDATE nodes SET ${change} WHERE key = 50`)
    .close();
  const { snapshots, finish } = start(2 ** 20);
  await finish();
  expect(() => search(snapshots)).toThrow(/node .* is corrupt/);
});

it.each(["worker", "single"] as const)(
  "a start preloads vectors with %s threads",
  async (threads) => {
    const budgets = createSharedBudgets();
    const ports = {
      clock: systemClock,
      timers: systemTimers,
      random: systemRandom,
      logger: silentLogger,
    };
    const deps = { ...db, ...ports, budgets, importDir: null };
    const workers: QueryPool = new WorkerPool({
      ...ports,
      program: () => new URL("../../../../dist/lib/query-worker.js", import.meta.url),
      settings: { path: db.storage.path, budgets, importDir: null },
      canceledError: () => new Error("canceled"),
    });
    const queries = await openQueries({ ...deps, workers, threads, readLevel: "ONE" });
    try {
      const cached = () => ledgerBytes(budgets.ledgers.read_cache);
      await expect.poll(cached, { timeout: 30_000 }).toBeGreaterThan(RAW_BYTES);
    } finally {
      await queries.close();
      await workers.close();
    }
  },
  40_000,
);

it("a full cache is logged once, with its setting", async () => {
  const budgets = createSharedBudgets({
    memoryBytes: null,
    memoryTotalBytes: null,
    readCacheBytes: 1_000,
  });
  const lines: string[] = [];
  const logger: Logger = { log: (...line) => void lines.push(line.join()), child: () => logger };
  const ports = { clock: systemClock, timers: systemTimers, random: systemRandom, logger };
  const queries = await openQueries({
    ...db,
    ...ports,
    budgets,
    importDir: null,
    threads: "single",
    readLevel: "ONE",
  });
  for (const _ of [1, 2, 3])
    await allRows(
      await queries.run(
        "MATCH (n:A) RETURN sum(n.x)",
        {},
        { kind: "json", jsonFormat: "readable" },
        {},
      ),
    );
  await queries.close();
  expect(lines).toEqual([
    expect.stringMatching(/^warn,read_cache_full,.*NORNICDB_READ_CACHE_BYTES/),
  ]);
});
