import { readFileSync, writeFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import {
  connectBolt,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../../harness/query-clients.ts";
import { RegionsCluster } from "../../harness/regions-cluster.ts";
import { repetition } from "../../support/lane-sampling.ts";

const MIB = 1024 * 1024;
const REFUSAL = /not applied.*NORNICDB_MEMORY_BYTES.*smaller batches.*IN TRANSACTIONS/;
const COUNTS = "RETURN COUNT { () }, COUNT { ()-->() }";

async function startRegion(budgetMib: number) {
  const environment = { ...QUERY_LISTENERS, NORNICDB_MEMORY_BYTES: String(budgetMib * MIB) };
  const cluster = await RegionsCluster.make(testDirectory(), { nodes: { eu: 1 }, environment });
  onTestFinished(() => cluster.close());
  const node = await cluster.start("eu1");
  await cluster.leader("eu");
  await cluster.put("eu1", "hub");
  const driver = connectBolt(queryPortsOf(node));
  onTestFinished(() => driver.close());
  const run = (text: string, parameters = {}) => runCypher(driver, text, parameters);
  return { cluster, node, driver, run };
}

it("a region refuses a write whose history exceeds its budget, and accepts it in batches", async () => {
  const { cluster, driver, run } = await startRegion(320);
  const expectRefused = async (route: string, method: string, body?: unknown) => {
    const response = await cluster.request("eu1", route, method, body);
    expect(response.body).toMatchObject({
      code: "TOO_LARGE",
      outcome: "not_applied",
      detail: expect.stringMatching(REFUSAL),
    });
  };
  // The cost follows the number of properties too, which needs far fewer entities.
  const wide = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`p${at}`, true]));
  const rows = "MATCH (hub) UNWIND range(1, 600) AS i";
  const create = "CREATE (hub)-[:R $wide]->(hub)";
  await expect(run("UNWIND range(1, 40000) AS i CREATE (:N)")).rejects.toThrow(REFUSAL);
  await expect(run(`${rows} ${create}`, { wide })).rejects.toThrow(REFUSAL);
  const commands = Array.from({ length: 600 }, (_, at) => ({
    op: "put_node",
    id: `n${at}`,
    properties: wide,
  }));
  await expectRefused("/commands", "POST", { commands });
  expect(await run(COUNTS)).toEqual([[1, 0]]);

  await run(`${rows} CALL (hub) { ${create} } IN TRANSACTIONS OF 50 ROWS`, { wide });
  for (const write of ["SET r.x = 1", "DELETE r", "DETACH DELETE hub"])
    await expect(run(`MATCH (hub)-[r]->() ${write}`)).rejects.toThrow(REFUSAL);
  await expectRefused("/nodes/hub?detach=true", "DELETE");
  let attempts = 0;
  const inParts = driver.session().executeWrite(async (transaction) => {
    attempts += 1;
    for (let part = 0; part < 3; part += 1)
      await transaction.run("MATCH ()-[r]->() WITH r LIMIT 200 DELETE r");
  });
  await expect(inParts).rejects.toThrow(REFUSAL);
  expect([attempts, await run(COUNTS)]).toEqual([1, [[1, 600]]]);

  await run("MATCH ()-[r]->() WITH r LIMIT 50 DELETE r");
  expect(await run(COUNTS)).toEqual([[1, 550]]);
});

const PROPERTIES = Array.from({ length: 10 }, (_, at) => `p${at}: toString(i) + $text`).join();
/** A write of 1,000 times the size of `$text`. */
const WIDE = `UNWIND range(1, 100) AS i CREATE (:W {${PROPERTIES}})`;
const textOf = (chars: number, last = "x") => ({ text: `${"x".repeat(chars - 1)}${last}` });

it("a write of large values that an idle region cannot hold is too large, not an overload", async () => {
  const { run } = await startRegion(256);
  for (const parameters of [textOf(4_000, "’"), textOf(16_000)])
    await expect(run(WIDE, parameters)).rejects.toThrow(REFUSAL);
  await run(WIDE, textOf(2_000, "’"));
  expect(await run(COUNTS)).toEqual([[101, 0]]);
});

it("a region stays within 512 MiB at its largest writes", repetition(), async () => {
  const { node, run } = await startRegion(512);
  const proc = `/proc/${node.process.pid}`;
  /** The peak of the anonymous memory since the last call. */
  const takePeakMib = (): number => {
    const status = readFileSync(`${proc}/status`, "latin1");
    const mib = (name: string) => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1]) / 1024;
    writeFileSync(`${proc}/clear_refs`, "5");
    return mib("VmHWM") - mib("RssFile") - mib("RssShmem");
  };
  const runWithinBudget = async (text: string): Promise<void> => {
    await run(text);
    const peakMib = takePeakMib();
    process.stdout.write(`${Math.round(peakMib)} MiB: ${text}\n`);
    expect(peakMib, text).toBeLessThan(512);
  };
  await runWithinBudget("UNWIND range(1, 60000) AS i CREATE (:N)");
  await runWithinBudget("UNWIND range(1, 25000) AS i CREATE (:N)");
  await expect(run("MATCH (n:N) DETACH DELETE n")).rejects.toThrow(REFUSAL);
  await runWithinBudget("MATCH (n:N) WITH n LIMIT 38000 SET n.x = 1");
  await runWithinBudget("MATCH (n:N) WHERE n.x IS NULL WITH n LIMIT 45000 DETACH DELETE n");
});
