/** Runs the same seeded loads through the columnar and the general path, and compares them. */

import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { readStored } from "../../../../test/compat/formats/state-log.ts";
import { runsOf } from "../../../../test/support/lane-sampling.ts";
import { begin, untilBlocked } from "../../../../test/support/query-clients.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { NO_POSITION } from "../../../base/index.ts";
import { silentLogger } from "../../../runtime/index.ts";
import { type SeededRandom, seededRandom } from "../../../simulation/index.ts";
import { ColumnarBatch } from "../../../storage/graph/columnar-apply.ts";
import { openSqliteStorage } from "../../../storage/index.ts";
import { graphModel } from "../../../storage/sqlite/graph/graph-model.ts";
import { openWriter } from "../../../storage/sqlite/sqlite-writer.ts";
import { CreationColumns, EntityColumns } from "../../cypher/graph/creation-columns.ts";

const SEEDS = Array.from({ length: runsOf(8) }, (_, at) => Number(process.env.SIM_SEED ?? 1) + at);
const SCHEMA = [
  "CREATE CONSTRAINT a FOR (p:P) REQUIRE p.k IS UNIQUE",
  "CREATE CONSTRAINT b FOR (p:P) REQUIRE p.t IS NOT NULL",
  "CREATE CONSTRAINT c FOR (p:P) REQUIRE p.t IS :: STRING",
  "CREATE CONSTRAINT d FOR ()-[r:U]-() REQUIRE (r.k, r.t) IS RELATIONSHIP KEY",
  "CREATE INDEX e FOR (p:P) ON (p.v)",
  "CREATE INDEX f FOR ()-[r:R]-() ON (r.v)",
  "CREATE FULLTEXT INDEX g FOR (p:P) ON EACH [p.v]",
  "UNWIND range(0, 39) AS k CREATE (p:P {k: k, t: 't'})-[:U {k: k, t: 't'}]->(p)",
];
const VALUES = [
  ...[null, null, 0, -7, 0.5, 1e21, true, "", "word", '"\\\n\0', "é😀", [], [1, 2], ["a"]],
  ...[{ $float: 1 }, { $float: "NaN" }, { $float: "-0" }, { $int: "9007199254740993" }],
  ...[{ $date: "2020-01-02" }, { $duration: "P1D" }, { $bytes: "AAE=" }, { $point: [7203, 1, 2] }],
];
const ENDS = "MATCH (a:P {k: r.a}), (b:P {k: r.b})";
const NODES = "CREATE (:P {v: r.v, k: r.k, t: r.t, `$é`: r.w, `10`: rand()})";
const EDGES = `${ENDS} CREATE (a)-[:R {v: r.v, w: r.w}]->(b)`;
const KEYED_EDGES = `${ENDS} CREATE (a)<-[:U {k: r.k, t: r.t, v: r.v}]-(b)`;
const PATTERN = `${ENDS} CREATE (a)-[:$(r.name) {k: r.k, t: r.t}]->(n:Z:$(r.name):P {k: r.k, t: r.t}),
  (n)-[:R {v: r.v}]->() RETURN count(*), sum(b.k)`;
const LOADS = [NODES, EDGES, KEYED_EDGES, PATTERN];
const TABLES = Object.fromEntries(
  ["nodes", "edges", "tokens", "node_labels", "index_entries"].map((name) => [
    name,
    `SELECT * FROM ${name}`,
  ]),
);

const unwind = (clauses: string) => `UNWIND $rows AS r ${clauses}`;

function rowsOf(random: SeededRandom, count = random.between(280, 320)) {
  const first = 10_000 * random.between(1, 1e8);
  return Array.from({ length: count }, (_, at) => ({
    k: first + at,
    t: "t",
    a: random.below(41),
    b: random.below(40),
    name: random.pick(["R", "U", "Z", 'é"']),
    v: random.pick(VALUES),
    w: random.pick(VALUES),
  }));
}

async function contentOf(storage) {
  await storage.flush();
  const changes = await storage.changes(NO_POSITION, 1_000);
  return {
    digest: (await storage.digest()).shards,
    tables: readStored(storage.path, TABLES),
    changes: changes.map(({ index, effects }) => `${index} ${JSON.stringify(effects)}`),
  };
}

/** A summary comes with the last batch of rows. Elapsed time decides whether that is the first. */
async function locksAndSummaries(...spies) {
  const calls = spies
    .flatMap(({ mock }) =>
      mock.results.map(({ value }, at) => [mock.invocationCallOrder[at], value]),
    )
    .sort(([a], [b]) => a - b);
  return (await Promise.all(calls.map(([, answer]) => answer)))
    .flatMap(({ value }) => [value?.intent?.locks, (value?.first ?? value)?.summary])
    .filter(Boolean)
    .map((part) => JSON.stringify(part));
}

