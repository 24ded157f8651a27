/** The CPU time of a libSQL client's batches and table rebuilds, through a follower of three nodes. */

import { deepStrictEqual } from "node:assert";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { type Client, createClient } from "@libsql/client";
import Database from "better-sqlite3";
import {
  freePorts,
  loopback,
  loopbackAddresses,
  nodeEnvironment,
  spawnServer,
} from "../../cmd/testing/launcher/index.ts";
import { cpuSeconds, NORNICD, waitFor } from "./support/processes.ts";
import { type Figures, saveResults } from "./support/report.ts";

const VOTERS = ["a", "b", "c"];
const SELECTED = new RegExp(process.env.BENCH_CASES ?? "");
const ROW_BYTES = 250;
const ROWS = (Number(process.env.BENCH_MB ?? 1_000) * 1e6) / ROW_BYTES;
const FILL = [
  "CREATE TABLE posts (id INTEGER PRIMARY KEY, body TEXT)",
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
    INSERT INTO posts SELECT i, '${"x".repeat(ROW_BYTES)}' FROM n`,
  "CREATE TABLE tags (post REFERENCES posts ON DELETE CASCADE)",
  "INSERT INTO tags SELECT id FROM posts LIMIT 30",
];
const REBUILD = [
  "CREATE TABLE copy (id INTEGER PRIMARY KEY, body TEXT, at DEFAULT CURRENT_TIMESTAMP)",
  "INSERT INTO copy (id, body) SELECT id, body FROM posts",
  "DROP TABLE posts",
  "ALTER TABLE copy RENAME TO posts",
];

interface Node {
  readonly client: Client;
  cpuSeconds(): number;
}

/** @returns the CPU seconds of each node, until all have applied the work */
async function measure(nodes: readonly Node[], work: () => Promise<unknown>): Promise<number[]> {
  const before = nodes.map((node) => node.cpuSeconds());
  await work();
  await Promise.all(nodes.map(({ client }) => client.execute("SELECT 1")));
  return nodes.map((node, at) => node.cpuSeconds() - (before[at] as number));
}

async function batches(nodes: readonly Node[], client: Client): Promise<Figures[]> {
  const figures: Figures[] = [];
  const insert = "INSERT INTO t VALUES (1)";
  const numbers = Array.from({ length: 300 }, (_, n) => n);
  await client.execute("CREATE TABLE t (v)");
  const burst = await Promise.all(
    numbers.map(() => client.batch(["SELECT count(*) FROM t", insert])),
  );
  deepStrictEqual(new Set(burst.map(([first]) => first?.rows[0]?.[0])), new Set(numbers));
  console.log("300 concurrent batches that read and then write have succeeded");
  const calls = { execute: () => client.execute(insert), batch: () => client.batch([insert]) };
  for (const [inFlight, count] of [
    [32, 6],
    [1, 50],
  ] as const) {
    const seconds = { execute: 0, batch: 0 };
    // The first round only warms up.
    for (let round = 0; round <= 4; round += 1) {
      for (const name of round % 2
        ? (["execute", "batch"] as const)
        : (["batch", "execute"] as const)) {
        const loop = async (): Promise<void> => {
          for (let n = 0; n < count; n += 1) await calls[name]();
        };
        const used = await measure(nodes, () =>
          Promise.all(Array.from({ length: inFlight }, loop)),
        );
        if (round > 0) seconds[name] += used.reduce((sum, one) => sum + one);
      }
    }
    const ratio = (seconds.batch / seconds.execute).toFixed(2);
    console.log(`${inFlight} in flight: a batch of one insert costs ${ratio} times that insert`);
    figures.push({ name: `batch, ${inFlight}`, ratio: Number(ratio) });
  }
  return figures;
}

function rebuildPlain(file: string): number {
  const db = new Database(file);
  db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA foreign_keys = OFF");
  db.exec(`${FILL.join(";")}; PRAGMA wal_checkpoint(TRUNCATE)`);
  const before = process.cpuUsage();
  db.exec(`BEGIN; ${REBUILD.join(";")}; COMMIT`);
  const { user, system } = process.cpuUsage(before);
  db.close();
  rmSync(file);
  return (user + system) / 1e6;
}

async function rebuild(nodes: readonly Node[], client: Client, plain: number): Promise<Figures> {
  await measure(nodes, () => client.batch(FILL));
  const seconds = await measure(nodes, () => client.migrate(REBUILD));
  const counts = "SELECT (SELECT count(at) FROM posts), (SELECT count(*) FROM tags)";
  deepStrictEqual(Object.values((await client.execute(counts)).rows[0] ?? {}), [ROWS, 30]);
  const ratios = seconds.map((one) => (one / plain).toFixed(2)).join(", ");
  console.log(
    `rebuild of ${ROWS} rows: better-sqlite3 ${plain.toFixed(1)} CPU s; the nodes ${ratios} times that`,
  );
  return { name: "rebuild", ratio: Math.max(...seconds) / plain };
}

export async function run(): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const plain = SELECTED.test("rebuild") && rebuildPlain(path.join(home, "plain.db"));
  const addresses = await loopbackAddresses(VOTERS);
  const ports = await freePorts(VOTERS.length);
  const nodes = VOTERS.map((id, at) => {
    const address = loopback(ports[at] as number);
    const environment = {
      ...nodeEnvironment(
        { mode: "raft", voters: VOTERS },
        id,
        path.join(home, id),
        (one) => addresses.get(one) as string,
      ),
      NORNICDB_HRANA_ADDR: address,
      NORNICDB_LOG_LEVEL: "error",
    };
    const server = spawnServer({ ...NORNICD, args: ["sqlite"], environment });
    const client = createClient({ url: `http://${address}`, concurrency: 300 });
    const passes = async (probe: string) =>
      (await fetch(`http://${address}${probe}`)).ok || undefined;
    return { server, client, passes, cpuSeconds: () => cpuSeconds(server.process) };
  });
  try {
    await Promise.all(nodes.map(({ server }) => server.ready));
    for (const { passes } of nodes) await waitFor("readiness", () => passes("/health"));
    const { client } = nodes[(await nodes[0]?.passes("/leader")) ? 1 : 0] as Node;
    const figures = SELECTED.test("batch") ? await batches(nodes, client) : [];
    if (plain !== false) figures.push(await rebuild(nodes, client, plain));
    saveResults("libsql-writes", figures);
  } finally {
    await Promise.all(nodes.map(({ server }) => server.kill("SIGKILL")));
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
