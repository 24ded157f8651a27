import { crc32, inflateRawSync } from "node:zlib";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { selectAll, withConnection } from "../../../pkg/sqlite/file/connection.ts";
import { readMetadata } from "../../../pkg/sqlite/file/metadata.ts";
import { decodeCommand, setCallerZone } from "../../../pkg/sqlite/format/command.ts";
import { EXECUTED_COMMAND, encodeExecution } from "../../../pkg/sqlite/format/execution.ts";
import { sumOf } from "../../../pkg/sqlite/format/file-digest.ts";
import { UTC } from "../../../pkg/sqlite/format/time-zone.ts";
import { splitTranscript } from "../../../pkg/sqlite/writer/transcript-parts.ts";
import { decodeEntry } from "../../../pkg/state-machine/decode-entry.ts";
import { Entries, type PlainCommand } from "../../contract/entries.ts";
import { commandsOf, outcomeOf, Replica } from "../../support/sqlite/replica.ts";
import { contentOf } from "../../support/sqlite/workload.ts";
import { type Cases, expectFixture, readFixture } from "./fixture.ts";

// A command contains the version of SQLite, so the fixtures need a fixed one.
const { command, sqlCommand } = commandsOf("3.53.2");

it("pins the commands, results, internal tables and checksums of openSqlite", async () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  const commands = {
    declare: command(["declare", 1, ["f"], false]),
    migrate: command(["migrate", 1, "CREATE TABLE t (v NOT NULL)"]),
    values: sqlCommand({
      sql: "INSERT INTO t VALUES (?), (?), (?), (?) RETURNING v",
      params: [2n ** 60n, -Infinity, "ö", Buffer.from([0, 255])],
    }),
    functions: sqlCommand("SELECT random(), randomblob(4), datetime()"),
    failure: sqlCommand("INSERT INTO t VALUES (NULL)"),
    call: command(["call", "g", { $: undefined }]),
    chunk: command(["chunk", "c0", 0], Buffer.from("SQLite")),
    adopt: command(["adopt", "c0", 1]),
  };
  const cases: Cases = {};
  for (const [name, one] of Object.entries(commands)) {
    const [result] = replica.apply([log.plain(one, { RequestID: name })]);
    expect(one.type).toBe(129);
    cases[name] = one.data;
    cases[`${name} result`] = `${result?.ok ? result.value : result?.code}`;
  }
  for (const source of [
    "sql FROM sqlite_schema",
    "* FROM _nornic_state",
    "* FROM _nornic_migrations",
  ]) {
    cases[source] = JSON.stringify(
      withConnection(replica.file, (one) => selectAll(one, `SELECT ${source}`)),
    );
  }
  cases.checksums = await replica.checksums();
  cases.sample = await replica.checksums([[0, 1]]);
  expectFixture("application-sqlite", cases);
});

/** A leader and a follower at that format level. */
function executingPair(number = 9) {
  const leader = new Replica();
  const follower = new Replica();
  const log = new Entries();
  const level: Entry = { ...log.bytes(`{"level":${number}}`), kind: "level" };
  for (const replica of [leader, follower]) {
    onTestFinished(() => replica.destroy());
    replica.apply([level]);
  }
  const execute = (commands: readonly PlainCommand[], transaction?: string) => {
    const entries = commands.map((one) => log.plain(one));
    return leader.writer.speculate((one) => one.execute(entries, transaction));
  };
  return { leader, follower, execute, log };
}

it("pins the entries of an import", () => {
  const { leader, log } = executingPair(12);
  const commands = {
    stage: command(["stage", "i", 0], Buffer.from("SQLite")),
    refused: command(["import", "i", 1, 0]),
    unstage: command(["unstage", "i"]),
  };
  const cases: Cases = {};
  for (const [name, one] of Object.entries(commands)) {
    const [result] = leader.apply([log.plain(one)]);
    cases[name] = one.data;
    cases[`${name} result`] = `${result?.ok ? result.value : result?.message}`;
  }
  cases.state = JSON.stringify(withConnection(leader.file, readMetadata).staging);
  expectFixture("sqlite-import", cases);
});

