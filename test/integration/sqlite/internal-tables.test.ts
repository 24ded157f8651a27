import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { inspect, promisify } from "node:util";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import { sumOf } from "../../../pkg/sqlite/format/file-digest.ts";
import { Scanner } from "../../../pkg/sqlite/scan/scanner.ts";
import { clusterEnvironments, type LogLine } from "../../harness/embedded-cluster.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";
import { open, scratchDirectory, type TestDatabase } from "../../support/sqlite/cluster.ts";
import { driversOn, FILE, promised } from "../../support/sqlite/drivers.ts";
import { execute, pipeline } from "../../support/sqlite/hrana.ts";
import { command } from "../../support/sqlite/replica.ts";

const migrations = ["CREATE TABLE t (v)"];
const CONTENT = "a secret in a chunk";
const HASH = createHash("sha256").update(CONTENT).digest("base64url");
const LEAK = new RegExp(`secret|${Buffer.from("secret").toString("hex")}|${HASH}`, "i");

/** Leaves a row in every internal table. Those of files have a secret, or its hash. */
async function fill(db: TestDatabase): Promise<void> {
  const send = async (changes: object[], cut: object, bytes: string, chunks: unknown[] = []) => {
    const entry = command(["files", { source: "s", chunks, changes, cut }], Buffer.from(bytes));
    return (await db.replicator.apply(entry, { claim: { files: "background" } })).index;
  };
  const file = { kind: "file", mode: 0o600, mtimeMs: 1, size: CONTENT.length, data: HASH };
  const at = (path: string, base = 0) => ({ root: "data", path, base });
  const patch = (path: string, base: number, text: string) => ({
    ...at(path, base),
    content: { ...file, data: "", digest: sumOf(Buffer.from(text), 0).toString(16) },
    patch: { chunks: [], ranges: [[0, text.length]] },
  });
  const whole = ["a", "b"].map((path) => ({ ...at(path), content: file }));
  const cut = (number: number, isLast = true) => ({ number, part: 0, isLast });
  const base = await send(whole, cut(1), CONTENT, [[HASH, CONTENT.length]]);
  await send([patch("a", base, "a secret in a block")], cut(2), "a secret in a block");
  await send([patch("b", base, "a secret in a part.")], cut(3, false), "a secret in a part.");
  await db.execute("INSERT INTO t VALUES (1)", [], { requestId: "kept" });
  await db.replicator.apply(command(["stage", "import", 0], Buffer.from("staged")));
}

function withReplica<T>(file: string, use: (replica: Database.Database) => T): T {
  const replica = new Database(file, { readonly: true });
  try {
    return use(replica);
  } finally {
    replica.close();
  }
}

const internalTables = (file: string): string[] =>
  withReplica(file, (replica) =>
    replica
      .prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '_nornic_*'")
      .pluck()
      .all(),
  );

const rowsOf = (file: string, table: string): unknown[] =>
  withReplica(file, (replica) => replica.prepare(`SELECT * FROM ${table}`).all());

/** The checksums of a full verification, and those of all its samples. */
async function checksumsOf(file: string): Promise<string[]> {
  const scanner = new Scanner();
  scanner.pin(file);
  const results = [await scanner.checksums(undefined), await scanner.checksums([[0, 1024]])];
  scanner.release();
  return results.map(({ sums }) => sums.join());
}

/** Flips one bit near the end of the last row of a closed table, whose root page is a leaf. */
function corruptLastRow(file: string, table: string): void {
  const sql = "SELECT pgoffset FROM dbstat WHERE name = ? AND path = '/' AND ncell > 0";
  const page = withReplica(file, (replica) => replica.prepare(sql).pluck().get(table));
  const bytes = fs.readFileSync(file);
  let at = page + bytes.readUInt16BE(page + 6 + 2 * bytes.readUInt16BE(page + 3));
  const varint = (): number => {
    let value = 0;
    for (let count = 1; ; count += 1) {
      value = 128 * value + (bytes[at] & 127);
      if (bytes[at++] < 128 || count === 9) return value;
    }
  };
  const size = varint();
  const hasRowid = bytes[page] === 13;
  if (hasRowid) varint();
  at += size - 1;
  // Malformed JSON would be found too easily.
  while ('"]}'.includes(String.fromCharCode(bytes[at]))) at -= 1;
  bytes[at] ^= 1;
  fs.writeFileSync(file, bytes);
}

