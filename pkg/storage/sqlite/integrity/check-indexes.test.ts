import {
  copyFileSync,
  createReadStream,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import { seededRandom } from "../../../../test/support/index.ts";
import { isValidContent } from "../../../replication/ports/index.ts";
import { LEVEL_NEWEST, type Operation, openSqliteStorage } from "../../index.ts";
import { type Connection, openConnection } from "../connection.ts";
import { graphModel } from "../graph/graph-model.ts";
import { checkStore } from "./check-store.ts";

const folder = mkdtempSync(join(tmpdir(), "check-indexes-"));
const intact = join(folder, "intact.db");
const changed = join(folder, "changed.db");
const open = (path: string) => openSqliteStorage({ path, threads: "single" });

beforeAll(async () => {
  const storage = await open(intact);
  const log = new Entries();
  const graph = [1, -0.5, "é😀", true, [1, 2], "x".repeat(300)].flatMap((v, at): Operation[] => [
    { op: "put_node", id: `ñ${at}`, labels: ["L", `M${at % 2}`], properties: { v } },
    { op: "put_edge", id: `e${at}`, from: `ñ${at}`, to: `ñ${at >> 1}`, type: "T" },
  ]);
  const index = { op: "create_index", label: "L", property: "v" } as const;
  await storage.applyBatch([log.level(LEVEL_NEWEST), log.command([index]), log.command(graph)]);
  await storage.close();
});
afterAll(() => rmSync(folder, { recursive: true }));

async function withFile<T>(path: string, use: (file: Connection) => T): Promise<T> {
  const file = openConnection(path, "write");
  try {
    return await use(file);
  } finally {
    file.close();
  }
}

const passes = async (file: Connection, by: "lookup" | "checksum") =>
  isValidContent(await checkStore(file, graphModel, async () => {}, by));

test("DG-2 the indexes of a valid store have the checksums of its records", async () => {
  expect(await withFile(intact, (file) => passes(file, "checksum"))).toBe(true);
});

test.each([
  "sqlite_autoindex_nodes_1",
  "sqlite_autoindex_edges_1",
  "node_labels",
  "node_labels_by_id",
  "index_entries",
  "edges_out",
  "edges_in",
])("ST-16 checksums find the flipped bits in %s that lookups find", async (name) => {
  const page = "SELECT pgoffset, pgsize FROM dbstat WHERE name = ?";
  const [start, size] = await withFile(
    intact,
    (file) => file.prepare(page).raw().get(name) as [number, number],
  );
  const random = seededRandom(name);
  let found = 0;
  for (let flip = 0; flip < 16; flip += 1) {
    const bytes = readFileSync(intact);
    // Entries fill a page from its end.
    bytes[start + size - 1 - flip]! ^= 1 << random.below(8);
    writeFileSync(changed, bytes);
    await withFile(changed, async (file) => {
      if (await passes(file, "lookup")) return;
      found += 1;
      if (await passes(file, "checksum"))
        expect(file.pragma("quick_check(1)", { simple: true }), `byte ${flip}`).not.toBe("ok");
    });
  }
  expect(found).toBeGreaterThan(0);
});

test.each([
  "UPDATE edges SET source = target",
  "UPDATE edges SET link = link + 1",
  "UPDATE node_labels SET node_id = 'b' WHERE node = 1",
  "UPDATE index_entries SET key = 7 - key",
])("VF-15 neither a sender nor a receiver accepts a snapshot after %s", async (sql) => {
  copyFileSync(intact, changed);
  await withFile(changed, (file) => file.exec(sql));
  const receiver = await open(join(folder, "receiver.db"));
  onTestFinished(() => receiver.close());
  await expect(receiver.restore(createReadStream(changed))).rejects.toMatchObject({
    code: "SNAPSHOT_INVALID",
  });
  const sender = await open(changed);
  onTestFinished(() => sender.close());
  await expect(sender.snapshot()).rejects.toMatchObject({ code: "STORAGE_DAMAGED" });
});
