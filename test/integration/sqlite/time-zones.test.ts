/** A read gets the local time of its caller or an error, wherever it runs. */

import { rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { createClient } from "@libsql/client";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { LAUNCHER } from "../../harness/nornicd.ts";
import { Machine } from "../../harness/supervised.ts";
import { leaderOf, SqliteProcess } from "../../support/sqlite/node-process.ts";

/** They have the same offsets in January and July, like Athens and Cairo. */
const ZONES = ["M3.5.0", "M4.5.5", "M5.5.0"].map((start) => `EET-2EEST,${start},M10.5.0`);
const LOCAL_TIME =
  "SELECT time('2026-04-10 12:00', 'localtime') || time('2026-05-10 12:00', 'localtime') AS v";
const RESULTS = ["15:00:0015:00:00", "14:00:0015:00:00", "14:00:0014:00:00"];

it("refuses 'localtime' in a transaction on a node whose summer time begins on another day", async () => {
  const machine = new Machine(
    { TZ: ZONES[0] },
    {
      "app.cjs": `const db = require("better-sqlite3")("app.db");
      const read = () => console.log(db.prepare("${LOCAL_TIME}").pluck().get());
      read();
      try { db.exec("BEGIN; CREATE TABLE t (v)"); read(); } catch (error) { console.log(error.message); }`,
    },
  );
  await machine.run(["sh", "-c", "echo ready; sleep 600"]).prints("ready");
  const linesIn = async (TZ: string) => {
    const once = machine.node([LAUNCHER, "run", "--once", "--", "node", "app.cjs"], { TZ });
    await once.exited;
    return once.lines;
  };
  expect(await linesIn(ZONES[0])).toEqual([RESULTS[0], RESULTS[0]]);
  expect(await linesIn(ZONES[1])).toEqual([RESULTS[1], expect.stringContaining("the same TZ")]);
});

it("gives a follower's libSQL client no local time of the leader", async () => {
  const blocking = new URL("../../harness/workloads/blocking-sqlite.cjs", import.meta.url);
  const settings = {
    NODE_OPTIONS: `--require ${JSON.stringify(fileURLToPath(blocking))}`,
    NORNICDB_HRANA_ADDR: "127.0.0.1:0",
  };
  const migrations = [`CREATE TABLE t (v); CREATE VIEW local AS ${LOCAL_TIME}`];
  const nodes = (await clusterEnvironments("raft")).map(
    (env, at) => new SqliteProcess({ ...env, ...settings, TZ: ZONES[at] }, { migrations }),
  );
  const clientOf = ({ lines }: SqliteProcess) =>
    createClient({ url: String(lines.find(({ event }) => event === "hrana_listening")?.url) });
  await Promise.all(nodes.map((node) => node.call("ready")));
  const leader = await leaderOf(nodes);
  const follower = nodes.find((node) => node !== leader) as SqliteProcess;
  const client = clientOf(follower);
  await expect(client.batch(["INSERT INTO t VALUES (1)", LOCAL_TIME], "write")).rejects.toThrow(
    "the same TZ",
  );

  writeFileSync(`${follower.file}.blocked`, "");
  await clientOf(leader).migrate(["CREATE TABLE s AS SELECT pi() AS v"]);
  const read = client.execute("SELECT v FROM local");
  // A stalled read goes to the leader after 100 ms.
  setTimeout(() => rmSync(`${follower.file}.blocked`, { force: true }), 1_500);
  expect((await read).rows).toEqual([{ v: RESULTS[nodes.indexOf(follower)] }]);
});
