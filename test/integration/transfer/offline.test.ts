/** `import --data-dir`. The oracle is the online import of the same files. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import type { Graph } from "../../../pkg/api/index.ts";
import { openGraph } from "../../harness/library.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { TransferNode } from "../../harness/transfer.ts";
import { until } from "../../harness/until.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

const node = new TransferNode();
let directories = 0;
const newDirectory = () => node.file(`data-${directories++}`);
const offline = (dataDir: string, args: readonly string[], input?: string) =>
  run(["import", "--data-dir", dataDir, ...args], {}, input);
const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));
const jsonl = (lines: readonly object[]): string =>
  [{ type: "header", format: "nornic", version: 1 }, ...lines, { type: "end" }]
    .map((line) => JSON.stringify(line))
    .join("\n");

const VALUES = [
  ...[0, -7, 1.5, 1e300, 2 ** 60, true, null, "", "é😀", "a\0b", "\ud800", [1, "a"]],
  ...[{ $float: "1" }, { $int: "9007199254740993" }, { $date: "2026-01-31" }, { b: 1, a: [] }],
];
const SCHEMA = [
  { name: "unique", type: "unique", label: "A", properties: ["n"] },
  { name: "exists", type: "exists", label: "B", properties: ["v"] },
  { name: "typed", type: "property_type", label: "C", properties: ["v"], propertyType: "STRING" },
  { name: "key", type: "key", entity: "relationship", label: "S", properties: ["n", "v"] },
  { name: "range", type: "index", label: "B", properties: ["n"] },
  { name: "range", type: "index", label: "B", properties: ["same name"] },
  { name: "malformed", type: "index", label: "B" },
  { name: "escaped", type: "index", label: "A", properties: ["$d"] },
  { name: "edges", type: "index", entity: "relationship", label: "R", properties: ["n"] },
];
const SEARCH_INDEXES = [
  "CREATE FULLTEXT INDEX words FOR (n:A) ON EACH [n.text]",
  "CREATE FULLTEXT INDEX edgeWords FOR ()-[r:R]-() ON EACH [r.text]",
  "CREATE VECTOR INDEX near FOR (n:A) ON n.vector",
  "CREATE LOOKUP INDEX labels FOR (n) ON EACH labels(n)",
];
const QUERIES = [
  "MATCH (n:A) WHERE n.n = 7 RETURN elementId(n) AS id ORDER BY id",
  "MATCH (n:B) WHERE n.n > 20 RETURN elementId(n) AS id ORDER BY id",
  "MATCH ()-[r:R]->() WHERE r.n < 9 RETURN elementId(r) AS id ORDER BY id",
  "MATCH (n:A) RETURN elementId(n) AS id, COUNT { (n)-[:R]->() }, COUNT { (n)<--() } ORDER BY id",
  "MATCH (n:B) RETURN count(n)",
  "MATCH ()-[r:R]->() RETURN count(r)",
];

/** Each input has duplicate ids and missing endpoints. @returns the arguments of the import */
const GENERATORS: Readonly<Record<string, (random: SeededRandom) => string[]>> = {
  jsonl: (random) => {
    const id = () => `n${random.below(40)}`;
    const properties = () => ({
      n: random.below(30),
      v: random.pick(VALUES),
      ...(random.chance(1, 3) && { $$d: random.pick(VALUES) }),
      ...(random.chance(1, 3) && { vector: times(20, () => random.below(1e6) / 7e6) }),
    });
    const labels = () => times(random.below(4), () => random.pick(["A", "A", "B", "C", 'x"A']));
    const lines = [
      ...SCHEMA.map((definition) => ({ type: "schema", definition })),
      ...times(80, () => ({ type: "node", id: id(), labels: labels(), properties: properties() })),
      ...times(80, () => ({
        type: "relationship",
        id: random.chance(1, 2) ? id() : undefined,
        label: random.pick(["R", "S"]),
        start: id(),
        end: id(),
        properties: properties(),
      })),
    ];
    return [node.file("graph.jsonl", jsonl(random.shuffle(lines)))];
  },
  csv: (random) => {
    const id = () => random.below(900);
    const text = () => random.pick(["", "Ada", '"a,""b"""', '"two\nlines"', "é😀"]);
    const file = (name: string, header: string, row: () => unknown[]) =>
      `${name}=${node.file(`${name}.csv`, [header, ...times(random.between(900, 1_300), row)].join("\n"))}`;
    return [
      `--nodes=${file("A:B", "id,n,text", () => [id(), random.below(30), text()])}`,
      `--relationships=${file("R", "from,to,n", () => [id(), id(), random.below(40) / 2])}`,
      ...["--create-endpoints=A", "--id-prefix=x", "--key=R:from,n"].filter(() =>
        random.chance(1, 2),
      ),
    ];
  },
  graphml: (random) => {
    const id = () => random.below(30);
    const data = () => `<data key="n">${id()}</data>`;
    const elements = [
      ...times(40, () => `<node id="${id()}" labels=":A:B">${data()}</node>`),
      ...times(40, () => `<edge source="${id()}" target="${id()}" label="R">${data()}</edge>`),
    ];
    const key = '<key id="n" for="all" attr.name="n" attr.type="int"/>';
    const text = `<graphml>${key}<graph>${elements.join("\n")}</graph></graphml>`;
    return [node.file("graph.graphml", text)];
  },
};

