import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import neo4j from "neo4j-driver";
import { expect, it, onTestFinished } from "vitest";
import { startNornicd } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";

const HEAP = "--max-old-space-size=512";
const SETTING = /NORNICDB_QUERY_MEMORY_BYTES/;
const SETUP = "UNWIND range(1, 20000) AS i CREATE (:P {i: i})";
const TOO_LARGE = [
  ["UNWIND range(1,12000) AS a UNWIND range(1,12000) AS b RETURN size(collect(b))", SETTING],
  ["UNWIND range(1,100) AS i RETURN size(collect(range(1,5000000)))", SETTING],
  ["MATCH (a:P), (b:P) CREATE (a)-[:X]->(b)", /cannot fit in one command.*IN TRANSACTIONS/],
  ["MATCH (a:P), (b:P) RETURN a, b ORDER BY a.i + b.i", SETTING],
  ["MATCH (a:P), (b:P) RETURN size(collect({a: a, text: 'n' + b.i}))", SETTING],
] as const;

function temporaryDirectory(): string {
  const directory = mkdtempSync(`${tmpdir()}/memory-limits-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

it("under a small heap, a query that needs too much fails alone and is not retried", async () => {
  const node = await startNornicd({
    dataDir: temporaryDirectory(),
    environment: {
      NODE_OPTIONS: HEAP,
      NORNICDB_BOLT_ENABLED: "true",
      NORNICDB_BOLT_ADDR: "127.0.0.1:0",
    },
  });
  const url = await until("Bolt is served", async () =>
    /Bolt at (bolt:\/\/127\.0\.0\.1:\d+)/.exec(node.log())?.at(1),
  );
  const driver = neo4j.driver(url, undefined, { disableLosslessIntegers: true });
  onTestFinished(() => driver.close());
  await driver.executeQuery(SETUP);
  const bystander = await driver.session().beginTransaction();
  await bystander.run("CREATE (:Bystander)");
  for (const [query, message] of TOO_LARGE) {
    let attempts = 0;
    const run = driver.session().executeWrite((transaction) => {
      attempts += 1;
      return transaction.run(query);
    });
    await expect(run).rejects.toThrow(message);
    expect(attempts).toBe(1);
    await bystander.run("RETURN 1");
  }
  await bystander.commit();
  const { records } = await driver.executeQuery("RETURN COUNT { (:Bystander) }, COUNT { ()-->() }");
  expect([...records[0]!.values()]).toEqual([1, 0]);
  await driver.close();
  expect((await node.kill("SIGTERM")).code).toBe(0);
});

it(
  "an application that embeds the graph survives the same queries on its own thread",
  repetition(),
  async () => {
    const program = `
    const [library, dataDir, queries] = process.argv.slice(1);
    const { openGraph } = await import(library);
    const graph = await openGraph({ dataDir, env: { NORNICDB_CLUSTER_THREADS: "single" } });
    const outcomes = [];
    for (const query of JSON.parse(queries))
      outcomes.push(await graph.query(query).then(() => "ok", (error) => error.message));
    await graph.close();
    console.log(JSON.stringify(outcomes));`;
    const queries = JSON.stringify([SETUP, ...TOO_LARGE.map(([query]) => query), "RETURN 1"]);
    const library = pathToFileURL(resolve("dist/lib/index.js")).href;
    const options = [
      HEAP,
      "--input-type=module",
      "-e",
      program,
      library,
      temporaryDirectory(),
      queries,
    ];
    const { stdout } = await promisify(execFile)(process.execPath, options);
    expect(JSON.parse(stdout)).toEqual([
      "ok",
      ...TOO_LARGE.map(([, message]) => expect.stringMatching(message)),
      "ok",
    ]);
  },
);
