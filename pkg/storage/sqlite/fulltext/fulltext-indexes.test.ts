import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { FIELDS, TextGenerator } from "../../../../test/support/fulltext/generator.ts";
import { canonicalText, labelsText } from "../../canonical.ts";
import {
  ANALYZERS,
  type Analyzer,
  type PostingsSource,
  parseQuery,
  SearchSyntaxError,
  search,
  textsOf,
} from "../../fulltext/index.ts";
import { edgeRecord, indexRecord, nodeRecord } from "../../graph/records.ts";
import { definitionText } from "../../index/definitions.ts";
import type { SchemaDefinition } from "../../index/schema-definition.ts";
import { checkRecords, noFindings } from "../../integrity/check-records.ts";
import { type Connection, openConnection } from "../connection.ts";
import { graphModel } from "../graph/graph-model.ts";
import { SqliteStore } from "../graph/sqlite-store.ts";
import { repairIndexes } from "../integrity/self-repair.ts";
import { SqliteContent } from "../integrity/sqlite-content.ts";
import { prepareSchema } from "../schema.ts";
import { FulltextReader } from "./fulltext-reader.ts";

const ENGLISH = ANALYZERS.get("english") as Analyzer;
const HOST = { grow: () => {}, shrink: () => {}, checkCancelled: () => {} };
const EMPTY: PostingsSource = {
  statistics: () => ({ documents: 0, length: 0 }),
  lengths: () => [],
  postings: () => [],
  terms: () => [],
  documents: () => [],
  unindexed: () => [],
};

const INDEXES = (["nodes", "edges"] as const).map((name) => {
  const definition: SchemaDefinition = {
    name,
    type: "index",
    label: "A",
    otherLabels: ["B"],
    properties: FIELDS,
    indexType: "fulltext",
    indexConfig: { "fulltext.analyzer": "english" },
    ...(name === "edges" && { entity: "relationship" }),
  };
  return indexRecord({ label: "A", property: definitionText(definition), version: 1 });
});

let folder: string;
let connection: Connection;
let store: SqliteStore;
let generator: TextGenerator;

const open = () => new SqliteStore(connection, { step: 7, batch: 40 });

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "fulltext-"));
  connection = openConnection(join(folder, "graph.db"), "write");
  const identity = { model: "graph", clusterId: undefined, rememberedRequestsMax: 10 };
  prepareSchema(connection, identity, graphModel);
  store = open();
  generator = new TextGenerator(3);
  commit(() => store.changeNode("end", undefined, nodeRecord("end", "[]", "{}", 1)));
});

afterEach(() => {
  connection.close();
  rmSync(folder, { recursive: true });
});

function commit(body: () => void): void {
  connection.transaction(() => {
    body();
    store.flush();
  })();
}

function write(): void {
  const id = `e${generator.below(80)}`;
  const properties = canonicalText({
    ...generator.document(),
    ...(generator.below(9) === 0 && { title: 1 }),
  });
  const isDeleted = generator.below(6) === 0;
  if (generator.below(2) === 0) {
    const labels = labelsText(generator.pick([[], ["A"], ["B"], ["A", "B"], ["C"]]));
    const before = store.node(id);
    const text = generator.below(3) === 0 ? (before?.properties ?? properties) : properties;
    const after = isDeleted ? undefined : nodeRecord(id, labels, text, 1);
    if (before !== after) store.changeNode(id, before, after);
    return;
  }
  const edge = {
    id,
    from: "end",
    to: "end",
    type: generator.pick(["A", "B", "C"]),
    properties,
    version: 1,
  };
  const [before, after] = [store.edge(id), isDeleted ? undefined : edgeRecord(edge)];
  if (before !== after) store.changeEdge(id, before, after);
}

/** Leaves a gap in the keys, so that a term's postings span several tokens. */
function skipKeys(): void {
  for (const table of ["nodes", "edges"])
    connection.exec(`INSERT OR REPLACE INTO meta
      SELECT 'last_key_${table}', coalesce(max(key), 0) + 100000 FROM ${table}`);
  store.reload();
}

function build(): void {
  commit(() => {
    for (let count = 0; count < 200; count += 1) write();
    for (const index of INDEXES) store.changeIndex(undefined, index, true);
    while (store.entries.isPending) store.entries.step();
  });
}

/** The covered entities, read without the index. */
function documents(name: "nodes" | "edges") {
  const names = name === "nodes" ? "labels" : "type";
  const sql = `SELECT key, properties FROM ${name} WHERE ${names} GLOB '*[AB]*'`;
  return (connection.prepare(sql).raw().all() as [number, string][]).map(([key, text]) => {
    const texts = FIELDS.map((field) => textsOf(JSON.parse(text)[field]));
    return { key, texts };
  });
}

