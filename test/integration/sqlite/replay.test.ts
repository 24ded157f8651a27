import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { nodeEnvironment } from "../../../cmd/testing/launcher/index.ts";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import type { SqliteOptions, Transaction } from "../../../pkg/api/sqlite.ts";
import {
  clusterEnvironments,
  FAST_RECONNECT,
  type LogLine,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import { untilPeersFollow, untilServing } from "../../harness/readiness.ts";
import { type Release, releasedJson, unpackReleased } from "../../harness/released-files.ts";
import { until, untilSucceeds } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";
import { open, scratchDirectory, sqlite, type TestDatabase } from "../../support/sqlite/cluster.ts";

const CALLS = 20;
const ACKNOWLEDGED = [{ rows: CALLS, total: 2 * CALLS }];
const migrations = ["CREATE TABLE t (v)"];

const totals = (db: TestDatabase) =>
  db.query("SELECT count(*) AS rows, sum(v) AS total FROM t", [], { level: "QUORUM" });

function program(fee: (tx: Transaction) => number, lines: LogLine[] = []) {
  const transactions = {
    add: (tx: Transaction) => void tx.execute("INSERT INTO t VALUES (?)", [fee(tx)]),
    throwing: () => JSON.parse("{"),
    misordered() {
      const read = () => late;
      const late: unknown = read();
    },
  };
  return { env: {}, migrations, transactions, logger: recordingLogger(lines) };
}

async function write(db: TestDatabase): Promise<void> {
  for (let call = 0; call < CALLS; call += 1) await db.transaction("add");
  await expect(db.transaction("throwing")).rejects.toThrow("rolled back: SyntaxError");
  await expect(db.transaction("misordered")).rejects.toThrow("rolled back: ReferenceError");
}

async function start(options: SqliteOptions): Promise<TestDatabase> {
  const db = await sqlite.openSqlite(options);
  onTestFinished(() => db.close().catch(() => {}));
  return db;
}

/** Programs that finish their initialization after `openSqlite`. */
const LATE = {
  async constant(options: SqliteOptions) {
    const db = await start({ ...program(() => FEE), ...options });
    const FEE = 2;
    return db;
  },
  async property(options: SqliteOptions) {
    const prices: { fee: number }[] = [];
    const db = await start({ ...program(() => prices[0]!.fee), ...options });
    prices.push({ fee: 2 });
    return db;
  },
  async lookup(options: SqliteOptions) {
    const fees: number[] = [];
    const db = await start({
      ...program((tx) => fees[0] ?? tx.reject("INVALID", "no fee")),
      ...options,
    });
    fees.push(2);
    return db;
  },
};

/** @returns a function that restores the backup up to the entry `index`, into a new directory */
function restorer(url: string, index: number) {
  return async (...flags: string[]) => {
    const dataDir = scratchDirectory();
    // A digest describes the end of a segment, so none checks this position.
    const args = ["--from", url, "--data-dir", dataDir, "--before", `${index}`, ...flags];
    const { exit, err } = await run(["restore", ...args]);
    expect(exit, err).toBe(0);
    return { dataDir };
  };
}

/** The backup has the calls of `write`, with a fee of 2. */
function level8Backup(writer: Release) {
  const backup = unpackReleased(writer, "level-8-backup", scratchDirectory());
  const { index } = releasedJson<{ index: number }>(writer, "level-8-backup");
  return restorer(pathToFileURL(backup).href, index);
}

it("a restore needs none of the program's functions", async () => {
  const url = pathToFileURL(scratchDirectory()).href;
  const env = { NORNICDB_DATA_DIR: scratchDirectory(), NORNICDB_BACKUP_URL: url };
  const db = await start({ ...program(() => 2), env });
  await write(db);
  const { index } = await db.execute("SELECT 1");
  await db.close();
  const restore = restorer(url, index);
  for (const other of [program(() => 3), { migrations }])
    expect(await totals(await open({ ...other, ...(await restore()) }))).toEqual(ACKNOWLEDGED);
});

it("a restore has the large values of statements, calls and transactions", async () => {
  const url = pathToFileURL(scratchDirectory()).href;
  const env = { NORNICDB_DATA_DIR: scratchDirectory(), NORNICDB_BACKUP_URL: url };
  const insert = "INSERT INTO t VALUES (?), (?)";
  const transactions = { add: (tx: Transaction, values) => void tx.execute(insert, values) };
  const db = await start({ env, migrations, transactions });
  const pairs = ["a", "b", "c"].map((fill) => [
    randomBytes(300_000),
    `\u00f6\n${fill}`.repeat(9_000),
  ]);
  await db.execute(insert, pairs[0]);
  await db.transaction("add", pairs[1]);
  await db.transaction((tx) => tx.execute(insert, pairs[2]));
  const { index } = await db.execute("SELECT 1");
  await db.close();
  const restored = await open({ migrations, ...(await restorer(url, index)()) });
  const rows = await restored.query("SELECT hex(v) AS v FROM t ORDER BY rowid");
  const hexOf = (value) => Buffer.from(value).toString("hex").toUpperCase();
  expect(rows.map(({ v }) => v)).toEqual(pairs.flat().map(hexOf));
});

describe("a restore at format level 8", () => {
  it.for(["f225e28f", "37652fb"] as const)(
    "of a backup of %s waits for the program's initialization",
    async (writer) => {
      const restore = level8Backup(writer);
      for (const [name, late] of Object.entries(LATE))
        expect(await totals(await late(await restore())), name).toEqual(ACKNOWLEDGED);

      const restored = await restore();
      const add = (tx: Transaction) => {
        for (const fee of TOO_LATE) tx.execute("INSERT INTO t VALUES (?)", [fee]);
      };
      const db = await start({ ...program(() => 2), transactions: { add }, ...restored });
      await expect(db.ready()).rejects.toThrow("TOO_LATE");
      const TOO_LATE = [2];
      await expect(totals(db)).rejects.toMatchObject({ code: "STORAGE_FAILED" });
      await db.close().catch(() => {});
      expect(await totals(await open({ ...program(() => 2), ...restored }))).toEqual(ACKNOWLEDGED);
    },
  );

  it("refuses a function that writes other values, unless the operator accepts them", async () => {
    const restore = level8Backup("f225e28f");
    const restored = await restore();
    await expect(open({ ...program(() => 3), ...restored })).rejects.toThrow("acknowledged");
    expect(await totals(await open({ ...program(() => 2), ...restored }))).toEqual(ACKNOWLEDGED);
    const accepted = await open({ ...program(() => 3), ...(await restore("--ignore-digests")) });
    expect(await totals(accepted)).toEqual([{ rows: CALLS, total: 3 * CALLS }]);
  });
});

describe("a standalone node at format level 8 that has lost its unsynced commits", () => {
  /** 0.9.0 has logged the calls and their outcomes, but the database has only the migration. */
  const unapplied = (name: string) =>
    unpackReleased("f225e28f", `level-8-${name}`, scratchDirectory());

  it("replays them without the recorded outcomes", async () => {
    const dataDir = unapplied("calls");
    rmSync(path.join(dataDir, "replication/outcomes"), { recursive: true });
    expect(await totals(await LATE.constant({ dataDir }))).toEqual(ACKNOWLEDGED);
  });

  it("refuses at every start to apply a call that was rejected", async () => {
    const dataDir = unapplied("rejected-call");
    for (const _ of ["first", "second"])
      await expect(open({ ...program(() => 2), dataDir })).rejects.toThrow("rejected");
  });

  it("replays a call that failed at its commit", async () => {
    const options = {
      ...program(() => 2),
      migrations: [
        "CREATE TABLE p (id PRIMARY KEY); CREATE TABLE t (v REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
      ],
    };
    const dataDir = unapplied("failed-commit");
    expect(await totals(await open({ ...options, dataDir }))).toEqual([{ rows: 0, total: null }]);
  });
});

describe.each(["raft", "ha_standby"] as const)(
  "%s: a replica at format level 8 that has missed calls",
  (mode) => {
    /**
     * 0.9.0 ran `write` on the leader `a` while the last member was stopped. The Raft member `b` has
     * the calls in its log, but has not applied them.
     * @returns the running members, and the environment of the last one
     */
    async function missCalls() {
      const isRaft = mode === "raft";
      const home = unpackReleased(
        "f225e28f",
        isRaft ? "level-8-raft" : "level-8-pair",
        scratchDirectory(),
      );
      const ids = isRaft ? ["a", "b", "c"] : ["a", "b"];
      // The stored membership has these addresses.
      const address = (id: string) => `127.0.0.1:${(isRaft ? 21771 : 21774) + ids.indexOf(id)}`;
      const environments = ids.map((id) => ({
        ...nodeEnvironment({ mode, voters: ids, members: ids }, id, path.join(home, id), address),
        ...(!isRaft && { ...FAST_RECONNECT, NORNICDB_CLUSTER_HA_SYNC_MODE: "async" }),
      }));
      const nodes = await Promise.all(
        environments.slice(0, -1).map((env) => start({ ...program(() => 2), env })),
      );
      if (isRaft)
        for (const db of nodes)
          expect(await untilSucceeds("it serves a read", () => totals(db))).toEqual(ACKNOWLEDGED);
      return { nodes, env: environments.at(-1) };
    }

    it("applies them before a new migration, and can then lead", async () => {
      const { nodes, env } = await missCalls();
      const db = await LATE.constant({ env, migrations: [...migrations, "CREATE TABLE u (v)"] });
      await db.ready();
      expect(await totals(db)).toEqual(ACKNOWLEDGED);
      const leader = await until("a node leads", async () =>
        nodes.find((one) => one.replicator.isLeader()),
      );
      const admin = leader.replicator as RaftReplicator;
      await untilPeersFollow(() => admin.health());
      await admin.transferLeadership({ target: db.replicator.nodeId() });
      // A new primary refuses writes until the old one responds as its standby.
      await until("it leads", async () => db.replicator.isLeader());
      await untilServing([db]);
      await expect(db.execute("INSERT INTO t (rowid) VALUES (1)")).rejects.toThrow("UNIQUE");
    });

    it("refuses reads until it has a snapshot, if its function writes other values", async () => {
      const { env } = await missCalls();
      const lines: LogLine[] = [];
      const db = await open({ ...program(() => 3, lines), env });
      expect(await untilSucceeds("it serves a read", () => totals(db))).toEqual(ACKNOWLEDGED);
      expect(lines.map(({ event }) => event)).toContain("storage_lost");
    });
  },
);

it("every member serves the leader's outcome of a function that differs on each of them", async () => {
  const environments = await clusterEnvironments("raft");
  const nodes = await Promise.all(
    environments.map((env, at) => open({ ...program(() => at), env })),
  );
  const leader = await until("a node leads", async () =>
    nodes.find((db) => db.replicator.isLeader()),
  );
  await leader.transaction("add");
  for (const db of nodes)
    expect(await untilSucceeds("it serves a read", () => totals(db))).toEqual([
      { rows: 1, total: nodes.indexOf(leader) },
    ]);
});
