import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import { VirtualTime } from "../../../../test/support/index.ts";
import { strayLabelEntry } from "../../../../test/support/stray-label-entry.ts";
import { NO_POSITION } from "../../../base/index.ts";
import { Scrubber } from "../../../replication/driver/scrubber.ts";
import { type ContentCheck, isValidContent } from "../../../replication/ports/index.ts";
import { type Counter, noMetrics } from "../../../runtime/index.ts";
import { openSqliteStorage } from "../../open-sqlite-storage.ts";
import type { SqliteStorage } from "../sqlite-storage.ts";

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "damage-"));
  path = join(folder, "graph.db");
});
afterEach(() => rmSync(folder, { recursive: true }));

const open = () => openSqliteStorage({ path, threads: "single" });
const LONG = "x".repeat(5_000);

/** Two nodes, an edge and an index. `long` is too large for single-bit repair. */
async function fill(entries = new Entries()): Promise<Entries> {
  const storage = await open();
  await storage.applyBatch([
    entries.command([
      { op: "create_index", label: "L", property: "v" },
      { op: "put_node", id: "a", labels: ["L"], properties: { v: 1 } },
      { op: "put_node", id: "long", labels: ["L"], properties: { v: LONG } },
      { op: "put_edge", id: "e", from: "a", to: "long", type: "T", properties: { w: 2 } },
    ]),
  ]);
  await storage.close();
  return entries;
}

function change(...statements: readonly string[]): void {
  const file = new Database(path);
  for (const sql of statements) file.exec(sql);
  file.close();
}

/** Removes all applied rows without a trace, as in a store from a version without checksums. */
const DROP_APPLIED_ROWS = [
  "DELETE FROM applied",
  `UPDATE meta SET value = substr(value, 1, instr(value, ',"lastRow"') - 1) || '}' WHERE key = 'state'`,
];

async function checkOf(storage: SqliteStorage): Promise<ContentCheck> {
  const found = await storage.content?.check?.();
  if (found === undefined) throw new Error("it can be checked");
  return found;
}

test("DG-1 reads name the corrupt record, and no command uses it", async () => {
  const entries = await fill();
  change(`UPDATE nodes SET properties = '{"v":2}' WHERE id = 'long'`, "DELETE FROM applied");
  const storage = await open();
  const refused = { code: "STORAGE_FAILED", message: expect.stringContaining('node "long"') };
  await expect(storage.getNode("long", NO_POSITION)).rejects.toMatchObject(refused);
  await expect(storage.findNodes({ label: "L", limit: 9 }, NO_POSITION)).rejects.toMatchObject(
    refused,
  );
  expect(await storage.getNode("a", NO_POSITION)).toMatchObject({ properties: { v: 1 } });
  const patch = entries.command([{ op: "patch_node", id: "long", properties: { w: 1 } }]);
  expect(() => storage.applyBatch([patch])).toThrow(
    expect.objectContaining({ code: "STORAGE_DAMAGED" }),
  );
  await storage.close();
});

test.each(["state", "digest", "format"])(
  "DG-1 a store that lost its record of %s is not mistaken for a new one",
  async (key) => {
    await fill();
    change(`UPDATE meta SET key = 'x' WHERE key = '${key}'`);
    await expect(open()).rejects.toMatchObject({ code: "STORAGE_DAMAGED" });
  },
);

test("DG-2 a check reports corrupt records, missing records and missing label entries", async () => {
  await fill();
  const found = async (...statements: readonly string[]) => {
    rmSync(path);
    await fill();
    change(...statements);
    const storage = await open();
    const check = await checkOf(storage);
    await storage.close();
    return check;
  };
  expect(isValidContent(await found())).toBe(true);
  expect(await found("UPDATE edges SET type = 'U'")).toMatchObject({ damaged: ["e:e"] });
  const missing = await found("DELETE FROM edges");
  expect(missing).toMatchObject({ damagedCount: 0, shards: [expect.any(Number)] });
  expect(await found("DELETE FROM node_labels WHERE node_id = 'a'")).toMatchObject({ lookUps: 1 });
  expect(await found(strayLabelEntry("M", "a"))).toMatchObject({ lookUps: 1 });
  expect((await found("UPDATE applied SET effects = '[]'")).other).toHaveLength(1);
});

test.each([
  ["oldest", "last_index <= 2", "1 to 2"],
  ["middle", "last_index = 20", "20 to 20"],
  ["newest", "last_index > 38", "39 to 40"],
  ["all", "true", "1 to 40"],
])("DG-5 refuses change stream reads over missing applied rows: the %s", async (_, gone, named) => {
  const entries = new Entries();
  let storage = await open();
  for (let at = 1; at <= 40; at += 1) {
    await storage.applyBatch([entries.command([{ op: "put_node", id: `k${at}` }])]);
  }
  await storage.close();
  change(`DELETE FROM applied WHERE ${gone}`);
  storage = await open();
  const message = expect.stringContaining(`entries ${named} `);
  const refused = { code: "STORAGE_FAILED", message };
  expect((await checkOf(storage)).other).toEqual([message]);
  await expect(storage.changes(0 as never, 1_000)).rejects.toMatchObject(refused);
  // A later write does not hide the gap.
  await storage.applyBatch([entries.command([{ op: "put_node", id: "next" }])]);
  expect((await checkOf(storage)).other).toEqual([message]);
  await expect(storage.changes(0 as never, 1_000)).rejects.toMatchObject(refused);
  expect(await storage.changes(40 as never, 1_000)).toHaveLength(1);
  await storage.close();
});

