import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import { seededRandom, VirtualTime } from "../../../../test/support/index.ts";
import type { Entry } from "../../../replication/ports/index.ts";
import { canonicalText, labelsText } from "../../canonical.ts";
import { indexRecord, nodeRecord } from "../../graph/records.ts";
import { definitionText } from "../../index/definitions.ts";
import { createMemoryStorage, type Operation, openSqliteStorage } from "../../index.ts";
import { checkRecords, noFindings } from "../../integrity/check-records.ts";
import { type Connection, openConnection } from "../connection.ts";
import { SqliteContent } from "../integrity/sqlite-content.ts";
import { prepareSchema } from "../schema.ts";
import { graphModel } from "./graph-model.ts";
import { SqliteSource } from "./sqlite-source.ts";
import { SqliteStore } from "./sqlite-store.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "index-entries-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

function fromSeed(seed: number): (bound: number) => number {
  const random = seededRandom(Number(process.env.SIM_SEED ?? seed));
  return (bound) => random.below(bound);
}

const INDEX = indexRecord({ label: "L", property: "p", version: 1 });
const NAMED = indexRecord({
  label: "L",
  property: definitionText({ name: "both", type: "index", label: "L", properties: ["p", "q"] }),
  version: 1,
});
const entriesOf = (connection: Connection) =>
  connection.prepare("SELECT * FROM index_entries").raw().all();

test("ST-72 a backfill under random writes, failures and restarts equals a synchronous build", async () => {
  const below = fromSeed(11);
  const connection = openConnection(join(folder, "graph.db"), "write");
  prepareSchema(
    connection,
    { model: "graph", clusterId: undefined, rememberedRequestsMax: 10 },
    graphModel,
  );
  const open = () => new SqliteStore(connection, { step: 7, batch: 40 });
  let store = open();
  const write = () => {
    const id = `n${below(400)}`;
    const before = store.node(id);
    const labels = labelsText(below(4) === 0 ? [] : ["L"]);
    const properties = canonicalText({ p: below(9), ...(below(2) === 0 ? { q: "é" } : {}) });
    const after = below(6) === 0 ? undefined : nodeRecord(id, labels, properties, 1);
    if (before !== after) store.changeNode(id, before, after);
  };
  const inTransaction = (body: () => void) => {
    connection.exec("BEGIN");
    body();
    const fails = below(5) === 0;
    if (!fails) store.flush();
    connection.exec(fails ? "ROLLBACK" : "COMMIT");
    if (below(20) === 0) store = open();
    else if (fails) store.reload();
  };
  for (let i = 0; i < 600; i += 1) write();
  store.flush();
  for (let round = 0; round < 8; round += 1) {
    const indexes = [INDEX, NAMED].map(({ label, property }) => store.index(label, property));
    inTransaction(() => {
      for (const [at, known] of indexes.entries()) {
        if (known !== undefined) store.changeIndex(known, undefined, true);
        else store.changeIndex(undefined, [INDEX, NAMED][at], true);
      }
      if (below(3) > 0) store.entries.addOrderedSets();
    });
    while (store.entries.isPending) {
      inTransaction(() => {
        for (let steps = below(9); steps > 0; steps -= 1) store.entries.step();
        for (let writes = below(5); writes > 0; writes -= 1) write();
      });
      if (below(10) > 0) continue;
      const found = noFindings();
      await checkRecords(new SqliteContent(connection), found, async () => {});
      expect(found).toMatchObject({ lookUps: 0, damagedCount: 0, other: [] });
    }
    expect(new SqliteSource(connection).filling()).toEqual([]);
    const gradual = entriesOf(connection);
    store.entries.rebuild();
    expect(gradual).toEqual(entriesOf(connection));
  }
  connection.close();
});

test("ST-73 constraint commands give the same result at any backfill progress", async () => {
  const below = fromSeed(23);
  const time = new VirtualTime();
  const path = join(folder, "graph.db");
  const sqlite = await openSqliteStorage({ path, threads: "single", timers: time });
  const memory = createMemoryStorage();
  const log = new Entries();
  const apply = async (...entries: readonly Entry[]) => {
    const results = await sqlite.applyBatch(entries);
    expect(results).toEqual(await memory.applyBatch(entries));
    expect(await sqlite.digest()).toEqual(memory.digest());
    return results.at(-1)?.ok;
  };
  const node = (at: number, p: number): Operation => ({
    op: "put_node",
    id: `n${at}`,
    labels: ["L"],
    properties: p < 0 ? {} : { p },
  });
  await apply(log.level(2), log.command(Array.from({ length: 1_500 }, (_, at) => node(at, at))));
  const schema = { label: "L", properties: ["p"] };
  const ends: unknown[] = [];
  for (let round = 0; round < 12; round += 1) {
    await apply(log.command([{ op: "create_schema", name: "i", type: "index", ...schema }]));
    for (let writes = below(4); writes > 0; writes -= 1) {
      const at = below(1_500);
      await apply(log.command([node(at, [at, at, at, 7, -1][below(5)] as number)]));
      for (let steps = below(9); steps > 0; steps -= 1) time.step();
    }
    const type = (["unique", "exists", "key"] as const)[below(3)] as "unique";
    const take = [
      { op: "drop_schema", name: "i" },
      { op: "create_schema", name: "c", type, ...schema },
    ] as const;
    const isMade = await apply(log.command(take));
    ends.push(isMade);
    await apply(log.command([{ op: "drop_schema", name: isMade ? "c" : "i" }]));
    if (!isMade) await apply(log.command(Array.from({ length: 1_500 }, (_, at) => node(at, at))));
  }
  expect(new Set(ends)).toEqual(new Set([true, false]));
  await sqlite.close();
});
