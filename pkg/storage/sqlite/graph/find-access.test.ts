import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import { seededRandom } from "../../../../test/support/index.ts";
import type { JsonValue } from "../../../base/index.ts";
import {
  createMemoryStorage,
  LEVEL_NEWEST,
  type NodeQuery,
  type Operation,
  openSqliteStorage,
} from "../../index.ts";
import { openConnection } from "../connection.ts";
import { SqliteReader } from "./sqlite-reader.ts";

const LONG = "x".repeat(200);
const VALUES: readonly JsonValue[] = [
  ...[-1, 0, 1, 1.5, 10, { $float: 1 }, { $int: "9007199254740993" }, true, [1]],
  ...["", "1", "10", "a", "ab", "2026-01-01", `${LONG}a`, `${LONG}b`],
  ...[{ $date: "2025-12-31" }, { $date: "2026-01-02" }],
];

it("ST-12 findNodes uses named, composite and unique indexes, and gives the pages of a store without any", async () => {
  const folder = mkdtempSync(join(tmpdir(), "find-"));
  const indexed = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  const plain = createMemoryStorage();
  const random = seededRandom("find");
  const nodes = Array.from({ length: 150 }, (_, at): Operation => {
    const properties = {
      u: at,
      ...Object.fromEntries(
        ["a", "b", "c"].flatMap((name) =>
          random.chance(1, 8) ? [] : [[name, random.pick(VALUES)]],
        ),
      ),
    };
    return {
      op: "put_node",
      id: `n${random.below(1e6)}`,
      labels: [random.pick(["P", "P", "Q"])],
      properties,
    };
  });
  const schema: Operation[] = [
    { op: "create_schema", name: "a", type: "index", label: "P", properties: ["a"] },
    { op: "create_schema", name: "bc", type: "index", label: "P", properties: ["b", "c"] },
    { op: "create_schema", name: "u", type: "unique", label: "P", properties: ["u"] },
  ];
  for (const [storage, first] of [
    [indexed, schema],
    [plain, [{ op: "note", text: "" }]],
  ] as const) {
    const log = new Entries();
    await storage.applyBatch([log.level(LEVEL_NEWEST), log.command(first), log.command(nodes)]);
  }
  const at = await indexed.committed(await indexed.getWALPosition());
  const connection = openConnection(indexed.path, "read");
  onTestFinished(async () => {
    connection.close();
    await indexed.close();
    rmSync(folder, { recursive: true });
  });
  const reader = new SqliteReader(connection, 1);
  for (const property of ["a", "b", "u"]) {
    expect(reader.isScan({ label: "P", limit: 5, where: [{ property, value: 1 }] })).toBe(false);
    expect(reader.isScan({ label: "P", limit: 5, ranges: [{ property, gt: 1 }] })).toBe(false);
  }
  expect(reader.isScan({ label: "P", limit: 5, ranges: [{ property: "c", gt: 1 }] })).toBe(true);
  for (let round = 0; round < 600; round += 1) {
    const property = random.pick(["a", "b", "u"]);
    const bounds = ["gt", "gte", "lt", "lte"].flatMap((name) =>
      random.chance(1, 3) ? [[name, random.pick(VALUES)]] : [],
    );
    const filter = random.chance(1, 3)
      ? { where: [{ property, value: random.pick(VALUES), or: random.pick(VALUES) }] }
      : { ranges: [{ property, isUntyped: random.chance(1, 2), ...Object.fromEntries(bounds) }] };
    let query = { label: "P", limit: 20, count: random.chance(1, 4), ...filter } as NodeQuery;
    do {
      const page = await plain.findNodes(query, at);
      expect(await indexed.findNodes(query, at), JSON.stringify(query)).toEqual(page);
      query = { ...query, cursor: page.cursor };
    } while (query.cursor !== undefined);
  }
});