/** Returns all that the scenario's clients saw, the locks and counters of its statements, and the store. */
async function observe(seed: number, isColumnar: boolean, scenario) {
  const db = await openQueryFixture({ isColumnar, overrides: { random: seededRandom(seed) } });
  onTestFinished(() => db.close());
  const applied = vi.spyOn(db.storage, "applyBatch");
  for (const text of SCHEMA) await db.rows(text);
  const runs = vi.spyOn(db.host, "run");
  const fetches = vi.spyOn(db.host, "fetch");
  const spies = [
    vi.spyOn(EntityColumns.prototype, "add"),
    vi.spyOn(CreationColumns.prototype, "copyTo"),
    vi.spyOn(ColumnarBatch.prototype, "write"),
  ];
  const results = await scenario(db, seededRandom(seed));
  const statements = await locksAndSummaries(runs, fetches);
  const [appended, materialized, written] = spies.map(({ mock }) => mock.calls.length);
  const log = applied.mock.calls.flatMap(([entries]) => entries);
  vi.restoreAllMocks();
  const content = await contentOf(db.storage);
  return { results, statements, content, log, appended, materialized, written };
}

async function compare(seed: number, scenario) {
  const general = await observe(seed, false, scenario);
  const columnar = await observe(seed, true, scenario);
  expect(general).toMatchObject({ appended: 0, written: 0 });
  for (const part of ["results", "statements", "content"])
    expect(columnar[part]).toEqual(general[part]);
  return columnar;
}

async function inTransaction(db, texts: string[], parameters, options = {}) {
  const transaction = await begin(db, options);
  const results = [];
  for (const text of texts) results.push(await transaction.rows(text, parameters));
  await transaction.commit();
  return results;
}

const FORMS = [
  (db, text, rows) => db.rows(unwind(text), { rows }),
  (db, text, rows) => inTransaction(db, [unwind(text)], { rows }),
];

afterEach(() => vi.restoreAllMocks());

