import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterAll, expect, it } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { isValidContent } from "../../../pkg/replication/ports/index.ts";
import { openSqliteStorage } from "../../../pkg/storage/index.ts";
import { readStore } from "../../../pkg/storage/sqlite/connection.ts";
import { Entries } from "../../contract/entries.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { storeFormat, storeRows } from "../../support/store-rows.ts";

const FIXTURE = path.join(ROOT, "test/compat/released/formats/layout-2.db.gz");

const folder = mkdtempSync(path.join(tmpdir(), "store-layout-"));
afterAll(() => rmSync(folder, { recursive: true }));

async function writeStore(file: string): Promise<void> {
  const storage = await openSqliteStorage({ path: file, threads: "single" });
  const doubles = Array.from({ length: 20 }, (_, at) => 1 / (at + 3.5));
  const properties = { n: 1, doubles, singles: doubles.map(Math.fround) };
  const log = new Entries();
  await storage.applyBatch([
    log.level(2),
    log.command([{ op: "create_index", label: "L", property: "n" }]),
    log.command([
      { op: "put_node", id: "a", labels: ["L", "M"], properties },
      { op: "put_node", id: "b", labels: ["L"], properties: { text: "long ".repeat(40_000) } },
      { op: "put_node", id: "gone", labels: ["Unused"] },
      { op: "put_edge", id: "e", from: "a", to: "b", type: "T", properties },
    ]),
    log.command([{ op: "delete_node", id: "gone" }]),
  ]);
  await storage.close();
}

async function contentOf(file: string): Promise<unknown> {
  const schema = readStore(file, (connection) =>
    connection.prepare("SELECT name, sql FROM sqlite_schema ORDER BY name").all(),
  );
  const storage = await openSqliteStorage({ path: file, threads: "single" });
  try {
    const found = await storage.content?.check?.();
    expect(found && isValidContent(found)).toBe(true);
    return {
      schema,
      digest: await storage.digest(),
      nodes: await storage.findNodes({ label: "L", limit: 9 }, NO_POSITION),
      edges: await storage.findEdges({ nodeId: "b", direction: "in", limit: 9 }, NO_POSITION),
      changes: await storage.changes(0 as never, 9),
    };
  } finally {
    await storage.close();
  }
}

it("a stored file of layout 2 has the tables and the content of a new one", async () => {
  const [fresh, stored] = [path.join(folder, "fresh.db"), path.join(folder, "stored.db")];
  await writeStore(fresh);
  if (process.env.UPDATE === "1" && !existsSync(FIXTURE))
    writeFileSync(FIXTURE, gzipSync(readFileSync(fresh)));
  writeFileSync(stored, gunzipSync(readFileSync(FIXTURE)));
  expect(storeFormat(stored)).toBe(202);
  const { nodes, edges, applied } = storeRows(stored);
  for (const rows of [nodes, edges, applied]) expect(rows?.flat().some(Buffer.isBuffer)).toBe(true);
  expect(await contentOf(stored)).toEqual(await contentOf(fresh));
});
