/** Imports into three nodes while the client and the leader are each killed three times. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import { writeGraphFiles } from "../bench/support/graph-files.ts";
import { NORNICCTL } from "../harness/nornicd.ts";
import { RaftCluster } from "../harness/raft-cluster.ts";
import { until } from "../harness/until.ts";
import { run } from "../support/nornicctl.ts";

const PEOPLE = Number(process.env.CHAOS_PEOPLE ?? 50_000);
const IDS = ["n1", "n2", "n3"];
const POLLS_MAX = 4_000;

const folder = mkdtempSync(path.join(tmpdir(), "import-"));
const addresses = new Map<string, string>();
let cluster: RaftCluster;

const start = (id: string) =>
  cluster.start(id, IDS, { NORNICDB_HTTP_ADDR: addresses.get(id) as string });
const endpoint = () => ["--endpoint", [...addresses.values()].join(",")];

beforeAll(async () => {
  for (const [at, port] of (await freePorts(3)).entries())
    addresses.set(IDS[at] as string, `127.0.0.1:${port}`);
  cluster = await RaftCluster.make(folder, IDS, {
    NORNICDB_SQL_ENABLED: "true",
    NORNICDB_SQL_ADDR: "127.0.0.1:0",
  });
  await Promise.all(IDS.map(start));
  await cluster.leader();
});
afterAll(async () => {
  await cluster.close();
  rmSync(folder, { recursive: true });
});

async function entities(): Promise<number> {
  const response = await fetch(`${cluster.node(await cluster.leader()).url}/counts`);
  const { nodes, edges } = (await response.json()) as { nodes: number; edges: number };
  return nodes + edges;
}

async function sqlNumber(query: string): Promise<number> {
  const { url } = cluster.node(await cluster.leader());
  return Number(
    (await run(["sql", "--endpoint", url, "--format", "plain", query])).out || Number.NaN,
  );
}

/** Each kill waits until the import has made progress since the previous one. */
async function importUnderKills(
  args: readonly string[],
  progress: () => Promise<number>,
): Promise<void> {
  const launch = () => {
    const child = spawn(process.execPath, [NORNICCTL, ...endpoint(), "import", ...args], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    return { child, exited: once(child, "exit") };
  };
  let seen = (await progress()) || 0;
  let client = launch();
  try {
    for (let kill = 0; kill < 6; kill += 1) {
      await until(
        "the import advances",
        async () => client.child.exitCode !== null || (await progress()) > seen,
        POLLS_MAX,
      );
      expect(client.child.exitCode, "the import must outlast the kills").toBeNull();
      if (kill % 2 === 0) {
        client.child.kill("SIGKILL");
        await client.exited;
        seen = await progress();
        client = launch();
      } else {
        seen = await progress();
        const leader = await cluster.leader();
        await cluster.kill(leader);
        await start(leader);
      }
    }
    expect(await client.exited).toEqual([0, null]);
  } finally {
    client.child.kill("SIGKILL");
  }
  await until(
    "the replicas are equal",
    async () => (await run(["verify", ...endpoint()])).exit === 0,
    5,
  );
}

it("imports a graph from CSV", async () => {
  await importUnderKills(writeGraphFiles(folder, PEOPLE), entities);
  expect(await entities()).toBe(7 * PEOPLE + 200);
});

it("imports CSV into a table without a key", async () => {
  const file = path.join(folder, "rows.csv");
  const rows = 6 * PEOPLE;
  writeFileSync(file, `n,text\n${Array.from({ length: rows }, (_, n) => `${n},x\n`).join("")}`);
  await importUnderKills(["--table", "t", file], () => sqlNumber("SELECT count(*) FROM t"));
  expect([
    await sqlNumber("SELECT count(*) FROM t"),
    await sqlNumber("SELECT count(DISTINCT n) FROM t"),
  ]).toEqual([rows, rows]);
});

it("runs a Cypher script", async () => {
  const file = path.join(folder, "script.cypher");
  const before = await entities();
  writeFileSync(file, "UNWIND range(1, 10) AS n CREATE (:Scripted);\n".repeat(PEOPLE / 50));
  await importUnderKills([file], entities);
  expect(await entities()).toBe(before + PEOPLE / 5);
});