describe.each(SEEDS)("the columnar path equals the general one, seed %i", (seed) => {
  it("QU-38 with nulls and mixed types", async () => {
    const seen = await compare(seed, async (db, random) => {
      const results = [];
      for (const text of random.shuffle(LOADS))
        for (const run of FORMS) results.push(await run(db, text, rowsOf(random)));
      await inTransaction(db, [unwind(EDGES)], { rows: rowsOf(random) }, { serializable: true });
      return [results, await db.rows("CALL db.index.fulltext.queryNodes('g', 'word')")];
    });
    expect(seen).toMatchObject({ materialized: 0, written: 9 });
    expect(seen.appended).toBeGreaterThan(15 * 256);
  });

  it("QU-38 with constraint violations and invalid values", async () => {
    const seen = await compare(seed, async (db, random) => {
      const results = [];
      const attempt = async (run, text, flaw) => {
        const rows = rowsOf(random);
        Object.assign(rows[0], { a: 0, k: -1 });
        Object.assign(rows[random.between(1, rows.length - 1)], { a: 0 }, flaw);
        results.push(await run(db, text, rows).catch(({ code, message }) => `${code} ${message}`));
      };
      for (const run of FORMS) {
        for (const flaw of [{ k: -1 }, { k: { $float: 3 } }, { t: null }])
          for (const text of [NODES, KEYED_EDGES]) await attempt(run, text, flaw);
        for (const flaw of [{ t: 1 }, { v: { a: 1 } }, { name: "n".repeat(257) }])
          await attempt(run, PATTERN, flaw);
      }
      return results;
    });
    expect(seen.results).toEqual(Array(18).fill(expect.any(String)));
    expect(seen.appended).toBeGreaterThan(16 * 256);
  });

  it("QU-38 when the transaction has other statements, or a vector", async () => {
    const read = "MATCH (a:P)-->(n:Z)-[r:R]->() RETURN a.k, n, r";
    const seen = await compare(seed, async (db, random) => {
      const results = [];
      for (const texts of [
        [unwind(PATTERN), read, "MATCH (n:Z) WHERE n.k % 3 = 0 DETACH DELETE n"],
        [unwind(NODES), "CREATE (:P {k: $rows[5].k, t: 't'})"],
        ["MATCH (p:P {k: 1}) DETACH DELETE p", unwind(EDGES)],
        ["CREATE INDEX h FOR (p:P) ON (p.t)", unwind(NODES)],
        [unwind("CREATE ({v: [x IN range(1, 16) | x + 0.5]})")],
      ])
        results.push(await inTransaction(db, texts, { rows: rowsOf(random) }).catch(String));
      return results;
    });
    expect(seen.materialized).toBe(4);
  });

  it("QU-38 with a concurrent delete", async () => {
    const seen = await compare(seed, async (db, random) => {
      const remove = (k: number) => `MATCH (p:P {k: ${k}}) DETACH DELETE p`;
      const rowsAt = (a: number) => rowsOf(random, 400).with(7, { a, b: 39 });
      for (const [k, run] of FORMS.entries()) {
        const deleting = await begin(db);
        await deleting.rows(remove(k));
        const loading = run(db, EDGES, rowsAt(k));
        await untilBlocked(db, loading);
        await deleting.commit();
        await loading;
      }
      const loading = await begin(db);
      await loading.rows(unwind(EDGES), { rows: rowsAt(2) });
      const deleting = db.rows(remove(2));
      await untilBlocked(db, deleting);
      await loading.commit();
      await deleting;
      // A delete that takes no locks is noticed only by the writer.
      const overtaken = await begin(db);
      await overtaken.rows(unwind(EDGES), { rows: rowsAt(3) });
      const [[id]] = await db.rows("MATCH (p:P {k: 3}) RETURN elementId(p)");
      await db.write([{ op: "delete_node", id, detach: true }]);
      await overtaken.commit();
    });
    expect(seen).toMatchObject({ materialized: 0, written: 4 });
  });

  it("ST-84 after a crash or a full disk in the middle of a batch", async () => {
    const { log, content } = await compare(seed, (db, random) =>
      FORMS[0](db, PATTERN, rowsOf(random, 600)),
    );
    const root = mkdtempSync(join(tmpdir(), "columnar-"));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const random = seededRandom(seed);
    const pathOf = (name: string) => join(root, name, "graph.db");
    const open = (name: string, sizeBytesMax?: number) => {
      mkdirSync(join(root, name));
      const identity = { model: graphModel.name, rememberedRequestsMax: 200_000 };
      const writer = openWriter({
        model: graphModel,
        path: pathOf(name),
        identity,
        logger: silentLogger,
        sizeBytesMax,
      });
      for (const entry of log.slice(0, -1)) writer.applyBatch([entry]);
      return writer;
    };

    const running = open("running");
    const slices = running.applyIfShort(log.slice(-1));
    const crashAt = random.between(100, 900);
    while (running.rules.counts.edges < crashAt) expect(slices.next().done).toBe(false);
    cpSync(join(root, "running"), join(root, "crashed"), { recursive: true });
    await running.close({ discard: true });

    const full = open("full", 1024 * random.between(250, 450));
    const before = full.digest();
    expect(() => full.applyBatch(log.slice(-1))).toThrow(
      expect.objectContaining({ code: "STORAGE_FULL" }),
    );
    expect(full.digest()).toEqual(before);
    await full.close();

    for (const name of ["crashed", "full"]) {
      const storage = await openSqliteStorage({ path: pathOf(name), threads: "single" });
      onTestFinished(() => storage.close());
      expect(await storage.recomputeDigest()).toEqual(before);
      await storage.applyBatch(log.slice(-1));
      expect(await contentOf(storage)).toEqual(content);
    }
  });
});

it("QU-38 a statement that can read what it creates keeps its write set", async () => {
  const seen = await compare(1, async (db) => {
    const results = [];
    for (const clauses of [
      "CREATE (n {i: i}) RETURN sum(n.i)",
      "CREATE (n {i: i}), ({j: n.i})",
      "CREATE p = ({i: i}) RETURN p LIMIT 1",
      "CREATE (:A {n: COUNT { (:A) }})",
      "CREATE (a)-[:$('T' + COUNT { (a)--() } % 2)]->(a)",
      "CREATE (a)-[:D {n: apoc.cypher.runFirstColumnSingle('MATCH ()-[r:D]->() RETURN count(r)', {})}]->(a)",
      "CREATE (:B) WITH count(*) AS c RETURN COUNT { (:B) }",
      "WITH count(*) AS c CALL apoc.cypher.doIt('UNWIND range(1, 300) AS i CREATE (:C)', {}) YIELD value RETURN c",
    ])
      results.push(await db.rows(`MATCH (a:P {k: 1}) UNWIND range(1, 256) AS i ${clauses}`));
    return results;
  });
  expect(seen.appended).toBe(0);
});