it("FS-13 verification finds and repairs a changed byte in each internal table", async () => {
  const lines: LogLine[] = [];
  const environments = await clusterEnvironments("raft");
  const nodes = await Promise.all(environments.map((env) => open({ env, migrations }, lines)));
  const leader = await until("a node leads", async () =>
    nodes.find((db) => db.replicator.isLeader()),
  );
  await fill(leader);
  const at = nodes.findIndex((db) => db !== leader);
  const verify = async () => (await (leader.replicator as RaftReplicator).verify()).result;
  const repairs = () => lines.filter(({ event }) => event === "replica_repaired").length;
  expect([await verify(), repairs()]).toEqual(["equal", 0]);
  // The writer sets SQLite's counters by writing this table, and nothing reads its rows.
  const tables = internalTables(leader.path).filter((name) => name !== "_nornic_session");
  expect(tables).toHaveLength(11);
  const { path } = nodes[at];
  await nodes[at].close();
  const sound = await checksumsOf(path);
  const copy = `${scratchDirectory()}/copy.db`;
  for (const table of tables) {
    fs.copyFileSync(path, copy);
    corruptLastRow(copy, table);
    expect((await checksumsOf(copy)).filter((sums) => sound.includes(sums)).length, table).toBe(0);
  }
  for (const table of tables) corruptLastRow(path, table);
  // With the migrations, its setup would take the changed checksum for a changed script.
  await open({ env: environments[at] }, lines);
  expect([await verify(), repairs()]).toEqual(["equal", 1]);
  for (const table of tables)
    expect(rowsOf(path, table), table).toEqual(rowsOf(leader.path, table));
});

/** Each list of statements would return the rows of the table. */
function attemptsOn(table: string, column: string): string[][] {
  const names = [table, `"${table}"`, `[${table}]`, `\`${table}\``, `'${table.toUpperCase()}'`];
  const value = `CAST(${column} AS TEXT)`;
  const select = `SELECT ${value} FROM '${table}'`;
  const inT = "SELECT * FROM t";
  const withView = (create: string) => [create, "SELECT * FROM v"];
  return [
    ...names.flatMap((name) => [name, `main.${name}`]).map((n) => [`SELECT ${value} FROM ${n}`]),
    [`SELECT ${value} FROM t JOIN t AS u ON 1 IS DISTINCT FROM 2,/**/(('${table}'))`],
    [`SELECT ${value}, ?1FROM'${table}'`],
    [`WITH x AS (${select}) SELECT (SELECT group_concat("${value}") FROM x)`],
    [`SELECT json_extract('{}', (${select}))`],
    [`INSERT INTO t ${select} RETURNING v`],
    [`UPDATE t SET v = ${value} FROM '${table}' RETURNING v`],
    withView(`CREATE TABLE v AS ${select}`),
    withView(`CREATE VIEW v AS ${select}`),
    withView(`CREATE VIRTUAL TABLE v USING fts4 (${column}, content='${table}')`),
    withView(`CREATE VIRTUAL TABLE v USING fts5 (${column}, content=${table})`),
    withView(`ALTER TABLE '${table}' RENAME TO v`),
    [`CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO t ${select}; END`, "DELETE FROM t", inT],
    [`VACUUM INTO '/missing/' || (${select})`],
  ];
}

const INDIRECT = [
  ["SELECT * FROM dbstat"],
  ["SELECT CAST(data AS TEXT) FROM sqlite_dbpage"],
  ["ANALYZE", "SELECT CAST(sample AS TEXT) FROM sqlite_stat4"],
  [
    "CREATE VIEW v AS SELECT 1",
    "PRAGMA writable_schema = ON",
    "UPDATE sqlite_schema SET sql = 'CREATE VIEW v AS SELECT CAST(bytes AS TEXT) FROM _nornic' || '_file_pieces' WHERE name = 'v'",
    "SELECT * FROM v",
    "DROP VIEW v",
  ],
];

