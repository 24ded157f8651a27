import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import neo4j, { type Driver } from "neo4j-driver";
import { afterAll, expect, it } from "vitest";
import { bundleUrl, NORNICCTL, ROOT } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";

type Testing = typeof import("../../../cmd/testing/index.ts");

const { startTestServer } = (await import(bundleUrl("testing"))) as Testing;

/** A private temporary directory, because other tests start servers concurrently. */
const temporary = mkdtempSync(path.join(tmpdir(), "test-server-"));
process.env.TMPDIR = temporary;
afterAll(() => rmSync(temporary, { recursive: true }));
const folders = () => readdirSync(temporary).filter((name) => name.startsWith("nornic-test-"));

const names = async (driver: Driver) => {
  const { records } = await driver.executeQuery(
    "MATCH (p:Person) RETURN p.name AS name ORDER BY name",
  );
  return records.map((record) => record.get("name") as string);
};

it("a test server is seeded, serves the official driver, and cleans up", async () => {
  const server = await startTestServer({
    cypher: ["CREATE (:Person {name: 'Ada'})", "CREATE (:Person {name: 'Alan'})"],
  });
  const snapshot = path.join(mkdtempSync(path.join(tmpdir(), "test-server-")), "graph.snap");
  await runNode([NORNICCTL, "snapshot", "save", snapshot, "--endpoint", server.http]);
  const other = await startTestServer();
  const copy = await startTestServer({ snapshot, cypher: ["CREATE (:Person {name: 'Grace'})"] });
  const drivers = [server, copy].map(({ bolt }) => neo4j.driver(bolt));
  try {
    expect(await Promise.all(drivers.map(names))).toEqual([
      ["Ada", "Alan"],
      ["Ada", "Alan", "Grace"],
    ]);
    expect(await (await fetch(`${other.http}/nodes`)).json()).toMatchObject({ items: [] });
  } finally {
    await Promise.all([...drivers, server, other, copy].map((one) => one.close()));
    rmSync(path.dirname(snapshot), { recursive: true });
  }
  const wrong = startTestServer({ cypher: ["CREATE (:Person)", "CREATE (:Person"] });
  await expect(wrong).rejects.toThrow("cypher[1]: Invalid input at the end of the query");
  expect(folders()).toEqual([]);
});

it("a test server works from a CommonJS program", async () => {
  const require = createRequire(import.meta.url);
  const testing = require(path.join(ROOT, "dist/lib/testing.cjs")) as Testing;
  const server = await testing.startTestServer();
  expect((await fetch(`${server.http}/readyz`)).status).toBe(200);
  await server.close();
});

it("a test cluster loses no write when its leader is killed or partitioned", async () => {
  const cluster = await startTestServer({ nodes: 3, cypher: ["CREATE (:Counter {n: 0})"] });
  const driver = neo4j.driver(cluster.bolt, undefined, { disableLosslessIntegers: true });
  let written = 0;
  const add = async (): Promise<void> => {
    const session = driver.session();
    const requestId = `add-${written}`;
    const work = () =>
      session.executeWrite((tx) => tx.run("MATCH (c:Counter) SET c.n = c.n + 1"), {
        metadata: { requestId },
      });
    // A partition during the write leaves its outcome unknown, so retry once.
    await work().catch(work);
    await session.close();
    written += 1;
  };
  try {
    await add();
    const killed = await cluster.kill();
    await add();
    expect(await cluster.leader()).not.toBe(killed);
    await cluster.heal();
    const cut = await cluster.cutOff();
    expect(await cluster.leader()).not.toBe(cut);
    await add();
    await cluster.heal();
    const { records } = await driver.executeQuery("MATCH (c:Counter) RETURN c.n AS n");
    expect(records[0]?.get("n")).toBe(3);
    await expect(cluster.kill("n9")).rejects.toThrow("expected one of n1, n2, n3; got n9");
  } finally {
    await driver.close();
    await cluster.close();
  }
  expect(folders()).toEqual([]);
});

it("a cluster with a data directory restarts with its data", async () => {
  const dataDir = mkdtempSync(path.join(tmpdir(), "kept-"));
  const [first, second] = [{ cypher: ["CREATE (:Kept)"] }, {}];
  for (const more of [first, second]) {
    const cluster = await startTestServer({ nodes: 3, dataDir, ...more });
    expect(await (await fetch(`${cluster.http}/counts`)).json()).toEqual({ nodes: 1, edges: 0 });
    await cluster.close();
  }
  await expect(startTestServer({ nodes: 5, dataDir })).rejects.toThrow("a cluster of 3, not 5");
  rmSync(dataDir, { recursive: true });
});

it("a cluster starts from a snapshot, and its first node can be restarted", async () => {
  const snapshot = path.join(mkdtempSync(path.join(tmpdir(), "snapshot-")), "graph.snap");
  await using source = await startTestServer({ cypher: ["CREATE (:Restored)"] });
  await runNode([NORNICCTL, "snapshot", "save", snapshot, "--endpoint", source.http]);
  await using cluster = await startTestServer({ nodes: 3, snapshot });
  await cluster.kill("n1");
  await cluster.heal();
  expect(await (await fetch(`${cluster.http}/counts`)).json()).toEqual({ nodes: 1, edges: 0 });
  await expect(startTestServer({ nodes: 3, snapshot: `${snapshot}.missing` })).rejects.toThrow(
    /the test server cannot start: .*graph\.snap\.missing/,
  );
});

it("from a shell, the server prints its addresses and stops on Ctrl-C", async () => {
  const dataDir = mkdtempSync(path.join(tmpdir(), "test-server-"));
  const program = path.join(ROOT, "dist/cmd/nornic-replication/main.js");
  const serve = async (args: readonly string[], use: (http: string) => Promise<void>) => {
    const child = spawn(process.execPath, [program, ...args], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const ended = once(child, "exit");
    const printed: string[] = [];
    for await (const line of createInterface({ input: child.stdout })) {
      if (printed.push(line) === 2) break;
    }
    expect(printed).toEqual([
      expect.stringMatching(/^bolt:\/\/127\.0\.0\.1:\d+$/),
      expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+$/),
    ]);
    await use(printed[1] ?? "");
    child.kill("SIGINT");
    expect(await ended).toEqual([0, null]);
  };
  await serve([], async (http) => expect((await fetch(`${http}/readyz`)).status).toBe(200));
  expect(folders()).toEqual([]);
  await serve(["--data", dataDir], async (http) => {
    await fetch(`${http}/nodes/ada`, { method: "PUT", body: "{}", headers: JSON_BODY });
  });
  await serve(["--data", dataDir], async (http) =>
    expect((await fetch(`${http}/nodes/ada`)).status).toBe(200),
  );
  expect(existsSync(dataDir)).toBe(true);
  rmSync(dataDir, { recursive: true });
  const wrong = await runNode([program, "--nodes", "many"]);
  expect([wrong.code, wrong.err]).toEqual([64, "--nodes: expected an integer; got many\n"]);
  const unknown = await runNode([program, "rnu", "--", "node", "app.js"]);
  expect([unknown.code, unknown.err]).toEqual([64, expect.stringMatching(/"rnu".*run or cluster/)]);
});

const JSON_BODY = { "content-type": "application/json" };