async function contentOf(graph: Graph, queries: readonly string[]): Promise<unknown[]> {
  const file = node.file("content.jsonl");
  await graph.export(file);
  const results: unknown[] = [readFileSync(file, "utf8").split("\n").slice(1).sort()];
  for (const query of queries) results.push((await graph.query(query)).records);
  return results;
}

async function expectSameContent(dataDir: string, queries: readonly string[]): Promise<Graph> {
  expect((await run(["damage", "list", "--data-dir", dataDir])).out).toMatch(/^no damage/);
  const graph = await openGraph({ dataDir });
  onTestFinished(() => graph.close());
  expect(await contentOf(graph, queries)).toEqual(await contentOf(node.graph, queries));
  return graph;
}

const CASES = Object.keys(GENERATORS).flatMap((format) =>
  times(runsOf(8), (at) => [format, at + 1] as const),
);

it.each(CASES)(
  "%s, seed %i: has the report and content of the online import",
  async (format, seed) => {
    const args = [...GENERATORS[format]!(seededRandom(seed)), "--skip-bad-rows", "--json"];
    const reportOf = ({ out, err }: { out: string; err: string }) => {
      expect(err).toBe("");
      const { node: _, badRows, ...report } = JSON.parse(out);
      return { ...report, lines: badRows.map(({ line }: { line: number }) => line) };
    };
    const dataDir = newDirectory();
    const report = reportOf(await offline(dataDir, args));
    expect(report).toEqual(reportOf(await node.ctl(["import", ...args])));
    expect(report.relationships.created).toBeGreaterThan(0);
    await expectSameContent(dataDir, QUERIES);
  },
);

it("builds every kind of index, and the store then enforces its constraints", async () => {
  await node.graph.query("CREATE CONSTRAINT one FOR (n:A) REQUIRE n.n IS UNIQUE");
  for (const statement of SEARCH_INDEXES) await node.graph.query(statement);
  await node.graph.query(
    `UNWIND range(1, 1200) AS n WITH n, 'word' + n % 50 AS text
     CREATE (a:A {n: n, text: text, vector: [0.5, n / 7.0]})-[:R {text: text}]->(a)`,
  );
  await node.graph.export(node.file("all.jsonl.gz"));
  const dataDir = newDirectory();
  expect((await offline(dataDir, [node.file("all.jsonl.gz")])).exit).toBe(0);
  const file = new Database(join(dataDir, "graph.db"));
  const read = (sql: string) => file.prepare(sql).pluck().all();
  expect(read("PRAGMA integrity_check")).toEqual(["ok"]);
  expect(read("SELECT count(*) FROM index_entries")).toEqual([2 * 1_200]);
  expect(read("SELECT name FROM sqlite_schema")).toEqual(
    expect.arrayContaining(["edges_in", "edges_out", "node_labels_by_id"]),
  );
  file.close();
  const graph = await expectSameContent(dataDir, [
    "SHOW INDEXES YIELD name, state ORDER BY name",
    "CALL db.index.fulltext.queryNodes('words', 'word7') YIELD node RETURN sum(node.n)",
    "CALL db.index.fulltext.queryRelationships('edgeWords', 'word7') YIELD score RETURN count(*)",
    "CALL db.index.vector.queryNodes('near', 2, [1.0, 1.0]) YIELD node RETURN node.n",
  ]);
  await expect(graph.query("CREATE (:A {n: 5})")).rejects.toThrow(/constraint|already exists/);
  await graph.query("MATCH (a:A {n: 5}) DETACH DELETE a CREATE (:A {n: 0})-[:R]->(:New)");
  await graph.close();
  expect((await run(["damage", "list", "--data-dir", dataDir])).out).toMatch(/^no damage/);
});

