import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { type LogIndex, NO_POSITION } from "../../base/index.ts";
import type { ApplyResult } from "../../replication/ports/index.ts";
import type { Operation } from "../graph/graph.ts";
import { createMemoryStorage } from "../memory/memory-storage.ts";
import { openSqliteStorage } from "../open-sqlite-storage.ts";
import { openConnection } from "../sqlite/connection.ts";
import type { Storage } from "../storage.ts";
import { LEVEL_NEWEST } from "./format-level.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "level-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const openSqlite = () => openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
const STORES: readonly [string, () => Promise<Storage>][] = [
  ["memory", async () => createMemoryStorage()],
  ["sqlite", openSqlite],
];

const tagged: Operation = { op: "put_node", id: "a", properties: { at: { $date: "2020-01-01" } } };

describe.each(STORES)("in %s", (_name, open) => {
  let storage: Storage;
  let log: Entries;
  beforeEach(async () => {
    storage = await open();
    log = new Entries();
  });
  afterEach(() => storage.close());

  const apply = async (...operations: readonly Operation[]): Promise<ApplyResult> =>
    (await storage.applyBatch([log.command(operations)]))[0] as ApplyResult;
  const raise = () => storage.applyBatch([log.level(2)]);

  it("ST-60 a command refused at level 1 is applied once an entry raises the level", async () => {
    const batch = [log.command([tagged]), log.level(2), log.command([tagged]), log.level(1)];
    const results = await storage.applyBatch(batch);
    expect(results).toMatchObject([
      { ok: false, code: "INVALID", message: expect.stringContaining("keys with $ in front") },
      { ok: true },
    ]);
    expect(await storage.format?.()).toEqual({ level: 2, newest: LEVEL_NEWEST });
    const snapshot = await open().catch(async () => createMemoryStorage());
    if (snapshot.constructor === storage.constructor) {
      await snapshot.restore((await storage.snapshot()).chunks());
      expect(await snapshot.format?.()).toEqual({ level: 2, newest: LEVEL_NEWEST });
    }
  });

  it("ST-60 level 1 refuses newer operations with the messages of the first release", async () => {
    const result = await apply({ op: "touch_node", id: "a" });
    expect(result).toMatchObject({
      ok: false,
      message:
        "ops[0].op must be one of put_node, patch_node, delete_node, put_edge, patch_edge, delete_edge, increment_node, increment_edge, create_index, drop_index",
    });
  });

  it("a touch advances the version, so a write guarded by the old version is refused", async () => {
    await raise();
    await apply(
      { op: "put_node", id: "a", properties: { n: 1 } },
      { op: "put_edge", id: "e", from: "a", to: "a", type: "T" },
    );
    const { index } = await storage.getWALPosition();
    expect(await apply({ op: "touch_node", id: "a" }, { op: "touch_edge", id: "e" })).toMatchObject(
      { value: [{ outcome: "updated", version: index + 1 }, { outcome: "updated" }] },
    );
    const late = await apply({ op: "patch_node", id: "a", if: { version: index } });
    expect(late).toMatchObject({ ok: false, code: "VERSION_MISMATCH" });
    expect(await storage.getNode("a", NO_POSITION)).toMatchObject({
      properties: { n: 1 },
      version: index + 1,
    });
    const [change] = await storage.changes(index as LogIndex, 1);
    expect(change?.effects).toMatchObject([
      { kind: "node_put", created: false },
      { kind: "edge_put" },
    ]);
    expect(await apply({ op: "touch_node", id: "none" })).toMatchObject({ code: "NOT_FOUND" });
  });

  it.each([[true], [false]])(
    "ST-64 a node check detects inserts, deletes and updates (index: %s)",
    async (indexed) => {
      await raise();
      const person = (id: string, mail: string): Operation => ({
        op: "put_node",
        id,
        labels: ["P"],
        properties: { mail },
      });
      if (indexed) await apply({ op: "create_index", label: "P", property: "mail" });
      await apply(person("a", "x"), person("b", "x"), person("c", "y"));
      const { index: version } = await storage.getWALPosition();
      const check = (count: number): Operation => ({
        op: "check",
        label: "P",
        property: "mail",
        value: "x",
        count,
        version,
      });
      // The command's own write is not counted.
      expect(await apply(check(2), person("d", "y"))).toMatchObject({ ok: true });
      expect(await apply(person("e", "x"), check(2))).toMatchObject({ ok: true });
      expect(await apply(check(2))).toMatchObject({ code: "VERSION_MISMATCH" });
      await apply({ op: "delete_node", id: "a" });
      expect(await apply(check(2))).toMatchObject({
        code: "VERSION_MISMATCH",
        message: expect.stringContaining(`after ${version}`),
      });
    },
  );

  it("ST-64 an edge check filters by node, direction and type", async () => {
    await raise();
    const edge = (id: string, from: string, to: string, type: string): Operation => ({
      op: "put_edge",
      id,
      from,
      to,
      type,
    });
    await apply({ op: "put_node", id: "a" }, { op: "put_node", id: "b" });
    await apply(edge("1", "a", "b", "T"), edge("2", "b", "a", "T"), edge("3", "a", "b", "U"));
    const { index: version } = await storage.getWALPosition();
    const count = (direction: "in" | "out" | "both", count: number, type?: string) =>
      apply({ op: "check", node: "a", direction, count, version, ...(type ? { type } : {}) });
    expect(await count("both", 3)).toMatchObject({ ok: true });
    expect(await count("out", 2)).toMatchObject({ ok: true });
    expect(await count("out", 1, "T")).toMatchObject({ ok: true });
    expect(await count("in", 0, "U")).toMatchObject({ ok: true });
    expect(await count("in", 2)).toMatchObject({ ok: false, code: "VERSION_MISMATCH" });
  });
});

it("ST-61 a file records its format level, and an unsupported level is refused", async () => {
  const log = new Entries();
  const storage = await openSqlite();
  const format = () => {
    const connection = openConnection(join(folder, "graph.db"), "read");
    const value = connection.prepare("SELECT value FROM meta WHERE key = 'format'").pluck().get();
    connection.close();
    return value;
  };
  expect(format()).toBe(201);
  await storage.applyBatch([log.level(2)]);
  expect(format()).toBe(202);
  expect(() => storage.applyBatch([log.level(LEVEL_NEWEST + 1)])).toThrow(
    "start the newer version",
  );
  await storage.close();
  const reopened = await openSqlite();
  expect(await reopened.format?.()).toEqual({ level: 2, newest: LEVEL_NEWEST });
  await reopened.close();
  const connection = openConnection(join(folder, "graph.db"), "write");
  connection.prepare("UPDATE meta SET value = ? WHERE key = 'format'").run(201 + LEVEL_NEWEST);
  connection.close();
  await expect(openSqlite()).rejects.toThrow(
    `the state has format ${LEVEL_NEWEST + 1}, this program reads 1 to ${LEVEL_NEWEST}`,
  );
});
