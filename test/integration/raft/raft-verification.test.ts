import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { ignoreUnavailable, until } from "../../harness/until.ts";
import { pace } from "../../harness/workloads/pace.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const IDS = ["n1", "n2", "n3"];
const ROWS = 200;

let folder: string;
let cluster: RaftCluster;
let writing: Promise<number>;
let isWriting = false;

/** Writes continuously until stopped, including repeated writes to the tampered rows. */
async function write(): Promise<number> {
  let written = 0;
  for (let i = 0; isWriting; i += 1) {
    const { url } = cluster.node(await cluster.leader());
    const body = { labels: ["L"], properties: { again: i } };
    const answers = await Promise.all(
      [`row${150 + (i % 50)}`, `new${i}`].map((id) =>
        httpRequest(`${url}/nodes/${id}`, "PUT", body),
      ),
    ).catch(ignoreUnavailable);
    written += (answers ?? []).filter(({ status }) => status < 300).length;
    await pace();
  }
  return written;
}

async function metric(id: string, name: string): Promise<number> {
  const { text } = await httpRequest(`${cluster.node(id).url}/metrics`);
  return text
    .split("\n")
    .filter((line) => line.startsWith(name) && !line.startsWith("#"))
    .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

const total = async (name: string) =>
  (await Promise.all(IDS.map((id) => metric(id, name)))).reduce((sum, one) => sum + one, 0);

beforeAll(async () => {
  process.env.NORNICDB_CLUSTER_VERIFY_INTERVAL = "1s";
  folder = mkdtempSync(path.join(tmpdir(), "raft-verification-"));
  cluster = await RaftCluster.make(folder, IDS);
  await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
  const { url } = cluster.node(await cluster.leader());
  const commands = Array.from({ length: ROWS }, (_, i) => ({
    op: "put_node",
    id: `row${i}`,
    labels: ["L"],
    properties: { i },
  }));
  expect((await httpRequest(`${url}/commands`, "POST", { commands })).status).toBe(200);
  // An acknowledgement needs only a majority, but the node to be tampered with must have the rows
  // too.
  for (const id of IDS) {
    const row = `${cluster.node(id).url}/nodes/row${ROWS - 1}?consistency=ONE`;
    await until(`${id} has all rows`, async () => (await httpRequest(row)).status === 200);
  }
});

afterAll(async () => {
  delete process.env.NORNICDB_CLUSTER_VERIFY_INTERVAL;
  await cluster.close();
  rmSync(folder, { recursive: true });
});

beforeEach(() => {
  isWriting = true;
  writing = write();
});

describe("after rows are changed in a stopped node's SQLite file", () => {
  test.each([
    [1, "repair"],
    [10, "repair"],
    [11, "sync"],
  ] as const)("VF-6 VF-7 VF-10 VF-19 %i rows: %s, under load", async (count, how) => {
    const victim = await cluster.follower();
    await cluster.kill(victim, "SIGTERM");
    const file = new Database(path.join(cluster.folder(victim), "graph.db"));
    const ids = JSON.stringify(Array.from({ length: count }, (_, i) => `row${i}`));
    // Changes the version too; otherwise the node could restore the row locally.
    const sql = `UPDATE nodes SET properties = '{"i":-1}', version = version + 1000000
                 WHERE id IN (SELECT value FROM json_each(?))`;
    expect(file.prepare(sql).run(ids).changes).toBe(count);
    file.close();
    await cluster.start(victim, IDS);
    await until(`a ${how} at ${victim}`, async () => {
      const name = `nornicdb_verification_repairs_total{how="${how}"}`;
      return (await metric(victim, name)) > 0;
    });
    isWriting = false;
    expect(await writing).toBeGreaterThan(0);
    const rows = await httpRequest(`${cluster.node(victim).url}/nodes/row0?consistency=QUORUM`);
    expect(rows.body.properties ?? rows.body.node?.properties).toEqual({ i: 0 });
    const aside = path.join(cluster.folder(victim), "set-aside");
    const kept = readdirSync(aside).filter((name) =>
      name.endsWith(how === "sync" ? ".db" : ".json"),
    );
    expect(tamperedRows(path.join(aside, kept.sort().at(-1) ?? ""))).toBe(count);
    const dumps = IDS.flatMap((id) => {
      const found = path.join(cluster.folder(id), "replication", "verification");
      return readFound(found).map((name) => readFileSync(path.join(found, name), "utf8"));
    });
    const ours = dumps.find((text) => text.includes(`"action": "${how}"`)) ?? "";
    expect(ours).toContain('"key": "n:row0"');
    expect(ours).toContain('"rightCommand": "node_put"');
    await until("a round that finds all equal", async () => {
      const equal = 'nornicdb_verification_rounds_total{result="equal"}';
      const before = await total(equal);
      await until("another round", async () => (await total(equal)) > before + 1);
      return true;
    });
  });

  test("VF-16 reseeds a follower on request under load, without reporting divergence", async () => {
    const alarms = 'nornicdb_verification_rounds_total{result="different"}';
    const alarmsBefore = await total(alarms);
    const victim = await cluster.follower();
    const other = IDS.find((id) => id !== victim) ?? "";
    const { out, err } = await runNornicctl([
      ...["--endpoint", cluster.node(other).url, "reseed", victim],
    ]);
    expect(out, err).toContain(`${victim} was reseeded from a snapshot`);
    isWriting = false;
    expect(await writing).toBeGreaterThan(0);
    const log = cluster.node(victim).log();
    expect(log.split("\n").find((line) => line.includes('"how":"sync"'))).toContain(
      "replica_repaired",
    );
    const row = await httpRequest(`${cluster.node(victim).url}/nodes/row0?consistency=QUORUM`);
    expect(row.status).toBe(200);
    expect(await total(alarms)).toBe(alarmsBefore);
  });

  test("VF-2 rounds under load report no divergence", async () => {
    const rounds = 'nornicdb_verification_rounds_total{result="equal"}';
    const alarms = 'nornicdb_verification_rounds_total{result="different"}';
    const [before, alarmsBefore] = [await total(rounds), await total(alarms)];
    await until("more rounds", async () => (await total(rounds)) >= before + repeated(4, 12));
    isWriting = false;
    expect(await writing).toBeGreaterThan(0);
    expect(await total(alarms)).toBe(alarmsBefore);
  });
});

function tamperedRows(file: string): unknown {
  if (file.endsWith(".json")) return readFileSync(file, "utf8").split('{\\"i\\":-1}').length - 1;
  const store = new Database(file);
  const count = store
    .prepare(`SELECT count(*) FROM nodes WHERE properties = '{"i":-1}'`)
    .pluck()
    .get();
  store.close();
  return count;
}

function readFound(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
