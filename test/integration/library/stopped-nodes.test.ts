import * as fs from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { openGraph, openStateMachine } from "../../harness/library.ts";
import { bundleUrl } from "../../harness/nornicd.ts";
import { run } from "../../support/nornicctl.ts";
import { store as aborting, set } from "../../support/release-cluster.ts";

const { openSqlite } = await import(bundleUrl("sqlite"));

const store: typeof aborting = { ...aborting, onException: "stop" };
const source = (dataDir) => ({ dataDir, env: { NORNICDB_CLUSTER_THREADS: "single" } });
const migrations = ["CREATE TABLE t (key TEXT); CREATE INDEX by_key ON t (key)"];

/** Each starts a node, writes the keys, and returns all keys that it has. */
const PROGRAMS = {
  async graph(dataDir, ...keys) {
    await using graph = await openGraph(source(dataDir));
    for (const key of keys) await graph.put(key, { properties: { key } });
    const { records } = await graph.query("MATCH (n) RETURN n.key AS key ORDER BY key");
    return records.map(({ key }) => key);
  },
  async defined(dataDir, ...keys) {
    await using node = await openStateMachine(store, source(dataDir));
    for (const key of keys) await node.apply(set(key));
    return await node.read(({ values }) => [...values.keys()]);
  },
  async sqlite(dataDir, ...keys) {
    await using db = await openSqlite({ ...source(dataDir), migrations });
    for (const key of keys) await db.execute("INSERT INTO t VALUES (?)", [key]);
    return (await db.query("SELECT key FROM t ORDER BY key")).map(({ key }) => key);
  },
};

async function ctl(dataDir, args, expectedExit = 0, env = {}) {
  const { exit, out, err } = await run([...args, "--data-dir", dataDir, "--json"], env);
  expect(exit, out + err).toBe(expectedExit);
  return JSON.parse(out || err);
}

async function saveOffline(dataDir) {
  const file = path.join(testDirectory(), "saved");
  await ctl(dataDir, ["snapshot", "save", "--offline", file]);
  return file;
}

function flipBit(file, find) {
  const bytes = fs.readFileSync(file);
  bytes[find(bytes)] ^= 1;
  fs.writeFileSync(file, bytes);
}