it.each([12, 13])("IM-2 pins which commands refuse an import at level %i", (level) => {
  const { leader, follower, execute, log } = executingPair(level);
  const apply = (entries) => [leader, follower].map((one) => one.apply(entries)[0]);
  apply(execute([sqlCommand("CREATE TABLE t (v NOT NULL)")]));
  const refusing = [
    "CREATE TABLE IF NOT EXISTS t (v)",
    "DELETE FROM t WHERE 0",
    "INSERT INTO t VALUES (NULL)",
    "INSERT INTO t VALUES (1)",
    "CREATE INDEX i ON t (v)",
    "PRAGMA user_version = 3",
  ].filter((sql, at) => {
    const since = leader.writer.status().position.index;
    apply(execute([sqlCommand(sql)]));
    apply([log.plain(command(["stage", `i${at}`, 0], Buffer.from("SQLite")))]);
    const [own, other] = apply([log.plain(command(["import", `i${at}`, 1, since]))]);
    expect(other).toEqual(own);
    return own.message.includes("was written at");
  });
  expect(refusing).toHaveLength(level === 12 ? 6 : 3);
  expect(refusing.slice(-3).join()).toMatch(/VALUES \(1\).*INDEX.*user_version/);
});

it("pins the commands that the leader executes first", async () => {
  const { leader, follower, execute } = executingPair();
  const cases: Cases = {};
  const pin = (name: string, entries: readonly Entry[]) => {
    const results = leader.apply(entries);
    expect(entries.flatMap((entry) => follower.apply([entry]))).toEqual(results);
    for (const [at, entry] of entries.entries()) {
      expect(decodeEntry(entry)?.type).toBe(130);
      cases[`${name} ${at}`] = decodeEntry(entry)?.data ?? "";
    }
    cases[`${name} results`] = JSON.stringify(
      results.map((one) => (one.ok ? one.value : one.code)),
    );
  };
  const sql = "INSERT INTO t VALUES (random() || datetime()) RETURNING v, last_insert_rowid()";
  const state = { lastInsertRowid: "7", changes: 1, toggled: ["foreign_keys"] } as const;
  pin("migrate", execute([command(["migrate", 1, "CREATE TABLE t (v TEXT NOT NULL)"])]));
  pin("group", execute([sql, "INSERT INTO t VALUES (NULL)", sql].map((one) => sqlCommand(one))));
  pin(
    "rollback",
    execute([sqlCommand(sql), sqlCommand("INSERT OR ROLLBACK INTO t VALUES (NULL)")]),
  );
  pin("statement", execute([command(["statement", sql, [], state])]));
  leader.writer.speculate((one) => {
    one.begin({ kind: "begin", id: "a", state, waitMs: 0, timeoutMs: 0, requestId: null });
    for (const text of ["SAVEPOINT s0", sql, "ROLLBACK TO s0", "SELECT random()", sql])
      one.statement({
        kind: text.endsWith("s0") ? "control" : "statement",
        id: "a",
        sql: text,
        params: "[]",
      });
  });
  pin("commit", execute([command(["commit", 5])], "a"));
  const [refused, displaced] = execute([sqlCommand(sql), sqlCommand(sql)]) as [Entry, Entry];
  pin("displaced", [{ ...displaced, index: refused.index }]);
  cases.checksums = await leader.checksums();
  expect(await follower.checksums()).toBe(cases.checksums);
  expectFixture("application-sqlite-executed", cases);
});

it.each(["UPDATE t SET v = 2", "INSERT INTO t VALUES (1)"])(
  "a replica that differs does not commit %s",
  (sql) => {
    const { leader, follower, execute } = executingPair();
    const created = execute([sqlCommand("CREATE TABLE t (v UNIQUE)")]);
    for (const replica of [leader, follower]) replica.apply(created);
    withConnection(follower.file, (one) => one.exec("INSERT INTO t VALUES (1)"));
    expect(() => follower.apply(execute([sqlCommand(sql)]))).toThrow("succeeded on the leader");
    expect(withConnection(follower.file, (one) => selectAll(one, "SELECT v FROM t"))).toEqual([
      { v: 1 },
    ]);
  },
);

function killAfterVacuum(apply: () => void): void {
  const { exec } = Database.prototype;
  const spy = vi.spyOn(Database.prototype, "exec").mockImplementation(function (sql) {
    exec.call(this, sql);
    if (sql === "VACUUM") throw new Error("killed");
    return this;
  });
  onTestFinished(() => spy.mockRestore());
  expect(apply).toThrow("killed");
  spy.mockRestore();
}

