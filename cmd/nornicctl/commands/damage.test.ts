import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openSqliteStorage } from "../../../pkg/storage/index.ts";
import { openConnection } from "../../../pkg/storage/sqlite/connection.ts";
import { Entries } from "../../../test/contract/entries.ts";
import { run } from "../../../test/support/nornicctl.ts";

/** The name of a WAL segment that starts at index 1. */
const FIRST_SEGMENT = `${"1".padStart(10, "0")}-${"1".padStart(20, "0")}.log`;

let dataDir: string;
let path: string;
beforeEach(async () => {
  dataDir = mkdtempSync(join(tmpdir(), "damage-verbs-"));
  path = join(dataDir, "graph.db");
  const storage = await openSqliteStorage({ path, threads: "single", clusterId: "nornicdb" });
  await storage.applyBatch([
    new Entries().command([
      { op: "put_node", id: "a", labels: ["L"] },
      { op: "put_node", id: "b", properties: { v: "right" } },
      { op: "put_edge", id: "ab", from: "a", to: "b", type: "T" },
    ]),
  ]);
  await storage.close();
});
afterEach(() => rmSync(dataDir, { recursive: true }));

function change(...statements: readonly string[]): void {
  const file = openConnection(path, "write");
  for (const sql of statements) file.exec(sql);
  file.close();
}

const damage = async (...args: readonly string[]) => {
  const { exit, out } = await run(["damage", ...args, "--data-dir", dataDir, "--json"]);
  return { exit, ...JSON.parse(out) };
};

test("lists corrupt records and repairs the recoverable ones", async () => {
  expect(await damage("list")).toMatchObject({ exit: 0, sound: true, things: 3 });
  change(`UPDATE nodes SET properties = '{"v":"wrong"}' WHERE id = 'b'`);
  expect(await damage("list")).toMatchObject({ exit: 2, damaged: ['node "b"'] });
  expect(await damage("repair")).toMatchObject({ exit: 0, sound: true, lost: [] });
  expect(await damage("list")).toMatchObject({ exit: 0, sound: true });
});

test("drops unrecoverable records and their edges only with --accept-loss", async () => {
  change(`UPDATE nodes SET properties = '{"v":"wrong"}' WHERE id = 'b'`, "DELETE FROM applied");
  expect(await damage("repair")).toMatchObject({ exit: 2, damaged: ['node "b"'], lost: [] });
  const { exit, sound, lost, things } = await damage("repair", "--accept-loss");
  expect({ exit, sound, things }).toEqual({ exit: 0, sound: true, things: 1 });
  const remembered = "the idempotency cache and the change history";
  expect([...lost].sort()).toEqual(['edge "ab"', 'node "b"', remembered]);
});

test("moves the store aside for a rebuild if the log is complete", async () => {
  const log = join(dataDir, "replication", "wal");
  mkdirSync(log, { recursive: true });
  writeFileSync(join(log, FIRST_SEGMENT), "");
  writeFileSync(path, "no database at all, but long enough to be looked at ".repeat(100));
  expect(await damage("list")).toMatchObject({ exit: 2, sound: false });
  expect(await damage("repair")).toMatchObject({ exit: 0, from_log: true });
  expect(existsSync(path)).toBe(false);
});
