import fs, { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { Entries } from "../../test/contract/entries.ts";
import { storeFormat, storeRows } from "../../test/support/store-rows.ts";
import { revertLayout } from "../../test/support/text-key-layout.ts";
import { type Awaitable, NO_POSITION } from "../base/index.ts";
import { type ContentCheck, isValidContent } from "../replication/ports/index.ts";
import { LEVEL_NEWEST } from "./apply/format-level.ts";
import type { Operation } from "./graph/graph.ts";
import { keepingLayout } from "./migrations/convert-store.ts";
import { openSqliteStorage } from "./open-sqlite-storage.ts";
import { openConnection } from "./sqlite/connection.ts";
import type { SqliteStorage, SqliteStorageOptions } from "./sqlite/sqlite-storage.ts";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "store-layout-"));
  path = join(folder, "graph.db");
});
afterEach(() => rmSync(folder, { recursive: true }));

const VECTOR = Array.from({ length: 96 }, (_, at) => Math.sin(at + 1));
const files = () => readdirSync(folder).filter((name) => !name.endsWith(".db.lock.kernel"));
const revert = () => revertLayout(path);
const check = async (storage: SqliteStorage) => (await storage.content?.check?.()) as ContentCheck;

async function using<T>(
  body: (storage: SqliteStorage) => Awaitable<T>,
  options: Partial<SqliteStorageOptions> = {},
): Promise<T> {
  const storage = await openSqliteStorage({ path, threads: "single", clusterId: "c", ...options });
  try {
    return await body(storage);
  } finally {
    await storage.close();
  }
}

/** A chain of 100 nodes, with an index, a float list and enough history to be compressed. */
function fill(level = 2): Promise<unknown> {
  const log = new Entries();
  const ids = Array.from({ length: 100 }, (_, at) => `n${99 - at}`);
  const chain = ids.flatMap((id, at): Operation[] => [
    { op: "put_node", id, labels: ["L", `L${at % 3}`], properties: { at, v: VECTOR } },
    { op: "put_edge", id: `e${at}`, from: id, to: ids[at - 1] ?? id, type: `T${at % 2}` },
  ]);
  return using((storage) =>
    storage.applyBatch([
      log.level(level),
      log.command([{ op: "create_index", label: "L", property: "at" }]),
      log.command(chain),
      log.command([{ op: "delete_node", id: "n50", detach: true }]),
    ]),
  );
}

async function contentOf(storage: SqliteStorage) {
  const where = [{ property: "at", value: 7 }];
  return {
    isValid: isValidContent(await check(storage)),
    digest: await storage.recomputeDigest(),
    changes: await storage.changes(0 as never, 10),
    labelled: await storage.findNodes({ label: "L1", limit: 99 }, NO_POSITION),
    indexed: await storage.findNodes({ label: "L", where, limit: 9 }, NO_POSITION),
    edges: await storage.findEdges({ nodeId: "n7", direction: "both", limit: 9 }, NO_POSITION),
  };
}

function change(sql: string): void {
  const file = openConnection(path, "write");
  file.exec(sql);
  file.close();
}

const hasBlob = (rows: readonly unknown[] = []) => rows.flat().some(Buffer.isBuffer);

test.each([2, 3, 4])("ST-80 a store of level %i converts without loss", async (level) => {
  await fill(level);
  const content = await using(contentOf);
  expect(content.isValid).toBe(true);
  revert();
  const old = storeRows(path);
  expect([storeFormat(path), hasBlob(old.nodes), hasBlob(old.applied)]).toEqual([
    level,
    false,
    false,
  ]);

  const events: string[] = [];
  const logger = {
    log: (_: string, event: string) => void events.push(event),
    child: () => logger,
  };
  expect(await using(contentOf, { logger })).toEqual(content);
  expect([events[0], events.at(-1)]).toEqual(["storage_converting", "storage_converted"]);
  const { nodes, applied } = storeRows(path);
  expect([storeFormat(path), hasBlob(nodes), hasBlob(applied)]).toEqual([200 + level, true, true]);
  revert();
  expect(storeRows(path)).toEqual(old);
  expect(files()).toEqual(["graph.db"]);
});