function expectSameHits(queries: number): void {
  for (const name of ["nodes", "edges"] as const) {
    const source = new FulltextReader(connection).open(name)?.postings;
    if (source === undefined) continue;
    const all = documents(name);
    for (const text of ["*:*", ...Array.from({ length: queries }, () => generator.query())]) {
      const hits = (from: PostingsSource, written: typeof all) => {
        const query = parseQuery(text, FIELDS, ENGLISH);
        const target = { source: from, fieldCount: FIELDS.length, analyzer: ENGLISH, written };
        return query && [...search(query, target, HOST)].filter((hit) => hit !== null);
      };
      try {
        expect(hits(source, []), text).toEqual(hits(EMPTY, all));
      } catch (error) {
        if (!(error instanceof SearchSyntaxError)) throw error;
      }
    }
  }
}

async function corruptEntries(): Promise<number> {
  const found = noFindings();
  await checkRecords(new SqliteContent(connection), found, async () => {});
  expect(found).toMatchObject({ damagedCount: 0, other: [] });
  return found.lookUps;
}

it("FT-2 under random writes, rollbacks and restarts, a search equals a scan at every stage of a backfill", async () => {
  commit(() => Array.from({ length: 200 }, write));
  const stages = new Set<boolean>();
  for (let round = 0; round < 60; round += 1) {
    if (round % 10 === 5) skipKeys();
    connection.exec("BEGIN");
    for (const index of INDEXES) {
      const known = store.index(index.label, index.property);
      if (known === undefined) store.changeIndex(undefined, index, true);
      else if (generator.below(25) === 0) store.changeIndex(known, undefined, true);
    }
    for (let count = generator.below(30); count > 0; count -= 1)
      if (generator.below(6) === 0 && store.entries.isPending) store.entries.step();
      else write();
    const fails = generator.below(5) === 0;
    if (!fails || generator.below(2) === 0) store.flush();
    connection.exec(fails ? "ROLLBACK" : "COMMIT");
    if (generator.below(10) === 0) store = open();
    else if (fails) store.reload();
    stages.add(store.entries.isPending);
    expectSameHits(4);
    expect(await corruptEntries()).toBe(0);
  }
  expect(stages.size).toBe(2);
});

it("FT-3 has tables and metadata only while the index exists", () => {
  const layout = () => [
    connection.prepare("SELECT name, sql FROM sqlite_schema ORDER BY name").all(),
    connection.prepare("SELECT key FROM meta WHERE key GLOB 'fulltext*'").all(),
  ];
  const before = layout();
  build();
  expect(layout()).not.toEqual(before);
  commit(() => {
    for (const index of INDEXES) store.changeIndex(index, undefined, true);
  });
  expect(layout()).toEqual(before);
});

it("reads a term whose postings fill several pages", async () => {
  const properties = canonicalText({ body: `${"red pie ".repeat(20_000)}plum` });
  build();
  for (const id of ["x", "y", "z"]) {
    skipKeys();
    commit(() => {
      for (const copy of [id, id + id])
        store.changeNode(copy, undefined, nodeRecord(copy, '["A"]', properties, 1));
    });
  }
  expectSameHits(15);
  expect(await corruptEntries()).toBe(0);
});

const FIRST_ROW = "(SELECT min(row) FROM fulltext_1_fields WHERE length > 0)";

it.each([
  ["missing postings", `DELETE FROM fulltext_1_postings WHERE rowid = ${FIRST_ROW}`],
  ["extra postings", "INSERT INTO fulltext_1_postings (rowid, text) VALUES (7, '0_apple!10')"],
  ["a missing field", `DELETE FROM fulltext_1_fields WHERE row = ${FIRST_ROW}`],
  ["an extra field", "INSERT INTO fulltext_1_fields VALUES (7, 0, 0, 0)"],
  ["a wrong length", `UPDATE fulltext_1_fields SET length = length + 1 WHERE row = ${FIRST_ROW}`],
  ["stale text", `UPDATE fulltext_1_fields SET text_checksum = 1 WHERE row = ${FIRST_ROW}`],
  ["corrupt statistics", "UPDATE meta SET value = value || ' ' WHERE key = 'fulltext_1'"],
  [
    "a corrupt page",
    "UPDATE fulltext_1_postings_data SET block = zeroblob(length(block)) WHERE id > 10",
  ],
])("FT-4 a check finds %s, and self-repair rebuilds the index", async (_, corruption) => {
  build();
  connection.unsafeMode(true).exec(corruption).unsafeMode(false);
  expect(await corruptEntries()).toBeGreaterThan(0);
  expect(repairIndexes(connection)).not.toEqual([]);
  store.reload();
  expect(await corruptEntries()).toBe(0);
  expectSameHits(3);
  commit(() => {
    while (store.entries.isPending) store.entries.step();
  });
  expect(await corruptEntries()).toBe(0);
  expectSameHits(3);
});
