import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { toLogIndex } from "../../base/index.ts";
import type { ApplyResult } from "../../replication/ports/index.ts";
import { createMemoryStorage } from "../memory/memory-storage.ts";
import { openRegionStorage } from "../open-region-storage.ts";
import { openSqliteStorage } from "../open-sqlite-storage.ts";
import type { Storage } from "../storage.ts";
import { encodeRows, type RowStep } from "./row-command.ts";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "rows-"));
  path = join(folder, "graph.db");
});
afterEach(() => rmSync(folder, { recursive: true }));

const openSqlite = () => openSqliteStorage({ path, threads: "single" });
const STORES = [
  ["memory", async () => createMemoryStorage()],
  ["sqlite", openSqlite],
] as const;

const row = (key: string, data: string | null, more: Partial<RowStep> = {}): RowStep =>
  ({ space: "t1", key, data, ...more }) as RowStep;

const code = (results: readonly ApplyResult[]) =>
  results.map((one) => (one.ok ? "ok" : one.code)).join();

async function apply(storage: Storage, log: Entries, rows: readonly RowStep[], drop?: string[]) {
  const command = encodeRows(drop === undefined ? { rows } : { rows, drop });
  return code(await storage.applyBatch([log.plain(command)]));
}

async function records(storage: Storage, ...keys: readonly string[]) {
  await storage.content?.fix();
  const found = await storage.content?.inspect({ kind: "records", keys });
  await storage.content?.release();
  return found?.map(({ value }) => (value as { data?: string } | null)?.data ?? null);
}

async function checkDigest(storage: Storage) {
  const kept = await storage.digest();
  const counted = await (storage as unknown as { recomputeDigest(): unknown }).recomputeDigest();
  expect(counted).toEqual(kept);
  return kept.shards;
}

describe.each(STORES)("table rows: %s", (_name, open) => {
  test("ST-74 a row command is atomic, and its preconditions see the prior state", async () => {
    const storage = await open();
    const log = new Entries();
    expect(await apply(storage, log, [row("a", "[1]")])).toBe("INVALID");
    await storage.applyBatch([log.level(2)]);
    expect(await apply(storage, log, [row("a", "[1]", { if: { version: 0 } })])).toBe("ok");
    const both = [row("b", "[2]"), row("a", "[3]", { if: { version: 0 } })];
    expect(await apply(storage, log, both)).toBe("VERSION_MISMATCH");
    expect(await records(storage, "t:t1\0a", "t:t1\0b")).toEqual(["[1]", null]);
    const moved = [
      row("b", "[1]", { if: { exists: false } }),
      row("a", null, { if: { version: 3 } }),
    ];
    expect(await apply(storage, log, moved)).toBe("ok");
    expect(await records(storage, "t:t1\0a", "t:t1\0b")).toEqual([null, "[1]"]);
    const look = { space: "t1", key: "b", if: { version: 5 } };
    expect(await apply(storage, log, [look, row("c", "[]")])).toBe("ok");
    const many = (prefix: string, count: number, version: number): RowStep[] => [
      { space: "t1", prefix, count, version },
      row("d", "[]"),
    ];
    expect(await apply(storage, log, many("b", 0, 0))).toBe("VERSION_MISMATCH");
    expect(await apply(storage, log, many("b", 1, 4))).toBe("VERSION_MISMATCH");
    expect(await apply(storage, log, many("bb", 0, 0))).toBe("ok");
    expect(await apply(storage, log, many("", 3, 9))).toBe("ok");
    expect(await apply(storage, log, [row("e", "[]")], ["t1"])).toBe("ok");
    expect(await records(storage, "t:t1\0b", "t:t1\0c", "t:t1\0e")).toEqual([null, null, "[]"]);
    await checkDigest(storage);
    await storage.close();
  });

  test("ST-74 a malformed row command is INVALID and changes nothing", async () => {
    const storage = await open();
    const log = new Entries();
    await storage.applyBatch([log.level(2)]);
    const malformed = [
      [{ space: "T 1", key: "a", data: "[]" }],
      [row("a", "no list")],
      [row("a", '{"a":1}')],
      [row("a", "[[1]]")],
      [row("a", "[1]"), row("a", "[2]")],
      [row("x".repeat(2_049), "[1]")],
      [{ space: "look_ups", key: "one", data: "[1]" }],
      [{ space: "look_ups", key: "one two", data: '["t1",0]' }],
      [row("a", "[1]", { if: { version: -1 } })],
    ];
    for (const rows of malformed)
      expect([rows, await apply(storage, log, rows as RowStep[])]).toEqual([rows, "INVALID"]);
    expect((await checkDigest(storage)).every((sum) => sum === 0)).toBe(true);
    await storage.close();
  });

  test("notifications appear in the change stream and are not stored", async () => {
    const storage = await open();
    const log = new Entries();
    await storage.applyBatch([log.level(2)]);
    const notification = (key: string, data: string) =>
      ({ space: "notices", key, data }) as RowStep;
    const sent = [
      notification("2", '["x","two",7]'),
      row("a", "[1]"),
      notification("1", '["x","",7]'),
    ];
    expect(await apply(storage, log, sent)).toBe("ok");
    expect(await apply(storage, log, [row("b", "[1]")])).toBe("ok");
    const [change, ...others] = await storage.changes(toLogIndex(0), 10);
    expect(others).toEqual([]);
    expect(change).toMatchObject({
      index: 2,
      effects: [
        { kind: "notified", channel: "x", payload: "two", processId: 7 },
        { kind: "notified", channel: "x", payload: "", processId: 7 },
      ],
    });
    expect(await records(storage, "t:notices\x001", "t:t1\0a")).toEqual([null, "[1]"]);
    for (const data of ["[]", '["x",1,7]', '["x","",null]', null])
      expect(await apply(storage, log, [notification("3", data as string)])).toBe("INVALID");
    await checkDigest(storage);
    await storage.close();
  });

  test("ST-75 rows are covered by digests, repairs and snapshots", async () => {
    const storage = await open();
    const log = new Entries();
    const before = await checkDigest(storage);
    const indexDeclaration = { space: "look_ups", key: "t1_1", data: '["t1",0]' };
    await storage.applyBatch([log.level(2)]);
    expect(
      await apply(storage, log, [indexDeclaration, row("a", '["é",1]'), row("b", "[2]")]),
    ).toBe("ok");
    const shards = await checkDigest(storage);
    expect(shards).not.toEqual(before);
    await storage.content?.fix();
    const sums = await storage.content?.inspect({ kind: "sums" });
    expect(sums?.sums).toEqual(shards);
    const [record] = (await storage.content?.inspect({ kind: "records", keys: ["t:t1\0a"] })) ?? [];
    await storage.content?.release();
    await storage.content?.repair([{ key: "t:t1\0a", value: null }]);
    expect(await records(storage, "t:t1\0a")).toEqual([null]);
    await storage.content?.repair(record === undefined ? [] : [record], shards);
    expect(await checkDigest(storage)).toEqual(shards);

    const copy = await storage.snapshot();
    expect(await apply(storage, log, [row("c", "[3]")], ["t1"])).toBe("ok");
    await storage.restore(copy.chunks());
    await copy.close();
    expect(await checkDigest(storage)).toEqual(shards);
    expect(await records(storage, "t:t1\0a", "t:t1\0c")).toEqual(['["é",1]', null]);
    await storage.close();
  });
});