test.each([
  [`UPDATE nodes SET properties = 'no json', version = 1 WHERE id = 'n7'`, { damaged: ["n:n7"] }],
  ["UPDATE edges SET to_id = 'nobody', version = 1 WHERE id = 'e7'", { damaged: ["e:e7"] }],
  ["DELETE FROM nodes WHERE id = 'n7'", { shards: [expect.any(Number)] }],
  ["DELETE FROM node_labels WHERE node_id = 'n7'", { lookUps: 1 }],
  ["UPDATE applied SET effects = replace(effects, 'n7', 'm7')", { other: [expect.any(String)] }],
])("ST-81 corruption is still detected after the conversion: %s", async (sql, findings) => {
  await fill();
  revert();
  change(sql);
  expect(await using(check)).toMatchObject(findings);
});

test("ST-81 a flipped bit in an id is repaired before the converted store is used", async () => {
  await fill();
  const content = await using(contentOf);
  revert();
  change("UPDATE nodes SET id = 'o7' WHERE id = 'n7'");
  expect(await using(contentOf)).toEqual(content);
});

test("DG-1 a corrupt compressed row of the history is detected", async () => {
  await fill();
  change("UPDATE applied SET effects = substr(effects, 1, length(effects) - 9)");
  await using(async (storage) => {
    expect((await check(storage)).other).toEqual([expect.stringContaining("the applied row")]);
    await expect(storage.changes(0 as never, 9)).rejects.toMatchObject({ code: "STORAGE_FAILED" });
  });
});

test("ST-80 a store that is refused, or that has no room to be converted, is unchanged", async () => {
  await fill();
  revert();
  const old = storeRows(path);
  await expect(using(check, { clusterId: "other" })).rejects.toThrow("belongs to cluster");
  const stats = fs.statfsSync(folder);
  const statfs = vi.spyOn(fs, "statfsSync").mockReturnValue({ ...stats, bavail: 1 });
  syncBuiltinESMExports();
  onTestFinished(() => {
    statfs.mockRestore();
    syncBuiltinESMExports();
  });
  await expect(using(check)).rejects.toMatchObject({
    code: "STORAGE_FULL",
    message: expect.stringContaining("needs 1 MiB of free disk space, and 0 MiB are free"),
  });
  expect(files()).toEqual(["graph.db"]);
  expect(storeRows(path)).toEqual(old);
});

test("ST-27 a newer layout is refused", async () => {
  await fill();
  change("UPDATE meta SET value = 302 WHERE key = 'format'");
  await expect(using(check)).rejects.toThrow("the store has layout 3, this program reads up to 2");
});

test.each([2, LEVEL_NEWEST])("a snapshot at level %i has the current layout", async (level) => {
  await fill(level);
  const [file, restored] = [join(folder, "snapshot"), { path: join(folder, "restored.db") }];
  const content = await using(async (storage) => {
    const snapshot = await storage.snapshot();
    for await (const chunk of snapshot.chunks()) writeFileSync(file, chunk, { flag: "a" });
    await snapshot.close();
    return contentOf(storage);
  });
  expect(storeFormat(file)).toBe(200 + level);
  await using((storage) => storage.restore(fs.createReadStream(file)), restored);
  expect(await using(contentOf, restored)).toEqual(content);
});

test("ST-16 a corrupt snapshot in the old layout is refused, not repaired", async () => {
  await fill();
  revert();
  change("UPDATE nodes SET id = 'o7' WHERE id = 'n7'");
  const restoring = using((storage) => storage.restore(fs.createReadStream(path)), {
    path: join(folder, "restored.db"),
  });
  await expect(restoring).rejects.toMatchObject({ code: "SNAPSHOT_INVALID" });
  expect(files()).toEqual(["graph.db", "restored.db"]);
});

test("an offline read keeps the old layout", async () => {
  await fill();
  revert();
  const old = storeRows(path);
  const found = await keepingLayout(path, (usable) => using(check, { path: usable }));
  expect(found).toMatchObject({ things: 198, damagedCount: 0 });
  expect(storeRows(path)).toEqual(old);
  expect(files()).toEqual(["graph.db"]);
});