it("pins VACUUM, which gives the same rows after a crash before its entry is committed", () => {
  const { leader, follower, execute } = executingPair();
  const script = `CREATE TABLE t (v); CREATE TABLE k (v UNIQUE); INSERT INTO t VALUES (1), (2), (3);
    INSERT INTO k SELECT v FROM t; DELETE FROM t WHERE v < 3; DELETE FROM k WHERE v < 3`;
  const insert = "INSERT INTO t VALUES (last_insert_rowid() || changes())";
  const commands = [sqlCommand(...script.split(";")), sqlCommand("VACUUM"), sqlCommand(insert)];
  const results: unknown[] = [];
  const entries = commands.flatMap((one) => {
    const executed = execute([one]);
    results.push(...leader.apply(executed));
    return executed;
  });
  killAfterVacuum(() => follower.apply(entries));
  for (const at of [1, 2]) {
    follower.crash();
    expect(follower.apply([entries[at]])).toEqual([results[at]]);
  }
  const plain = new Database(":memory:").exec(`${script}; VACUUM; INSERT INTO t VALUES ('32')`);
  for (const { file } of [leader, follower]) expect(contentOf(file)).toEqual(contentOf(plain));
  expectFixture("application-sqlite-vacuum", {
    entry: decodeEntry(entries[1])?.data ?? "",
    results: JSON.stringify(results),
  });
});

it("keeps every rowid in a VACUUM at level 10, also across a crash and a snapshot", async () => {
  const { leader, follower, execute } = executingPair(10);
  const tables = {
    notes: "(v)",
    '"a ""b"': "(v ANY, g TEXT AS (upper(v)) STORED, CHECK (date(v) IS NULL)) STRICT",
    shadowed: "(v, rowid)",
    indexed: "(v UNIQUE)",
    descending: "(id INTEGER PRIMARY KEY DESC, v)",
    counted: "(id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
  };
  const script = Object.entries(tables).flatMap(([name, columns]) => [
    `CREATE TABLE ${name} ${columns}`,
    `INSERT INTO ${name} (v) VALUES ('apple'), ('banana'), ('cherry')`,
    `DELETE FROM ${name} WHERE v = 'apple'`,
  ]);
  const created = execute([sqlCommand(...script)]);
  for (const replica of [leader, follower]) replica.apply(created);
  const queries = [
    "SELECT name FROM sqlite_schema ORDER BY name",
    ...Object.keys(tables).map((name) => `SELECT oid, v FROM ${name}`),
  ];
  const read = ({ file }: Replica) =>
    withConnection(file, (one) => queries.map((sql) => selectAll(one, sql)));
  const before = read(leader);
  const vacuum = execute([sqlCommand("VACUUM")]);
  const results = leader.apply(vacuum);
  expect(results).toMatchObject([{ ok: true }]);
  expect(read(leader)).toEqual(before);
  killAfterVacuum(() => follower.apply(vacuum));
  follower.crash();
  expect(read(follower)).toEqual(before);
  expect(follower.apply(vacuum)).toEqual(results);
  await leader.restoreFrom(follower);
  expect(read(leader)).toEqual(before);
});

it("pins the failed statements of a connection", () => {
  const { leader, follower, execute } = executingPair();
  const earlier = executingPair();
  const state = { lastInsertRowid: "0", changes: 0, toggled: [] };
  const insert = (resolution: string) => `INSERT OR ${resolution} INTO t VALUES (7), (7)`;
  leader.writer.speculate((one) => {
    one.begin({ kind: "begin", id: "a", state, waitMs: 0, timeoutMs: 0, requestId: null });
    for (const sql of ["CREATE TABLE t (v UNIQUE)", insert("ABORT"), insert("FAIL")])
      one.statement({ kind: "statement", id: "a", sql, params: "[]" });
  });
  const cases: Cases = {};
  for (const body of [
    ["commit", 0],
    ["statement", insert("ABORT"), [], state],
  ] as const) {
    const entries = execute([command(body)], "a");
    expect(follower.apply(entries)).toEqual(leader.apply(entries));
    cases[body[0]] = decodeEntry(entries[0])?.data ?? "";
  }
  // Below level 12, a transcript did not reload the schema after a failed statement.
  const data = readFixture("application-sqlite-failures").get("commit");
  const [result] = earlier.follower.apply([earlier.log.plain({ type: EXECUTED_COMMAND, data })]);
  const rows = (file) => withConnection(file, (one) => selectAll(one, "SELECT v FROM t"));
  expect([result.ok, rows(earlier.follower.file)]).toEqual([true, rows(follower.file)]);
  expectFixture("application-sqlite-failures", {
    ...cases,
    commit: data,
    "commit with a reload": cases.commit,
  });
});