test("DG-2 a check terminates on a table with swapped pages", async () => {
  const entries = new Entries();
  let storage = await open();
  const properties = { text: "x".repeat(100) };
  for (let at = 0; at < 600; at += 1) {
    await storage.applyBatch([entries.command([{ op: "put_node", id: `k${at}`, properties }])]);
  }
  await storage.close();
  const file = new Database(path);
  const leaves = file
    .prepare("SELECT pageno FROM dbstat WHERE name = 'nodes' AND pagetype = 'leaf' ORDER BY path")
    .pluck()
    .all() as number[];
  const rowsOf = file
    .prepare("SELECT ncell FROM dbstat WHERE name = 'nodes' AND pageno = ?")
    .pluck();
  // The first slice of 256 rows ends in this page, which holds the first rows after the swap.
  let rows = 0;
  const other = leaves.find((page) => {
    rows += rowsOf.get(page) as number;
    return rows > 256;
  }) as number;
  file.close();
  const bytes = readFileSync(path);
  const pageAt = (page: number) => bytes.subarray((page - 1) * 4_096, page * 4_096);
  const first = leaves[0] as number;
  const kept = Buffer.from(pageAt(first));
  pageAt(other).copy(pageAt(first));
  kept.copy(pageAt(other));
  writeFileSync(path, bytes);
  storage = await open();
  expect((await checkOf(storage)).other).toEqual([
    expect.stringContaining("the key order of nodes"),
  ]);
  await storage.close();
});

test("DG-6 rebuilds inconsistent secondary indexes when a command hits them", async () => {
  const entries = await fill();
  change(strayLabelEntry("M", "a"));
  const storage = await open();
  const labels = ["L", "M"];
  await storage.applyBatch([entries.command([{ op: "put_node", id: "a", labels }])]);
  expect(await storage.getNode("a", NO_POSITION)).toMatchObject({ labels });
  expect(isValidContent(await checkOf(storage))).toBe(true);
  await storage.close();
});

test("DG-3 repairs bit flips, retained writes and indexes, but nothing that a hash cannot confirm", async () => {
  const entries = await fill();
  change(
    // One bit: 1 is 0x31, 3 is 0x33.
    `UPDATE nodes SET properties = '{"v":3}' WHERE id = 'a'`,
    `UPDATE nodes SET properties = '{"v":"gone"}' WHERE id = 'long'`,
    "DELETE FROM node_labels WHERE node_id = 'long'",
  );
  let storage = await open();
  const repaired = await storage.content?.mend?.(await checkOf(storage));
  expect(repaired).toEqual(expect.arrayContaining(['node "a"', 'node "long"']));
  await storage.content?.mend?.(await checkOf(storage));
  expect(isValidContent(await checkOf(storage))).toBe(true);
  expect(await storage.getNode("a", NO_POSITION)).toMatchObject({ properties: { v: 1 } });
  expect(await storage.getNode("long", NO_POSITION)).toMatchObject({ properties: { v: LONG } });
  await storage.close();

  change(`UPDATE nodes SET properties = '{"v":"gone"}' WHERE id = 'long'`, "DELETE FROM applied");
  storage = await open();
  expect(await storage.content?.mend?.(await checkOf(storage))).toEqual([]);
  expect((await checkOf(storage)).damaged).toEqual(["n:long"]);
  // A record that a command uses is repaired during the apply.
  change(`UPDATE nodes SET properties = '{"v":3}' WHERE id = 'a'`);
  await storage.applyBatch([
    entries.command([{ op: "patch_node", id: "a", properties: { w: 1 } }]),
  ]);
  expect(await storage.getNode("a", NO_POSITION)).toMatchObject({ properties: { v: 1, w: 1 } });
  await storage.close();
});

const TOKEN_KEYS = "SELECT key, name FROM tokens ORDER BY key";
const ENTITY_KEYS = "SELECT key, id FROM nodes UNION ALL SELECT key, id FROM edges";

function select(sql: string): unknown[] {
  const file = new Database(path);
  const rows = file.prepare(sql).raw().all();
  file.close();
  return rows;
}

