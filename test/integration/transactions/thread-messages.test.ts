import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import neo4j, { type Driver } from "neo4j-driver";
import { afterAll, beforeAll, expect, it } from "vitest";
import { RaftCluster } from "../../harness/raft-cluster.ts";

const RUNS = 40;

const directory = mkdtempSync(path.join(tmpdir(), "thread-messages-"));
const tally = path.join(directory, "tally");
/** Loaded by every thread of the server. Appends a line for each message that the thread sends. */
const COUNTER = `const { prototype } = require("node:worker_threads").MessagePort;
const { postMessage } = prototype;
prototype.postMessage = function (...args) {
  require("node:fs").appendFileSync(${JSON.stringify(tally)}, (args[0]?.kind ?? "call") + "\\n");
  return postMessage.apply(this, args);
};`;

let cluster: RaftCluster;
let driver: Driver;

async function start(): Promise<void> {
  const { listening } = await cluster.start("a", ["a"]);
  await cluster.leader();
  driver = neo4j.driver(listening.bolt as string);
}

beforeAll(async () => {
  const preload = path.join(directory, "counter.cjs");
  writeFileSync(preload, COUNTER);
  cluster = await RaftCluster.make(directory, ["a"], {
    NODE_OPTIONS: `--require ${JSON.stringify(preload)}`,
    NORNICDB_BOLT_ENABLED: "true",
    NORNICDB_BOLT_ADDR: "127.0.0.1:0",
  });
  await start();
  await driver.executeQuery("CREATE INDEX FOR (n:Item) ON (n.k)");
  await driver.executeQuery(`UNWIND range(1, ${RUNS}) AS k CREATE (:Item {k: k, v: 0})`);
  await driver.executeQuery("CALL db.awaitIndexes()");
  // The schema change has moved the writer to its own thread, from which it returns only after 10 s.
  await driver.close();
  await cluster.node("a").kill("SIGTERM");
  await start();
});

afterAll(async () => {
  await driver?.close();
  await cluster?.destroy();
  rmSync(directory, { recursive: true, force: true });
});

it.each([
  ["MATCH (n:Item {k: $k}) RETURN n.v", 0],
  ["CREATE (:Event {k: $k})", 2],
  ["MATCH (n:Item {k: $k}) SET n.v = n.v + 1", 4],
])(
  "executeQuery on a Raft leader runs %s with %i messages between threads",
  async (text, expected) => {
    const counts: number[] = [];
    for (let k = 1; k <= RUNS; k += 1) {
      writeFileSync(tally, "");
      await driver.executeQuery(text, { k: neo4j.int(k) });
      const kinds = readFileSync(tally, "utf8").split("\n").slice(0, -1);
      // Whether a statement must renew the lent lease, once, depends on the speed of the machine.
      counts.push(kinds.length - (kinds.includes("read") ? 2 : 0));
    }
    // The first execution, background work and a descheduled thread add messages to some runs.
    expect(Math.min(...counts)).toBe(expected);
  },
);