it("pins the parts of a large call, which has no effect without them", () => {
  const { leader, follower, log } = executingPair();
  const data = Buffer.from(command(["call", "f", null]).data);
  const transcript = { seed: "", steps: ['["CREATE TABLE t (v)",[],1,0]'] };
  const whole = { index: 2, base: 1, checksum: crc32("[0,0]"), result: "7", transcript };
  const { parts, execution } = splitTranscript(whole, { data, timestampMs: 0 });
  const part = log.bytes(String(parts[0]));
  const call = log.plain({ type: EXECUTED_COMMAND, data: encodeExecution(execution, data) });
  follower.apply([part]);
  follower.crash();
  expect(follower.apply([call]).map(outcomeOf)).toEqual([7]);
  expect(leader.apply([{ ...part, kind: "noop" }, call])).toMatchObject([{ code: "OVERLOADED" }]);
  const bytes = decodeEntry(part)?.data as Buffer;
  const chunk = decodeCommand(EXECUTED_COMMAND, bytes)?.chunk as Buffer;
  expectFixture("application-sqlite-parts", {
    part: bytes.subarray(0, -chunk.length),
    lines: inflateRawSync(chunk),
    call: decodeEntry(call)?.data ?? "",
  });
});

it("pins the caller's time zone and the schema edits of level 12", () => {
  const { leader, follower, execute } = executingPair(12);
  const state = { lastInsertRowid: "0", changes: 0, toggled: ["writable_schema"] } as const;
  const update = "UPDATE sqlite_schema SET sql = replace(sql, 'v', 'w')";
  const commands = {
    zone: sqlCommand("CREATE TABLE t (v)", "INSERT INTO t VALUES (time('now', 'localtime'))"),
    connection: command(["statement", update, [], state]),
    batch: sqlCommand("PRAGMA writable_schema = ON", update, "PRAGMA schema_version = 1"),
  };
  setCallerZone(commands.zone.data as Buffer, UTC);
  const cases: Cases = {};
  for (const [name, one] of Object.entries(commands)) {
    const entries = execute([one]);
    for (const replica of [leader, follower])
      expect(replica.apply(entries)).toMatchObject([{ ok: true }]);
    cases[name] = decodeEntry(entries[0])?.data ?? "";
  }
  expectFixture("application-sqlite-level-12", cases);
});

/** Runs an interactive transaction on the leader. @returns the entries of its commit */
function commitOn({ leader, execute }, statements: readonly string[]): readonly Entry[] {
  const state = { lastInsertRowid: "0", changes: 0, toggled: [] };
  leader.writer.speculate((one) => {
    one.begin({ kind: "begin", id: "a", state, waitMs: 0, timeoutMs: 0, requestId: null });
    for (const sql of statements) one.statement({ kind: "statement", id: "a", sql, params: "[]" });
  });
  return execute([command(["commit", 0])], "a");
}

it("pins the steps that reload the schema after a failed statement", () => {
  const statements = ["CREATE TABLE t (v NOT NULL)", "INSERT INTO t VALUES (NULL)"];
  const [entry] = commitOn(executingPair(12), [...statements, ...statements]);
  expectFixture("application-sqlite-reload", { commit: decodeEntry(entry)?.data ?? "" });
});

it.each([12, 13])("pins what temporary objects leave and read at level %i", (level) => {
  const pair = executingPair(level);
  const { leader, follower, execute } = pair;
  const cases: Cases = {};
  const pin = (name: string, entries: readonly Entry[]) => {
    const results = leader.apply(entries);
    expect(follower.apply(entries)).toEqual(results);
    cases[name] = decodeEntry(entries[0])?.data ?? "";
    return outcomeOf(results[0]);
  };
  const columns = "(id INTEGER PRIMARY KEY AUTOINCREMENT, v)";
  pin("schema", execute([sqlCommand(`CREATE TABLE q ${columns}`, "INSERT INTO q VALUES (5, 0)")]));
  pin(
    "commit",
    commitOn(pair, [
      `CREATE TEMP TABLE s ${columns}`,
      "CREATE TEMP VIEW c AS SELECT changes()",
      "INSERT INTO s (v) VALUES (1), (2)",
      "UPDATE q SET v = (SELECT * FROM c) RETURNING v",
    ]),
  );
  const update = execute([sqlCommand("UPDATE sqlite_sequence SET seq = 1000 WHERE name = 'q'")]);
  expect(pin("sequence", update)[0][0]).toBe(level < 13 ? 0 : 1);
  expectFixture(`application-sqlite-temporaries-${level}`, cases);
});