test("ST-75 a corrupt row is detected, repaired, and can be overwritten", async () => {
  const damage = (before: string, after: string) => {
    const bytes = readFileSync(path);
    // Corrupts only the row: the index entry holds the value without the enclosing array.
    bytes.write(after, bytes.indexOf(before));
    writeFileSync(path, bytes);
  };
  const log = new Entries();
  let storage = await openSqlite();
  await storage.applyBatch([log.level(2)]);
  const indexDeclaration = { space: "look_ups", key: "t1_1", data: '["t1",0]' };
  expect(await apply(storage, log, [indexDeclaration, row("a", '["abc"]')])).toBe("ok");
  await storage.close();
  damage('["abc"]', '["abb"]');
  storage = await openSqlite();
  const found = await storage.content?.check?.();
  expect(found?.damaged).toEqual(["t:t1\0a"]);
  expect(found && (await storage.content?.mend?.(found))).toEqual(['table row "t1.a"']);
  expect(await records(storage, "t:t1\0a")).toEqual(['["abc"]']);
  await storage.close();
  for (const wrong of ['x"abc"]', '["abd"]']) {
    damage('["abc"]', wrong);
    storage = await openSqlite();
    expect(await apply(storage, log, [row("a", '["abc"]')])).toBe("ok");
    await checkDigest(storage);
    await storage.close();
  }
});

test("a store with table rows cannot be converted to a region store", async () => {
  const log = new Entries();
  const storage = await openSqlite();
  await storage.applyBatch([log.level(2)]);
  expect(await apply(storage, log, [row("a", "[1]")])).toBe("ok");
  await storage.close();
  await expect(openRegionStorage({ path, threads: "single" } as never)).rejects.toThrow(
    /SQL tables, which multi_region mode does not support/,
  );
  const again = await openSqlite();
  expect(await apply(again, log, [row("a", null)])).toBe("ok");
  await again.close();
});
