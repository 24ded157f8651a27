import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import type { Transaction } from "../../pkg/api/sqlite.ts";
import { LEVEL_FLOOR } from "../../pkg/replication/ports/format-level.ts";
import { httpRequest } from "../harness/http-request.ts";
import { openStateMachine } from "../harness/library.ts";
import { ROOT, startNornicd } from "../harness/nornicd.ts";
import {
  releasedFile,
  releasedJson,
  releasesFrom,
  unpackReleased,
} from "../harness/released-files.ts";
import { until } from "../harness/until.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { open } from "../support/sqlite/cluster.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const SUMMARY = "MATCH (a:Item)-[r:NEXT]->() RETURN count(*), sum(a.n), toString(max(r.on))";
const SUMMARY_ROWS = [[10, 55, "2024-02-20"]];

const folder = mkdtempSync(path.join(tmpdir(), "released-data-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const newDirectory = () => mkdtempSync(path.join(folder, "data-"));

async function start(dataDir: string, environment: Record<string, string> = {}): Promise<string> {
  const node = await startNornicd({ dataDir, environment: { ...PLACEMENT, ...environment } });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  await until(
    "the node is ready",
    async () => (await httpRequest(`${node.url}/readyz`)).status === 200,
  );
  return node.url;
}

/** @returns the new data directory */
async function restore(backup: string, environment: Record<string, string> = {}): Promise<string> {
  const dataDir = newDirectory();
  const args = ["restore", "--from", `file://${backup}`, "--data-dir", dataDir];
  const { code, err } = await runNornicctl(args, environment);
  expect(code, err).toBe(0);
  return dataDir;
}

async function expectGraphAndViewer(dataDir: string): Promise<void> {
  const url = await start(dataDir, { NORNICDB_AUTH: "admin:fixture-admin" });
  const run = (statement: string, password = "fixture-viewer") =>
    httpRequest(
      `${url}/query`,
      "POST",
      { statement },
      { authorization: `Basic ${btoa(`viewer:${password}`)}` },
    );
  expect((await run(SUMMARY)).body.rows).toEqual(SUMMARY_ROWS);
  expect((await run("CREATE ()")).status).toBe(403);
  expect((await run(SUMMARY, "another-password")).status).toBe(401);
}

describe.each(releasesFrom("20ce6cc"))("data written by %s opens intact", (release) => {
  const unpack = (name: string) => unpackReleased(release, name, newDirectory());

  it("an export", async () => {
    const file = path.join(folder, "export.jsonl");
    writeFileSync(file, releasedFile(release, "export.jsonl"));
    const url = await start(newDirectory());
    const { code, err } = await runNornicctl(["--endpoint", url, "import", file]);
    expect(code, err).toBe(0);
    const { body } = await httpRequest(`${url}/query`, "POST", { statement: SUMMARY });
    expect(body.rows).toEqual(SUMMARY_ROWS);
  });

  it("a store with a user", () => expectGraphAndViewer(unpack("users")));

  it("an encrypted continuous backup", async () => {
    const environment = { NORNICDB_BACKUP_ENCRYPTION_KEY: Buffer.alloc(32, 7).toString("base64") };
    await expectGraphAndViewer(await restore(unpack("backup"), environment));
  });

  it("a defined state machine, with the request ids of its snapshot and of its log", async () => {
    const definition = {
      initial: () => ({ counts: new Map<string, number>() }),
      apply({ counts }: { counts: Map<string, number> }, { key }: { key: string }): number {
        const count = (counts.get(key) ?? 0) + 1;
        counts.set(key, count);
        return count;
      },
    };
    const node = await openStateMachine(definition, { dataDir: unpack("state-machine") });
    onTestFinished(() => node.close());
    const retry = (requestId: string) => node.apply({ key: "k0" }, { requestId });
    expect(await retry("r4")).toMatchObject({ result: 2, replayed: true });
    expect(await retry("r36")).toMatchObject({ result: 10, replayed: true });
    const counts = await node.read((state) => Object.fromEntries(state.counts));
    expect(counts).toEqual({ k0: 10, k1: 10, k2: 10, k3: 10 });
  });
});

describe.each(releasesFrom("37652fb"))("an application's data of %s opens intact", (release) => {
  const level = LEVEL_FLOOR;
  const unpack = (name: string) => unpackReleased(release, name, newDirectory());

  async function expectNotes(dataDir: string): Promise<void> {
    const hit = (tx: Transaction, { id }: { id: number }) =>
      tx.query("UPDATE notes SET hits = hits + 1 WHERE id = ? RETURNING hits", [id])[0]?.hits;
    const migrations = ["ALTER TABLE notes ADD COLUMN hits INTEGER NOT NULL DEFAULT 0"];
    const db = await open({ dataDir, version: 1, migrations, transactions: { hit } });
    expect(await db.query("SELECT * FROM notes ORDER BY id")).toEqual(
      releasedJson(release, "sqlite"),
    );
    const retry = db.execute("INSERT INTO notes (body) VALUES (?)", ["note 7"], {
      requestId: "r7",
    });
    expect(await retry).toMatchObject({ lastInsertRowid: 9, replayed: true });
    expect(await db.transaction("hit", { id: 1 })).toMatchObject({ result: 11 });
    expect(await db.replicator.order("upgrade status", {})).toMatchObject({ level });
  }

  it("a SQLite database", () => expectNotes(unpack("sqlite")));

  it("the continuous backup of a SQLite database", async () => {
    await expectNotes(await restore(unpack("sqlite-backup")));
  });

  it("a defined state machine at version 2", async () => {
    const definition = {
      version: 2,
      initial: () => ({ sum: 0 }),
      migrate(state: { sum: number }): void {
        state.sum *= 10;
      },
      apply(state: { sum: number }, { n }: { n: number }, context: { version: number }): number {
        state.sum += n * context.version;
        return state.sum;
      },
    };
    const node = await openStateMachine(definition, { dataDir: unpack("state-machine-v2") });
    onTestFinished(() => node.close());
    expect(await node.read(({ sum }) => sum)).toBe(120);
    expect(await node.replicator.order("upgrade status", {})).toMatchObject({ level });
  });
});

describe.each(releasesFrom("689cf09"))("SQLite transactions of %s are intact", (release) => {
  const unpack = (name: string) => unpackReleased(release, name, newDirectory());

  async function expectLists(dataDir: string): Promise<void> {
    const db = await open({ dataDir });
    const retry = db.transaction((tx) => tx.execute("DELETE FROM items"), { requestId: "t4" });
    expect(await retry).toMatchObject({ result: 40, replayed: true });
    expect({
      lists: await db.query("SELECT * FROM lists ORDER BY id"),
      items: await db.query("SELECT * FROM items ORDER BY id"),
    }).toEqual(releasedJson(release, "transactions"));
  }

  it("in a data directory", () => expectLists(unpack("transactions")));

  it("after a restore that replays every entry", async () => {
    await expectLists(await restore(unpack("transactions-backup")));
  });
});

describe("the attachments of 9f5e26487 are intact", () => {
  const unpack = (name: string) => unpackReleased("9f5e26487", name, newDirectory());

  it.each([
    ["in a data directory", async () => unpack("blobs")],
    ["after a restore", () => restore(unpack("blobs-backup"))],
  ])("%s", async (_, directory) => {
    const db = await open({ dataDir: await directory() });
    const body = Buffer.alloc(300_000, "a large value \x00\xff", "latin1");
    const insert = (requestId: string) =>
      db.execute("INSERT INTO blobs (body) VALUES (?)", [body], { requestId });
    expect(await insert("order-1")).toMatchObject({ lastInsertRowid: 1, replayed: true });
    expect(await insert("order-4")).toMatchObject({ lastInsertRowid: 4 });
    const equal = await db.query("SELECT id FROM blobs WHERE body = ?", [body]);
    expect(equal).toEqual([1, 2, 3, 4].map((id) => ({ id })));
  });
});

it("SM-15 replays a migration of 37652fb that returned a part of the state", async () => {
  const initial = () => ({ outer: { inner: { count: 0 } } });
  const migrate = (state: object) => Object(state).outer.inner;
  // The fixture has no snapshot, and its log has a `ping` before and after the migration.
  const node = await openStateMachine(
    { version: 2, initial, migrate, commands: { ping() {} } },
    { dataDir: unpackReleased("37652fb", "partial-migration", newDirectory()) },
  );
  onTestFinished(() => node.close());
  await node.apply({ op: "ping" } as never);
  expect(await node.read(structuredClone)).toEqual({ count: 0 });
});

describe("the log of 5328f304", () => {
  const unpack = (name: string) => unpackReleased("5328f304", name, newDirectory());

  describe.each([
    ["in a data directory", async (name: string) => unpack(name)],
    ["after a restore", (name: string) => restore(unpack(`${name}-backup`))],
  ])("%s", (_, directoryOf) => {
    it("keeps a command aborted, although it no longer throws", async () => {
      const definition = {
        initial: () => ({ sum: 0 }),
        apply: (state: { sum: number }, { n }: { n: number }) => (state.sum += n),
      };
      // The log has the commands 1, 2, 100 and 4, and the abort of the third.
      const node = await openStateMachine(definition, { dataDir: await directoryOf("aborted") });
      onTestFinished(() => node.close());
      expect(await node.read(({ sum }) => sum)).toBe(7);
      expect(await node.apply({ n: 100 })).toMatchObject({ result: 107 });
    });

    it("keeps the rowids of a table without a key across a VACUUM", async () => {
      const db = await open({ dataDir: await directoryOf("rowids") });
      expect(await db.query("SELECT rowid, word FROM words")).toEqual([
        { rowid: 2, word: "b" },
        { rowid: 4, word: "d" },
      ]);
    });
  });
});

describe("data written by 2ebc1935 opens intact", () => {
  const unpack = (name: string) => unpackReleased("2ebc1935", name, newDirectory());

  async function expectUnderPreload(cwd: string, settings: Record<string, string> = {}) {
    mkdirSync(path.join(cwd, "node_modules"));
    symlinkSync(ROOT, path.join(cwd, "node_modules/nornic-replication"));
    const driver = "node_modules/better-sqlite3";
    symlinkSync(path.join(ROOT, driver), path.join(cwd, driver));
    const program = `const db = require("better-sqlite3")("app.db");
      console.log(JSON.stringify([
        "SELECT * FROM notes ORDER BY id",
        "SELECT * FROM tags ORDER BY rowid",
        "SELECT rowid FROM words('b*')",
        "PRAGMA user_version",
      ].map((sql) => db.prepare(sql).all())));`;
    writeFileSync(path.join(cwd, "app.cjs"), program);
    const args = ["--import", "nornic-replication/register", "app.cjs"];
    const env = { ...process.env, NORNICDB_SQLITE_FILE: "./app.db", ...settings };
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env });
    expect(JSON.parse(stdout)).toEqual(releasedJson("2ebc1935", "preload"));
  }

  it("the directory of a killed application under the preload", () =>
    expectUnderPreload(unpack("preload")));

  it("the continuous backup of that application", async () => {
    const dataDir = await restore(unpack("preload-backup"));
    await expectUnderPreload(newDirectory(), { NORNICDB_DATA_DIR: dataDir });
  });

  it("SQLite in two regions, after a switchover", async () => {
    const regions = { eu: ["eu1"], us: ["us1"] };
    const topology = { mode: "multi_region", regions, primaryRegion: "eu" } as const;
    // The stored membership has these addresses.
    const address = (id: string) => `127.0.0.1:${id === "eu1" ? 21761 : 21762}`;
    const openMember = (id: string) =>
      open({ env: nodeEnvironment(topology, id, unpack(`primary-region-${id}`), address) });
    const [eu, us] = await Promise.all([openMember("eu1"), openMember("us1")]);
    const seats = "SELECT n FROM seats ORDER BY n";
    for (const db of [eu, us]) {
      expect(await db.query(seats)).toEqual([{ n: 1 }, { n: 2 }]);
      expect(await db.replicator.health()).toMatchObject({ primaryRegion: "us" });
    }
    await eu.execute("INSERT INTO seats VALUES (3)");
    expect(await us.query(seats)).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }]);
  });

  it("the backup of a transaction of 110,000 nodes", async () => {
    const url = await start(await restore(unpack("large-transaction-backup")));
    const statement = "MATCH (m:Many) RETURN sum(m.n)";
    const { body } = await httpRequest(`${url}/query`, "POST", { statement });
    expect(body.rows).toEqual([[6_050_055_000]]);
  });
});
