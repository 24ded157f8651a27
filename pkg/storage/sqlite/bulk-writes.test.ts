import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import type { Entry } from "../../replication/ports/index.ts";
import { BulkCache } from "./bulk-writes.ts";
import { WRITE_CACHE_KIB } from "./connection.ts";

it("the page cache is large only while large entries arrive", async () => {
  const connection = new Database(":memory:");
  connection.pragma(`cache_size = -${WRITE_CACHE_KIB}`);
  const kib = () => -(connection.pragma("cache_size", { simple: true }) as number);
  const time = new VirtualTime();
  const changes: boolean[] = [];
  const cache = new BulkCache(connection, time, (isLoading) => changes.push(isLoading));
  const batchOf = (bytes: number) => [{ payload: new Uint8Array(bytes) } as Entry];
  cache.onBatch(batchOf(1_000));
  expect(kib()).toBe(WRITE_CACHE_KIB);
  for (let batch = 0; batch < 3; batch += 1) {
    cache.onBatch(batchOf(100_000));
    await time.advance(7_000);
    expect(kib()).toBeGreaterThan(10 * WRITE_CACHE_KIB);
  }
  cache.onBatch(batchOf(1_000));
  await time.advance(7_000);
  expect(kib()).toBe(WRITE_CACHE_KIB);
  expect(changes).toEqual([true, false]);
});

it("in a large store, the cache and the commit interval grow with the transaction", async () => {
  const connection = new Database(":memory:");
  connection.exec("CREATE TABLE t AS SELECT zeroblob(288 << 20)");
  const time = new VirtualTime();
  const cache = new BulkCache(connection, time, () => {});
  const afterBatch = (bytes: number) => {
    cache.onBatch([{ payload: new Uint8Array(bytes) } as Entry]);
    const kib = -(connection.pragma("cache_size", { simple: true }) as number);
    return [kib >> 10, Math.round(cache.commitIntervalMs / 100) / 10];
  };
  expect(afterBatch(400_000)).toEqual([48, 4.8]);
  cache.onCommit();
  expect(afterBatch(400_000)).toEqual([48, 4.8]);
  expect(afterBatch(400_000)).toEqual([76, 9.5]);
  expect(afterBatch(4_000_000)).toEqual([96, 12]);
  await time.advance(11_000);
  cache.onCommit();
  expect(afterBatch(400_000)).toEqual([48, 4.8]);
  connection.close();
});

it("a load keeps its caches through slow batches and commits, but not through small writes", async () => {
  const time = new VirtualTime();
  const changes: boolean[] = [];
  const cache = new BulkCache(new Database(":memory:"), time, (is) => changes.push(is));
  const write = async (bytes: number) => {
    const entries = [{ payload: new Uint8Array(bytes) } as Entry];
    cache.onBatch(entries);
    await time.advance(7_000);
    cache.onApplied(entries);
    await time.advance(7_000);
    cache.onCommit();
    await time.advance(7_000);
  };
  for (let batch = 0; batch < 10; batch += 1) await write(100_000);
  expect(changes).toEqual([true]);
  await write(1_000);
  expect(changes).toEqual([true, false]);
});
