import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { termOfNewHistory, toLogIndex, toTerm } from "../../base/index.ts";
import { checkBookmark } from "../graph/queries.ts";
import { createMemoryStorage } from "../memory/memory-storage.ts";
import { openSqliteStorage } from "../open-sqlite-storage.ts";
import { StateEngine } from "./state-engine.ts";

const uuidAt = (ms: number) => {
  const hex = ms.toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7000-8000-000000000000`;
};

test("ST-23 refuses a retry older than the idempotency window, but never a fresh id (FC-146)", async () => {
  const storage = createMemoryStorage({ rememberedRequestsMax: 10 });
  const log = new Entries();
  const startMs = Date.parse("2026-01-01T00:00:00Z");
  const write = (id: number, ms: number, requestMs: number) =>
    log.command([{ op: "put_node", id: `n${id}` }], {
      RequestID: uuidAt(requestMs),
      Timestamp: new Date(ms).toISOString(),
    });
  for (let i = 0; i < 25; i += 1) {
    const ms = startMs + i * 1_000;
    expect((await storage.applyBatch([write(i, ms, ms)]))[0]?.ok).toBe(true);
  }
  const lateMs = startMs + 30_000;
  const [forgotten] = await storage.applyBatch([write(100, lateMs, startMs + 3_000)]);
  expect(forgotten).toMatchObject({ ok: false, code: "CONFLICT", replayed: false });
  const [remembered] = await storage.applyBatch([write(101, lateMs, startMs + 22_000)]);
  expect(remembered).toMatchObject({ ok: true, replayed: true });
  const [slowClock] = await storage.applyBatch([write(102, startMs + 9_000, startMs + 8_500)]);
  expect(slowClock).toMatchObject({ ok: true, replayed: false });
});

const openMemory = async () => createMemoryStorage({ rememberedRequestsMax: 10 });
const openSqlite = async () =>
  openSqliteStorage({
    path: join(folder, "graph.db"),
    threads: "single",
    rememberedRequestsMax: 10,
  });

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "engine-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

test.each([
  ["memory", openMemory],
  ["sqlite", openSqlite],
])("ST-14 reading pruned changes fails with COMPACTED: %s (FC-157)", async (_name, open) => {
  const storage = await open();
  const log = new Entries();
  for (let i = 0; i < 30; i += 1) {
    await storage.applyBatch([log.command([{ op: "put_node", id: `n${i}` }])]);
  }
  const { index } = await storage.getWALPosition();
  await expect(storage.changes((index - 11) as typeof index, 5)).rejects.toMatchObject({
    code: "COMPACTED",
  });
  expect(await storage.changes((index - 10) as typeof index, 5)).toHaveLength(5);
  await storage.close();
});

test.each([
  ["memory", openMemory],
  ["sqlite", openSqlite],
])("ST-44 distinguishes positions from before and after a restore: %s", async (_name, open) => {
  const [storage, log] = [await open(), new Entries()];
  const term = termOfNewHistory(toTerm(1), 0);
  const write = async (name: string, of = toTerm(1)) =>
    storage.applyBatch([{ ...log.command([{ op: "put_node", id: name }]), term: of }]);
  const at = (index: number, of: number) => ({ index: toLogIndex(index), term: toTerm(of) });
  for (const name of ["a", "b", "c"]) await write(name);
  expect(await storage.changes(toLogIndex(3), 5)).toEqual([]);
  await expect(storage.changes(at(2, term), 5)).rejects.toMatchObject({ code: "COMPACTED" });
  for (const name of ["d", "e", "f"]) await write(name, term);
  const [fourth, fifth] = await storage.changes(toLogIndex(3), 5);
  expect([fourth, fifth]).toMatchObject([at(4, term), at(5, term)]);
  for (const same of [at(2, 0), at(3, 1), fourth!]) {
    expect((await storage.changes(same, 5))[0]?.index).toBe(same.index + 1);
    await checkBookmark(storage, same, at(6, term + 1));
  }
  for (const other of [at(4, 1), at(5, 0), at(2, term)]) {
    await expect(storage.changes(other, 5)).rejects.toMatchObject({ code: "COMPACTED" });
    const refused = { code: "INVALID", details: { field: "after" } };
    await expect(checkBookmark(storage, other, at(6, term + 1))).rejects.toMatchObject(refused);
  }
  const snapshot = createMemoryStorage({ rememberedRequestsMax: 10 });
  if (_name === "memory") {
    await snapshot.restore((await storage.snapshot()).chunks());
    expect(await snapshot.histories(at(6, term))).toEqual(await storage.histories?.(at(6, term)));
  }
  await storage.close();
});

test("reports the stages of a large command, so that their garbage can be collected", () => {
  const stages: string[] = [];
  const rules = {
    counts: {},
    prepare: ({ data }) => {
      stages.push("prepare");
      const commit = () => stages.push("commit");
      return { outcome: { ok: true, value: null }, effects: `[${Buffer.from(data)}]`, commit };
    },
  };
  const rows = { appendApplied: () => stages.push("history"), appliedRow: () => undefined };
  const [engine, log] = [new StateEngine(rules, rows, 10), new Entries()];
  engine.onLargeStage = (bytes) => stages.push(`${bytes >> 20} MiB`);
  const put = (t: string) => log.command([{ op: "put_node", id: "n", properties: { t } }]);
  engine.apply([put("x".repeat(5 << 20)), put("small")]);
  expect(stages.join()).toBe("5 MiB,prepare,5 MiB,commit,5 MiB,history,5 MiB,prepare,commit");
});