describe.each(Object.entries(PROGRAMS))("%s", (_, program) => {
  it("WI-21 a restore, a rejoin and discarding their data leave the operator's files", async () => {
    const dataDir = testDirectory();
    await program(dataDir, "a");
    const own = [
      "snapshots/monday-1.snapshot",
      "snapshots/x.corrupt",
      "sqlite/app.db",
      "replication/notes",
    ];
    for (const name of own) {
      fs.mkdirSync(path.dirname(path.join(dataDir, name)), { recursive: true });
      fs.writeFileSync(path.join(dataDir, name), name);
    }
    await ctl(dataDir, ["snapshot", "restore", "--force", await saveOffline(dataDir)]);
    expect(await program(dataDir)).toEqual(["a"]);
    const member = { NORNICDB_CLUSTER_MODE: "raft", NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688" };
    await ctl(dataDir, ["rejoin", "--yes"], 0, member);
    const { items } = await ctl(dataDir, ["set-aside", "list"]);
    await ctl(dataDir, ["set-aside", "discard", ...items.map(({ name }) => name)]);
    expect(own.map((name) => fs.readFileSync(path.join(dataDir, name), "utf8"))).toEqual(own);
    await ctl(dataDir, ["rejoin", "--cancel"]);
    expect(await program(dataDir)).toEqual([]);
  });

  it("the data that a restore has set aside can be checked, saved and restored", async () => {
    const dataDir = testDirectory();
    await program(dataDir, "a");
    const older = await saveOffline(dataDir);
    await program(dataDir, "b");
    const { kept } = await ctl(dataDir, ["snapshot", "restore", "--force", older]);
    expect(await ctl(kept[0], ["damage", "list"])).toMatchObject({ sound: true });
    const spare = testDirectory();
    await ctl(spare, ["snapshot", "restore", await saveOffline(kept[0])]);
    expect(await program(spare)).toEqual(["a", "b"]);
  });
});

it("WI-21 undoing a restore brings back the decision to skip an entry", async () => {
  const dataDir = testDirectory();
  await PROGRAMS.defined(dataDir, "a");
  const older = await saveOffline(dataDir);
  await expect(PROGRAMS.defined(dataDir, "b", 5)).rejects.toThrow("toLowerCase");
  const { last } = await ctl(dataDir, ["wal", "info"]);
  await ctl(dataDir, ["skip-entry", String(last.index)]);
  const { kept } = await ctl(dataDir, ["snapshot", "restore", "--force", older]);
  const undone = testDirectory();
  fs.cpSync(kept[0], undone, { recursive: true });
  fs.cpSync(kept[1], path.join(undone, "replication"), { recursive: true });
  expect(await PROGRAMS.defined(undone)).toEqual(["a", "b"]);
  expect(await PROGRAMS.defined(dataDir, "c", "d")).toEqual(["a", "c", "d"]);
});

describe("a corrupt SQLite file", () => {
  function corrupt(dataDir, part) {
    const file = path.join(dataDir, "sqlite/main.db");
    const db = new Database(file, { readonly: true });
    const page = db
      .prepare("SELECT rootpage FROM sqlite_schema WHERE name = 'by_key'")
      .pluck()
      .get();
    const start = (page - 1) * db.pragma("page_size", { simple: true });
    db.close();
    flipBit(
      file,
      (bytes) => ({ header: 0, page: start, key: bytes.indexOf("needle", start) })[part],
    );
  }

  it.each(["header", "page", "key"])("is rebuilt from a complete log: %s", async (part) => {
    const dataDir = testDirectory();
    await PROGRAMS.sqlite(dataDir, "a", "needle");
    corrupt(dataDir, part);
    const before = directoryHashes(dataDir);
    expect(await ctl(dataDir, ["damage", "list"], 2)).toMatchObject({ sound: false });
    expect(directoryHashes(dataDir)).toEqual(before);
    const { kept } = await ctl(dataDir, ["damage", "repair"]);
    expect((await ctl(dataDir, ["set-aside", "list"])).items).toMatchObject([{ paths: [kept] }]);
    expect(await PROGRAMS.sqlite(dataDir)).toEqual(["a", "needle"]);
  });

  it("stays in place if the log is incomplete", async () => {
    const dataDir = testDirectory();
    await PROGRAMS.sqlite(dataDir, "needle");
    await ctl(dataDir, ["snapshot", "restore", "--force", await saveOffline(dataDir)]);
    await PROGRAMS.sqlite(dataDir);
    corrupt(dataDir, "key");
    const before = directoryHashes(dataDir);
    await ctl(dataDir, ["damage", "repair", "--accept-loss"], 2);
    expect(directoryHashes(dataDir)).toEqual(before);
  });
});

it("a corrupt snapshot file is set aside only if another one and the log replace it", async () => {
  const dataDir = testDirectory();
  const directory = path.join(dataDir, "snapshots");
  const snapshots = () => fs.readdirSync(directory).filter((name) => name.endsWith(".snapshot"));
  const corrupt = (name) => flipBit(path.join(directory, name), (bytes) => bytes.length >> 1);
  await PROGRAMS.defined(dataDir, "a");
  await ctl(dataDir, ["snapshot", "restore", "--force", await saveOffline(dataDir)]);
  await PROGRAMS.defined(dataDir, "b");
  corrupt(snapshots().at(-1));
  expect((await ctl(dataDir, ["damage", "list"], 2)).other).toEqual([
    expect.stringContaining(snapshots().at(-1)),
  ]);
  expect(await ctl(dataDir, ["damage", "repair"])).toMatchObject({ sound: true });
  expect(await PROGRAMS.defined(dataDir)).toEqual(["a", "b"]);

  const names = snapshots();
  names.forEach(corrupt);
  await ctl(dataDir, ["damage", "repair"], 2);
  expect(snapshots()).toEqual(names);
});
