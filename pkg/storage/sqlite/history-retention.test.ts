import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { toLogIndex } from "../../base/index.ts";
import { isValidContent } from "../../replication/ports/index.ts";
import type { Operation } from "../index.ts";
import { openSqliteStorage } from "../open-sqlite-storage.ts";

async function open(level: number, options: object) {
  const directory = mkdtempSync(join(tmpdir(), "history-"));
  const path = join(directory, "graph.db");
  const entries = new Entries();
  const store = {
    path,
    storage: await openSqliteStorage({ path, threads: "single", ...options }),
    async apply(operations: readonly Operation[], RequestID?: string) {
      return (await store.storage.applyBatch([entries.command(operations, { RequestID })]))[0]!;
    },
    async reopen(changed: object = options) {
      await store.storage.close();
      store.storage = await openSqliteStorage({ path, threads: "single", ...changed });
    },
  };
  await store.storage.applyBatch([entries.level(level)]);
  onTestFinished(async () => {
    expect(isValidContent(await store.storage.content!.check!())).toBe(true);
    await store.storage.close();
    rmSync(directory, { recursive: true });
  });
  return store;
}

const put = (v: number, chars = 10_000): Operation[] => [
  { op: "put_node", id: "a", properties: { v, text: "x".repeat(chars) } },
];

it.each([200_000, 15])(
  "ST-120 retains the newest changes by bytes, with a window of %i ids",
  async (window) => {
    const store = await open(8, { changeHistoryBytes: 100_000, rememberedRequestsMax: window });
    const results = [];
    for (let v = 0; v < 60; v += 1) {
      const result = await store.apply(put(v), `id-${v}`);
      results.push(result);
      if (v === 30) await store.reopen();
      if (v < 20) continue;
      const last = (count: number) => store.storage.changes(toLogIndex(result.index - count), 100);
      expect(await last(10)).toHaveLength(10);
      await expect(last(11)).rejects.toMatchObject({ code: "COMPACTED" });
    }
    await store.reopen();
    expect(statSync(store.path).size).toBeLessThan(300_000);
    const v = Math.max(0, 62 - window);
    expect(await store.apply(put(v), `id-${v}`)).toEqual({
      ...results[v],
      index: 62,
      replayed: true,
    });
  },
);

it("ST-120 retains a change above the bound until newer ones fill the bound", async () => {
  const store = await open(9, { changeHistoryBytes: 30_000 });
  for (const chars of [100_000, 10, 10]) await store.apply(put(1, chars));
  expect((await store.storage.changes(toLogIndex(1), 100))[0]?.index).toBe(2);
});

it("ST-120 a long result expires, but its id never", async () => {
  const store = await open(9, { changeHistoryBytes: 1 });
  const batch: Operation[] = [..."bcdefgh"].map((id) => ({ op: "put_node", id }));
  const cypher: Operation[] = [...batch, { op: "note", text: '{"asked":1}' }];
  const short = await store.apply(put(1), "short");
  await store.apply(batch, "batch");
  await store.apply(cypher, "cypher");
  await store.apply([{ op: "delete_node", id: "b" }]);
  const note: Operation = { op: "note", text: "x".repeat(64_000) };
  for (let count = 0; count < 270; count += 1) await store.apply([note, note]);
  const { shards } = await store.storage.digest();
  expect(await store.apply(put(1), "short")).toMatchObject({ value: Object(short).value });
  expect(Object(await store.apply(cypher, "cypher")).value.at(-1)).toMatchObject(cypher.at(-1)!);
  expect(await store.apply(batch, "batch")).toMatchObject({
    code: "COMMIT_UNKNOWN",
    applied: true,
    replayed: false,
  });
  expect((await store.storage.digest()).shards).toEqual(shards);
});

it("reclaimSpace applies a lowered bound at once, and shrinks the file", async () => {
  const store = await open(9, {});
  for (let v = 0; v < 50; v += 1) await store.apply(put(v, 100_000));
  await store.reopen({ changeHistoryBytes: 100_000 });
  const beforeBytes = statSync(store.path).size;
  const reclaimed = await store.storage.reclaimSpace?.();
  expect(reclaimed).toEqual({ beforeBytes, afterBytes: statSync(store.path).size });
  expect(reclaimed?.afterBytes).toBeLessThan(beforeBytes / 10);
  expect(await store.apply(put(0))).toMatchObject({ ok: true });
});