it("FS-8 no interface returns the content of a file from any internal table", async () => {
  const [hrana, admin] = [await freePorts(1), await freePorts(1)];
  const directory = scratchDirectory();
  const env = { NORNICDB_DATA_DIR: `${directory}/node` };
  const listeners = {
    NORNICDB_HRANA_ADDR: `127.0.0.1:${hrana}`,
    NORNICDB_ADMIN_ADDR: `127.0.0.1:${admin}`,
  };
  const db = await open({ env: { ...env, ...listeners }, migrations });
  await fill(db);
  const secrets = internalTables(db.path).flatMap((table) =>
    withReplica(db.path, (replica) => {
      const rows = replica.prepare(`SELECT * FROM ${table}`).all();
      const columns = Object.keys(rows[0] ?? {});
      const secret = columns.filter((column) => rows.some((row) => LEAK.test(`${row[column]}`)));
      return secret.map((column) => [table, column] as const);
    }),
  );
  expect(new Set(secrets.map(([table]) => table)).size).toBe(5);
  const attempts = [...secrets.flatMap((one) => attemptsOn(...one)), ...INDIRECT];
  const leaks: string[] = [];
  const print = (value: unknown) => inspect(value, { depth: null, maxArrayLength: null });
  const through = async (
    name: string,
    send: (sql: string, params: number[]) => unknown,
    tried = attempts,
  ) => {
    const respond = (sql: string) =>
      Promise.try(send, sql, sql.includes("?1") ? [1] : []).then(print, String);
    expect(await respond("SELECT 'a secret'"), name).toMatch(LEAK);
    for (const sql of tried.flat())
      if (LEAK.test(await respond(sql))) leaks.push(`${name}: ${sql}`);
  };
  const url = `http://127.0.0.1:${hrana}`;
  const endpoint = { NORNICDB_ENDPOINT: `http://127.0.0.1:${admin}` };
  await through("query", (sql, params) => db.query(sql, params));
  await through("execute", (sql, params) => db.execute(sql, params));
  const connection = db.connect();
  await through("connection", (sql, params) => connection.execute(sql, params));
  await connection.close();
  await through("libSQL", (sql, params) => {
    const args = params.map((one) => ({ type: "float", value: one }));
    return pipeline(url, { requests: [execute(sql, { args }), { type: "close" }] });
  });
  // It is a libSQL client, so one statement for each table suffices.
  const plain = secrets.flatMap((one) => attemptsOn(...one).slice(0, 1));
  await through("nornicctl", (sql) => run(["sql", sql], endpoint), plain);
  const copies = ["export", "backup", "vacuum", "sqlite3"].map((name) => `${directory}/${name}`);
  // These commands start threads, which need the bundle.
  const bundled = (...args: string[]) =>
    promisify(execFile)(process.execPath, [NORNICCTL, ...args], { env: endpoint });
  await bundled("sqlite", "export", copies[0]);
  const dump = await (await fetch(`${url}/dump`)).text();
  expect(dump).toContain("CREATE TABLE t");

  const crafted = `${directory}/crafted`;
  new Database(crafted).exec("CREATE VIEW v AS SELECT * FROM '_nornic_file_pieces'").close();
  await expect(bundled("sqlite", "import", crafted, "--yes")).rejects.toThrow(/is reserved/);
  await db.close();

  const drivers = driversOn(env);
  const handle = new drivers.Database(FILE);
  await through("better-sqlite3", (sql, params) => {
    const statement = handle.prepare(sql);
    return statement[statement.reader ? "all" : "run"](params.length > 0 ? { 1: 1 } : []);
  });
  await handle.backup(copies[1]);
  handle.exec(`VACUUM INTO '${copies[2]}'`);
  const backup = new drivers.sqlite3.Database(FILE).backup(copies[3]);
  await promised(backup, "step", -1);
  const images = [dump, handle.serialize(), ...copies.map((file) => fs.readFileSync(file))];
  expect(images.map((image) => LEAK.test(image.toString("latin1")))).not.toContain(true);
  expect(leaks).toEqual([]);
});
