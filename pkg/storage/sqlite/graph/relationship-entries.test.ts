import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import { edgeRecord, indexRecord, nodeRecord } from "../../graph/records.ts";
import { definitionText } from "../../index/definitions.ts";
import { checkRecords, noFindings } from "../../integrity/check-records.ts";
import { sortKey } from "../../values/index.ts";
import { type Connection, openConnection } from "../connection.ts";
import { SqliteContent } from "../integrity/sqlite-content.ts";
import { prepareSchema } from "../schema.ts";
import { graphModel } from "./graph-model.ts";
import { SqliteSource } from "./sqlite-source.ts";
import { SqliteStore } from "./sqlite-store.ts";

const DEFINITION = {
  name: "i",
  type: "index",
  entity: "relationship",
  label: "T",
  properties: ["p"],
} as const;
const INDEX = indexRecord({ label: "T", property: definitionText(DEFINITION), version: 1 });
const NODE = nodeRecord("e0", '["T"]', '{"p":1}', 1);

let folder: string;
let connection: Connection;
let store: SqliteStore;
const open = (): SqliteStore => new SqliteStore(connection, { step: 7, batch: 40 });

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "relationship-entries-"));
  connection = openConnection(join(folder, "graph.db"), "write");
  prepareSchema(
    connection,
    { model: "graph", clusterId: undefined, rememberedRequestsMax: 10 },
    graphModel,
  );
  store = open();
  store.changeNode(NODE.id, undefined, NODE);
});
afterEach(() => {
  connection.close();
  rmSync(folder, { recursive: true });
});

const edge = (id: string, type: string, p: number) =>
  edgeRecord({ id, from: NODE.id, to: NODE.id, type, properties: `{"p":${p}}`, version: 1 });

function sortedEntries(sign: string): unknown[] {
  const sql = `SELECT node_id, key, value_key FROM index_entries WHERE index_id ${sign} 0 ORDER BY 1`;
  return connection.prepare(sql).raw().all();
}

test("ST-72 a backfill of relationships under writes, failures and restarts misses no entry", () => {
  const random = seededRandom(Number(process.env.SIM_SEED ?? 5));
  const values = new Map<string, number>();
  const write = (pending: Map<string, number | undefined>): void => {
    const [id, type, p] = [`e${random.below(300)}`, random.pick(["T", "T", "U"]), random.below(9)];
    const [before, after] = [store.edge(id), random.chance(1, 6) ? undefined : edge(id, type, p)];
    if (before !== after) store.changeEdge(id, before, after);
    pending.set(id, after?.type === "T" ? p : undefined);
  };
  const transaction = (steps: number, writes: number, fails: boolean): void => {
    const pending = new Map<string, number | undefined>();
    connection.exec("BEGIN");
    for (let step = 0; step < steps; step += 1) store.entries.step();
    for (let count = 0; count < writes; count += 1) write(pending);
    if (!fails) store.flush();
    connection.exec(fails ? "ROLLBACK" : "COMMIT");
    if (random.chance(1, 20)) store = open();
    else if (fails) store.reload();
    for (const [id, p] of fails ? [] : pending) {
      if (p === undefined) values.delete(id);
      else values.set(id, p);
    }
  };
  transaction(0, 500, false);
  for (let round = 0; round < 4; round += 1) {
    store.changeIndex(round === 0 ? undefined : INDEX, undefined, true);
    store.changeIndex(undefined, INDEX, true);
    store.flush();
    expect(new SqliteSource(connection).filling()).toEqual([{ name: "i", label: "T", percent: 0 }]);
    while (store.entries.isPending)
      transaction(random.below(9), random.below(5), random.chance(1, 8));
    const keyOf = connection.prepare("SELECT key FROM edges WHERE id = ?").pluck();
    const expected = (toKey: (p: number) => unknown): unknown[] =>
      [...values.keys()].sort().map((id) => [id, keyOf.get(id), toKey(values.get(id) as number)]);
    expect(sortedEntries(">")).toEqual(expected(String));
    expect(sortedEntries("<")).toEqual(expected(sortKey));
  }
}, 60_000);

test.each(["value_key = '3'", "key = 1"])(
  "the integrity check finds an entry with %s, and a rebuild corrects it",
  async (fault) => {
    const faults = async (): Promise<number> => {
      const found = noFindings();
      await checkRecords(new SqliteContent(connection), found, async () => {});
      return found.lookUps;
    };
    store.changeIndex(undefined, INDEX, true);
    store.changeEdge("other", undefined, edge("other", "U", 2));
    store.changeEdge("e0", undefined, edge("e0", "T", 2));
    store.flush();
    expect(await faults()).toBe(0);
    connection.exec(`UPDATE index_entries SET ${fault} WHERE index_id > 0`);
    expect(await faults()).toBeGreaterThan(0);
    store.entries.rebuild();
    expect(await faults()).toBe(0);
  },
);