it("rejects by name what does not apply offline, and creates no directory", async () => {
  const csv = node.file("a.csv", "id\n1\n");
  const tables = node.file("t.jsonl", jsonl([{ type: "sql", statement: "CREATE TABLE t ()" }]));
  const flags = [
    "--existing=keep",
    "--append",
    "--restart",
    "--resume",
    "--token=t",
    "--ca-file=f",
  ];
  const dataDir = newDirectory();
  for (const [name = "", ...args] of [
    ...flags.map((flag) => [flag.replace(/=.*/, ""), flag, tables]),
    ["--endpoint", `--endpoint=${node.graph.httpUrl}`, tables],
    ["--table", `--table=t=${csv}`],
    ["--only tables", "--only=tables", tables],
    ["line 2 belongs to a SQL table", tables],
    ["format cypher", node.file("a.cypher", "CREATE ();")],
    ["format sql", node.file("a.sql", "SELECT 1;")],
  ]) {
    expect((await offline(dataDir, args)).err).toMatch(new RegExp(`^USAGE: .*${name}.*--data-dir`));
    expect(existsSync(dataDir)).toBe(false);
  }
  expect((await node.ctl(["import", "--config=f", tables])).err).toMatch(/^USAGE: --config/);
  expect((await offline(dataDir, ["--only=graph", tables])).exit).toBe(0);
});

it("leaves nothing after a dry run or a late failure, and never replaces data", async () => {
  const nodes = times(1_500, (at) => ({
    type: "node",
    id: at,
    labels: ["A"],
    properties: { n: at % 1_499 },
  }));
  const file = node.file("a.jsonl", jsonl([{ type: "schema", definition: SCHEMA[0] }, ...nodes]));
  const dataDir = newDirectory();
  expect((await offline(dataDir, ["--dry-run", file])).out).toContain("1,500 to create");
  expect((await offline(dataDir, [file])).err).toMatch(/line 1502: violates.*\nNothing was imp/);
  expect(existsSync(dataDir)).toBe(false);
  expect((await offline(dataDir, ["--skip-bad-rows", file])).out).toContain("1,499 created");
  const before = readFileSync(join(dataDir, "graph.db"));
  expect((await offline(dataDir, [file])).err).toMatch(/^NOT_EMPTY/);
  expect(readFileSync(join(dataDir, "graph.db")).equals(before)).toBe(true);
});

it("NC-55 a running import locks the directory, and a killed one can be repeated", async () => {
  const dataDir = newDirectory();
  // It waits for its input with the staged store open.
  const child = spawn(
    process.execPath,
    [NORNICCTL, "import", `--data-dir=${dataDir}`, "--nodes=-"],
    { env: { TMPDIR: node.file("") } },
  );
  onTestFinished(() => void child.kill("SIGKILL"));
  const staged = join(dataDir, "restoring.tmp/graph.db");
  await until("the import has begun", async () => existsSync(staged));
  expect((await offline(dataDir, ["--nodes=-"])).err).toMatch(/^ELOCKED/);
  child.kill("SIGKILL");
  await once(child, "exit");
  expect(existsSync(join(dataDir, "graph.db"))).toBe(false);
  expect((await offline(dataDir, ["--nodes=-"], "id\n1\n")).out).toContain("1 created");
  expect(existsSync(staged)).toBe(false);
});

it("warns of an assumed time zone", async () => {
  const file = node.file("w.csv", "id,at:datetime\n1,2020-01-01 10:00\n");
  const { exit, out, err } = await offline(newDirectory(), ["--nodes", `P=${file}`]);
  expect(out + err).toMatch(/read as UTC/);
  expect(exit).toBe(0);
});