it("keeps a command of the largest size within an entry", () => {
  const { data } = sqlCommand("x".repeat(2 ** 24 - sqlCommand("").data.length));
  const encoded = encodeExecution({ index: 1 }, data);
  expect(encoded.length).toBeLessThanOrEqual(2 ** 24);
  expect(decodeCommand(EXECUTED_COMMAND, encoded)?.data.equals(data)).toBe(true);
});

it("pins the entries, results, tables and checksums of an application's files", async () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  replica.apply([log.level(13)]);
  const hash = "LPJNul-wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ";
  const file = { kind: "file", mode: 0o600, mtimeMs: 1_000, size: 5, data: hash } as const;
  const link = { kind: "link", mode: 0, mtimeMs: 0, size: 0, data: "a" } as const;
  const entry = (...changes) => ({
    source: "s",
    chunks: [],
    changes: changes.map(([path, base, content]) => ({ root: "data", path, base, content })),
  });
  const put = { ...entry(["a", 0, file], ["b", 0, link]), chunks: [[hash, 5]], seeded: ["data"] };
  const commands = {
    put: command(["files", put], Buffer.from("hello")),
    delete: command(["files", entry(["b", 2, null], ["a", 1, null])]),
    sweep: command(["files", { ...entry(), sweeps: true }]),
  };
  const pin = async (fixture: string, run: typeof commands, more: string[] = []) => {
    const cases: Cases = {};
    for (const [name, one] of Object.entries(run)) {
      const [result] = replica.apply([log.plain(one)]);
      cases[name] = one.data;
      cases[`${name} result`] = `${result?.ok && result.value}`;
    }
    const tables = ["state", "files", "file_chunks", "file_data", "file_sources", ...more];
    for (const from of ["sql FROM sqlite_schema", ...tables.map((one) => `* FROM _nornic_${one}`)])
      cases[from] = JSON.stringify(
        withConnection(replica.file, (one) => selectAll(one, `SELECT ${from}`)),
      );
    cases.checksums = await replica.checksums();
    expectFixture(fixture, cases);
  };
  await pin("application-files", commands);

  replica.apply([log.level(14)]);
  const digest = sumOf(Buffer.from("jello!"), 0).toString(16);
  const patched = { ...file, size: 6, data: "", digest };
  const patch = {
    chunks: [],
    ranges: [
      [0, 1],
      [5, 1],
    ],
  };
  const changes = [{ root: "./data/", path: "a", base: 2, content: patched, patch }];
  const cut = (number: number, part: number, isLast: boolean) => ({
    cut: { number, part, isLast },
  });
  const cuts = {
    part: command(["files", { ...entry(), changes, ...cut(1, 0, false) }], Buffer.from("j!")),
    last: command(["files", { ...entry(["c", 0, file]), ...cut(1, 1, true) }]),
    refused: command(["files", { ...entry(["d", 0, link], ["a", 2, null]), ...cut(2, 0, true) }]),
    unfinished: command(["files", { ...entry(["c", 7, null]), ...cut(3, 0, false) }]),
  };
  await pin("application-files-14", cuts, ["file_pieces", "file_parts"]);

  replica.apply([log.level(15)]);
  const content = { ...patched, digest: sumOf(Buffer.from("mello!"), 0).toString(16) };
  const next = {
    root: "data",
    path: "a",
    base: 7,
    content,
    patch: { chunks: [], ranges: [[0, 1]] },
  };
  const checked = {
    patch: command(
      ["files", { ...entry(), changes: [next], ...cut(4, 0, true) }],
      Buffer.from("m"),
    ),
  };
  await pin("application-files-15", checked, ["file_pieces", "file_parts"]);
});

it("pins the entry and the metadata of the served lists, which wait for level 14", () => {
  const replica = new Replica();
  onTestFinished(() => replica.destroy());
  const log = new Entries();
  const served = (...paths: string[]) => command(["served", { paths, hasDatabase: false }]);
  expect(replica.apply([log.level(13), log.plain(served("a"))]).at(-1)?.ok).toBe(false);
  replica.apply([log.level(14)]);
  replica.apply([served("a"), served("a", "b"), served("a")].map((one) => log.plain(one)));
  const query = "SELECT json ->> 'servedLists', json ->> 'commandIndex' FROM _nornic_state";
  expectFixture("application-served-lists", {
    entry: served("a").data,
    metadata: JSON.stringify(withConnection(replica.file, (one) => selectAll(one, query))),
  });
});
