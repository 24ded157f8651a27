import { rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { createClient } from "@libsql/client";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { leaderOf, SqliteProcess } from "../../support/sqlite/node-process.ts";

const BLOCKING = new URL("../../harness/workloads/blocking-sqlite.cjs", import.meta.url);
const SETTINGS = {
  NODE_OPTIONS: `--require ${JSON.stringify(fileURLToPath(BLOCKING))}`,
  NORNICDB_HRANA_ADDR: "127.0.0.1:0",
};
const migrations = ["CREATE TABLE t (v); INSERT INTO t VALUES (0)"];
const READ = "SELECT v FROM t";
const LARGE = "SELECT v, zeroblob(5000000) FROM t";

const clientOf = ({ lines }: SqliteProcess) =>
  createClient({ url: String(lines.find(({ event }) => event === "hrana_listening")?.url) });

async function readWhileApplying(mode: "raft" | "ha_standby"): Promise<void> {
  const environments = await clusterEnvironments(mode);
  const nodes = environments.map(
    (env) => new SqliteProcess({ ...env, ...SETTINGS }, { migrations }),
  );
  await Promise.all(nodes.map((node) => node.call("ready")));
  const leader = await leaderOf(nodes);
  const follower = nodes.find((node) => node !== leader) as SqliteProcess;
  const writer = clientOf(leader);
  const reader = clientOf(follower);
  await writer.execute(READ);
  writeFileSync(`${follower.file}.blocked`, "");
  await writer.migrate(["CREATE TABLE s AS SELECT pi() AS v"]);

  expect((await reader.execute("SELECT v FROM s WHERE v > ?", [3n])).rows).toEqual([
    { v: Math.PI },
  ]);
  await expect(reader.execute("SELECT w FROM t")).rejects.toThrow("SQLITE_ERROR: no such column");
  const older = await reader.transaction("read");
  await older.execute(READ);
  for (const v of [1, 2]) {
    await writer.execute("UPDATE t SET v = ?", [v]);
    expect((await reader.execute(READ)).rows).toEqual([{ v }]);
    expect((await reader.batch([READ], "read"))[0].rows).toEqual([{ v }]);
    expect((await older.execute(READ)).rows).toEqual([{ v: 0 }]);
  }
  const current = await reader.transaction("deferred");
  await current.execute(READ);
  expect(await follower.call("query", READ, [], { level: "ONE" })).toEqual([{ v: 0 }]);

  // The leader does not send so large a result, so these wait for the follower's own file.
  const large = [reader, current, older].map((one) =>
    one.execute(LARGE).then(
      ({ rows }) => rows[0].v,
      ({ code }) => code,
    ),
  );
  await reader.execute(READ);
  rmSync(`${follower.file}.blocked`);
  expect(await Promise.all(large)).toEqual([2, 2, "SQLITE_ABORT"]);
  await current.execute("UPDATE t SET v = 3");
  await current.commit();
  expect((await reader.execute(READ)).rows).toEqual([{ v: 3 }]);
}

it("serves current reads through a follower that repeats a long statement", () =>
  readWhileApplying("raft"));

it("serves current reads through a standby that repeats a long statement", repetition(), () =>
  readWhileApplying("ha_standby"),
);