test.each([
  "UPDATE edges SET source = target",
  "UPDATE edges SET target = 77",
  "UPDATE edges SET token = token + 1",
  "UPDATE edges SET link = link + 1",
  "UPDATE node_labels SET node = 77 WHERE node_id = 'a'",
  "UPDATE node_labels SET node_id = 'b' WHERE node_id = 'a'",
  "UPDATE index_entries SET key = 3 - key",
  "UPDATE tokens SET count = count + 1",
  "UPDATE tokens SET checksum = 1",
])("DG-3 detects and repairs a corrupt derived value, and keeps all keys: %s", async (sql) => {
  await fill();
  const keys = [select(TOKEN_KEYS), select(ENTITY_KEYS)];
  for (const repair of ["mend", "repair"] as const) {
    const storage = await open();
    change(sql);
    const found = await checkOf(storage);
    expect(found).toMatchObject({ damagedCount: 0, shards: [], other: [] });
    expect(found.lookUps).toBeGreaterThan(0);
    if (repair === "mend") await storage.content?.mend?.(found);
    else await storage.content?.repair([]);
    expect(isValidContent(await checkOf(storage))).toBe(true);
    await storage.close();
    expect([select(TOKEN_KEYS), select(ENTITY_KEYS)]).toEqual(keys);
    const lastChange = "SELECT length(changes) FROM key_changes ORDER BY sequence DESC LIMIT 1";
    expect(select(lastChange), "a reset").toEqual([[0]]);
    change("DELETE FROM key_changes");
  }
});

test.each([
  "UPDATE tokens SET name = 'K' WHERE name = 'L'",
  "UPDATE tokens SET kind = 'typo' WHERE name = 'T'",
  "UPDATE tokens SET count = 9",
])("DG-3 a store with a corrupt token opens repaired: %s", async (sql) => {
  await fill();
  change(sql);
  const storage = await open();
  expect(isValidContent(await checkOf(storage))).toBe(true);
  expect((await storage.findNodes({ label: "L", limit: 9 }, NO_POSITION)).items).toHaveLength(2);
  await storage.close();
});

test("DG-4 a store without checksums opens and passes the check", async () => {
  const entries = await fill();
  change(
    `UPDATE applied SET requests = substr(requests, 1, instr(requests, ',"=') - 1) || ']'`,
    `UPDATE meta SET value = substr(value, 1, instr(value, ',"sum"') - 1) || '}' WHERE key = 'state'`,
  );
  const storage = await open();
  await storage.applyBatch([
    entries.command([{ op: "patch_node", id: "a", properties: { v: 5 } }]),
  ]);
  expect(isValidContent(await checkOf(storage))).toBe(true);
  expect(await storage.changes(0 as never, 10)).toHaveLength(2);
  await storage.close();
});

test("DR-10 detects corruption soon after startup, and reports it until it is repaired", async () => {
  await fill();
  const wrong = `UPDATE nodes SET properties = '{"v":"gone"}' WHERE id = 'long'`;
  change(wrong, ...DROP_APPLIED_ROWS);
  const storage = await open();
  const time = new VirtualTime();
  const reported: (ContentCheck | undefined)[] = [];
  const lines: string[] = [];
  const logger = { log: (_: string, event: string) => void lines.push(event), child: () => logger };
  const scrubbing = new Scrubber({
    stateMachine: storage,
    clock: time,
    timers: time,
    logger,
    metrics: noMetrics,
    intervalMs: 900_000,
    onCorruption: (found) => void reported.push(found),
  });
  scrubbing.start();
  await time.advance(3_000);
  expect(scrubbing.corruption).toContain('node "long"');
  expect(lines).toEqual(["storage_damaged"]);
  change(`UPDATE nodes SET properties = '{"v":"${LONG}"}' WHERE id = 'long'`);
  await time.advance(10_000);
  expect(scrubbing.corruption).toBeUndefined();
  expect(lines).toEqual(["storage_damaged", "storage_sound"]);
  expect(reported.at(0)?.damaged).toEqual(["n:long"]);
  expect(reported.at(-1)).toBeUndefined();
  scrubbing.close();
  await storage.close();
});

test("a scrub is postponed when its snapshot lets the -wal file grow past the limit", async () => {
  const entries = await fill();
  const time = new VirtualTime();
  const storage = await openSqliteStorage({ path, threads: "single", timers: time, clock: time });
  const lines: string[] = [];
  const logger = { log: (_: string, event: string) => void lines.push(event), child: () => logger };
  const results: string[] = [];
  const counter = (): Counter => ({
    add: (by, labels) => void (by > 0 && results.push(`${labels?.result}`)),
  });
  const scrubbing = new Scrubber({
    stateMachine: storage,
    clock: time,
    timers: time,
    logger,
    metrics: { ...noMetrics, counter },
    intervalMs: 900_000,
    onCorruption: () => lines.push("damage"),
  });
  scrubbing.start();
  await time.advance(2_001);
  truncateSync(`${path}-wal`, 600 * 2 ** 20);
  await time.advance(10_000);
  expect([lines, results]).toEqual([["storage_check_postponed"], []]);
  // A file that is large but no longer grows does not prevent the next scrub.
  await time.advance(900_000);
  expect([lines, results]).toEqual([["storage_check_postponed"], ["sound"]]);
  scrubbing.close();

  for (const id of ["before the restart of the -wal file", "after it"]) {
    change("PRAGMA wal_checkpoint(PASSIVE)");
    await storage.applyBatch([entries.command([{ op: "put_node", id, labels: [] }])]);
    await time.advance(100);
  }
  expect(statSync(`${path}-wal`).size).toBe(256 * 2 ** 20);
  await storage.close();
});
