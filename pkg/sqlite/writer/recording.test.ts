import { createCipheriv } from "node:crypto";
import { deflateRawSync } from "node:zlib";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { seededRandom } from "../../../test/support/index.ts";
import { command, outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { decodeEntry } from "../../state-machine/decode-entry.ts";
import { selectColumn, withConnection } from "../file/connection.ts";
import { decodeCommand, isPackedCommand, loggedStatements } from "../format/command.ts";
import { encodeExecution } from "../format/execution.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { pack, stringify } from "../values.ts";

const STATE = { lastInsertRowid: "0", changes: 0, toggled: [] };
const SCHEMA = `CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE);
  INSERT INTO t (v) VALUES (0); CREATE TABLE blobs (v);
  CREATE TABLE a (x); CREATE INDEX ax ON a (x); INSERT INTO a VALUES (1), (2);
  CREATE TABLE b (y); INSERT INTO b VALUES (3), (4), (5); ANALYZE; CREATE TABLE o (v)`;
const DUPLICATE = "INSERT INTO t (v) VALUES (0)";
const JOIN = "INSERT INTO o SELECT x || y FROM a, b";

/** A leader that runs transactions, and a follower that only replays its log. */
function pairAt(level: number) {
  const [leader, follower] = [new Replica(), new Replica()];
  const next = () => new Entries(leader.writer.status().position.index);
  const apply = (entries) => {
    const results = leader.apply(entries);
    expect(follower.apply(entries)).toEqual(results);
    return { entry: entries[0], outcome: results.map(outcomeOf)[0] };
  };
  const execute = (one, transaction?: string) =>
    apply(leader.writer.speculate((work) => work.execute([next().plain(one)], transaction)));
  for (const replica of [leader, follower]) onTestFinished(() => replica.destroy());
  apply([next().level(level)]);
  execute(command(["migrate", 1, SCHEMA]));
  const run = (sql: string, params = [], kind = /s0$/.test(sql) ? "control" : "statement") =>
    leader.writer.speculate((one) => one.statement({ kind, id: "a", sql, params: pack(params) }));
  return {
    leader,
    follower,
    execute,
    run,
    raise: (to: number) => apply([next().level(to)]),
    begin(...statements: string[]) {
      const request = { id: "a", state: STATE, waitMs: 0, timeoutMs: 0, requestId: null };
      leader.writer.speculate((one) => one.begin({ kind: "begin", ...request }));
      for (const sql of statements) run(sql);
    },
    commit: () => execute(command(["commit", 0]), "a"),
    column: (sql: string) =>
      [leader, follower].map(({ file }) => withConnection(file, (one) => selectColumn(one, sql))),
  };
}

/** Incompressible, and the same in every run. */
function noise() {
  const cipher = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
  return (bytes: number): Buffer => cipher.update(Buffer.alloc(bytes));
}

it.each([
  ["was rolled back", "CREATE TEMP TABLE s (v)"],
  ["could not be created", "CREATE TEMP TABLE s AS SELECT json('{')"],
])("does not log a violation as a result after a temporary table that %s", (_, create) => {
  const { leader, begin, run, execute } = pairAt(12);
  begin(create);
  if (create.includes("json")) expect(run(DUPLICATE).code).toBe("CONSTRAINT_VIOLATED");
  leader.writer.discard();
  const { outcome } = execute(command(["statement", DUPLICATE, [], STATE]));
  expect(outcome).toMatch(/^SQLITE_CONSTRAINT_UNIQUE/);
});

it.each([
  ["a failed write", DUPLICATE, "statement"],
  ["a failed CREATE INDEX", "CREATE UNIQUE INDEX same ON b (0 * y)", "statement"],
  ["EXPLAIN CREATE INDEX", "EXPLAIN CREATE INDEX yb ON b (y)", "statement"],
  ["a CREATE INDEX that is only compiled", "CREATE INDEX yb ON b (y)", "describe"],
])("joins in the same order on every replica after %s", (_, sql, kind) => {
  for (const isDropCommitted of [false, true]) {
    const { begin, run, commit, execute, column } = pairAt(12);
    if (isDropCommitted) execute(sqlCommand("DROP INDEX ax"));
    begin("DROP INDEX IF EXISTS ax");
    run(sql, [], kind);
    run(JOIN);
    const { type, data } = decodeEntry(commit().entry);
    expect(loggedStatements(decodeCommand(type, data)).map(([one]) => one)).toEqual([
      "DROP INDEX IF EXISTS ax",
      JOIN,
    ]);
    const [own, replayed] = column("SELECT v FROM o ORDER BY rowid");
    expect(replayed).toEqual(own);
  }
});

it.each([12, 13])(
  "removes at level 13 the sqlite_sequence of a temporary table of level %i",
  (level) => {
    const { follower, begin, commit, execute, raise, column } = pairAt(level);
    begin("CREATE TEMP TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    commit();
    raise(13);
    follower.restart();
    execute(sqlCommand("UPDATE sqlite_sequence SET seq = 1000", "INSERT INTO t (v) VALUES (1)"));
    expect(column("SELECT max(id) FROM t")).toEqual([[1001], [1001]]);
  },
);

it("gives a temporary view the changes() that a failed statement has left, on every replica", () => {
  const { begin, commit, column } = pairAt(13);
  begin(
    "CREATE TEMP VIEW c AS SELECT changes()",
    "UPDATE b SET y = y",
    "UPDATE b SET y = json('{')",
    "INSERT INTO o SELECT * FROM c",
  );
  commit();
  expect(column("SELECT v FROM o")).toEqual([[0], [0]]);
});

it.each([
  ["CREATE TEMP TABLE O (v)", "table O, which hides the ordinary table"],
  ["CREATE TEMP VIEW o AS SELECT 1", "view o, which hides the ordinary table"],
  ["CREATE TEMP TABLE s (v)|ALTER TABLE s RENAME TO o", "table o, which hides"],
  ["CREATE TEMP TABLE s (v)|CREATE TABLE main.s (v)", "table s, which hides"],
  ["CREATE TEMP TABLE s (v)|CREATE INDEX ax ON s (v)", "index ax, which hides the ordinary index"],
  ["CREATE TEMP TRIGGER g AFTER INSERT ON T BEGIN SELECT 1; END", "trigger g, which acts on"],
])("refuses to commit %s, whose loss would change later statements", (script, message) => {
  const { begin, commit, execute, column } = pairAt(13);
  const statements = ["DELETE FROM b", ...script.split("|")];
  begin(...statements);
  expect(commit().outcome).toContain(message);
  expect(execute(sqlCommand(...statements)).outcome).toContain(message);
  expect(column("SELECT count(*) FROM b")).toEqual([[3], [3]]);
});

it("commits temporary objects that are dropped in time, or that concern no ordinary one", () => {
  const { begin, commit } = pairAt(13);
  begin(
    "CREATE TEMP TABLE o (v)",
    "DROP TABLE o",
    "CREATE TEMP TABLE ax (id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE)",
    "CREATE TEMP TRIGGER b AFTER INSERT ON AX BEGIN DELETE FROM b; END",
  );
  expect(commit().outcome).toBe(0);
});

it("counts attached bytes toward the size before compression, except those of a failed statement", () => {
  const { transcriptCharsMax } = SQLITE_LIMITS;
  onTestFinished(() => void Object.assign(SQLITE_LIMITS, { transcriptCharsMax }));
  Object.assign(SQLITE_LIMITS, { transcriptCharsMax: 25_000 });
  const { begin, run } = pairAt(14);
  begin();
  const codes = [0, 0, 1, 1, 2, 3].map(
    (key) => run("INSERT INTO t (v) SELECT ? WHERE length(?)", [key, Buffer.alloc(10_000)]).code,
  );
  const failed = "CONSTRAINT_VIOLATED";
  expect(codes).toEqual([failed, failed, undefined, failed, undefined, "TOO_LARGE"]);
});

it("rolls back to a savepoint in a transaction that has reached its limit", () => {
  const { transcriptCharsMax } = SQLITE_LIMITS;
  onTestFinished(() => void Object.assign(SQLITE_LIMITS, { transcriptCharsMax }));
  Object.assign(SQLITE_LIMITS, { transcriptCharsMax: 1_000 });
  const { begin, run, commit, column } = pairAt(12);
  begin("INSERT INTO o VALUES ('outer')", "SAVEPOINT s0");
  const refusals = [];
  // Leaves no room for a further step.
  for (let length = 1_000; length > 0; length -= 1)
    refusals.push(run("INSERT INTO o VALUES (?)", ["x".repeat(length)]).message);
  expect(refusals).toContain(undefined);
  expect(refusals.at(-1)).toMatch(/was not run.* before compression.*split it/);
  for (const sql of ["ROLLBACK TO s0", "ROLLBACK TO s0", "RELEASE s0"])
    expect(run(sql)).toBe("[0,0]");
  expect(commit().outcome).toBe(0);
  expect(column("SELECT v FROM o")).toEqual([["outer"], ["outer"]]);
});

it.each([13, 14])(
  "refuses at level %i the large statement that exceeds an entry, and commits the rest",
  (level) => {
    const { begin, run, commit, column } = pairAt(level);
    const bytes = noise();
    begin();
    const responses = Array.from({ length: 17 }, () =>
      run("INSERT INTO blobs VALUES (?)", [bytes(1e6)]),
    );
    expect(responses.at(-1)).toMatchObject({
      code: "TOO_LARGE",
      message: expect.stringMatching(
        /not run.* 1[67]\.\d+ MiB in the log.* limit is 16 MiB: split/,
      ),
      hasEnded: false,
    });
    expect(commit().outcome).toBe(0);
    expect(column("SELECT count(*) FROM blobs")).toEqual([[16], [16]]);
  },
);

it.each([13, 14])(
  "refuses at level %i a small statement only when the commit would fail, and soon after that",
  (level) => {
    const { leader, begin, run, commit } = pairAt(level);
    const insert = (rows: number): number => {
      const bytes = noise();
      begin();
      for (let row = 0; row < rows; row += 1)
        if (run("INSERT INTO blobs VALUES (?)", [bytes(2_000)]).code === "TOO_LARGE") return row;
      return rows;
    };
    const accepted = insert(10_000);
    expect(accepted).toBeLessThan(10_000);
    const [, mib] = /rolled back.* (16\.\d+) MiB in the log.* limit is 16 MiB/.exec(
      commit().outcome,
    );
    expect(Number(mib)).toBeLessThan(16.1);
    insert(accepted - 50);
    expect(leader.writer.speculate((one) => one.takeTranscript()).length).toBeLessThan(2 ** 24);
  },
);

it("replays generated transactions with large values as a plain database runs them", () => {
  const random = seededRandom(Number(process.env.SIM_SEED ?? 1));
  const bytes = noise();
  const pick = <T>(options: readonly T[]): T => options[random.below(options.length)];
  const value = () => {
    const length = pick([0, 9, 1_023, 1_024, 1_025, 5_000, 70_000]);
    const text = pick(["a", "\n#12\n", '"\\\0\t', "\ufeff\u{1f600}\u00e9", '{"$":["bytes",0,9]}']);
    return pick([
      bytes(length),
      Buffer.alloc(length, text),
      text.repeat(length / text.length),
      1.5,
    ]);
  };
  const { leader, follower, begin, run, commit, execute, raise, column } = pairAt(13);
  const plain = new Database(":memory:");
  const schema = "CREATE TABLE large (k UNIQUE, v, w)";
  const rows =
    "SELECT format('%s %s %s %s %s', k, typeof(v), hex(v), typeof(w), hex(w)) FROM large";
  plain.exec(schema);
  execute(sqlCommand(schema));
  for (let round = 0; round < 40; round += 1) {
    const recorded = [];
    let savepoints = 0;
    plain.exec("BEGIN; DELETE FROM large");
    begin("DELETE FROM large");
    for (let step = 0; step < 12; step += 1) {
      // Another entry interrupts the transaction, which the leader then repeats.
      if (round >= 4 && random.below(12) === 0) raise(14);
      const control = pick(["SAVEPOINT", "ROLLBACK TO", "RELEASE", "", "", "", "", ""]);
      if (control === "SAVEPOINT" || (control && savepoints > 0)) {
        savepoints += Number(control === "SAVEPOINT") - Number(control === "RELEASE");
        plain.exec(`${control} s0`);
        expect(run(`${control} s0`)).toBe("[0,0]");
        continue;
      }
      const params = [random.below(8), value(), value()];
      const { changes } = plain.prepare("INSERT OR IGNORE INTO large VALUES (?, ?, ?)").run(params);
      const { code } = run("INSERT INTO large VALUES (?, ?, ?)", params);
      expect(code).toBe(changes === 1 ? undefined : "CONSTRAINT_VIOLATED");
      if (changes === 1) recorded.push(params);
    }
    plain.exec("COMMIT");
    // A follower's commit carries its transcript.
    const chunk = round % 2 ? leader.writer.speculate((one) => one.takeTranscript()) : undefined;
    const { entry, outcome } = chunk ? execute(command(["commit", 0], chunk), "a") : commit();
    expect(outcome).toBe(0);
    const { type, data } = decodeEntry(entry);
    const logged = loggedStatements(decodeCommand(type, data)).map(([, params]) => params);
    const hex = (list) => list.map((one) => (Buffer.isBuffer(one) ? [one.toString("hex")] : one));
    expect(logged.filter(({ length }) => length > 0).map(hex)).toEqual(recorded.map(hex));
    const expected = plain.prepare(rows).pluck().all();
    expect(column(rows)).toEqual([expected, expected]);
  }
  expect(follower.writer.status().format.level).toBe(14);
});

it("logs a blob at its size, and deflates a transaction only if it shrinks", () => {
  const bytes = noise();
  const logged = (level: number, values: readonly Buffer[]): Buffer => {
    const { begin, run, commit } = pairAt(level);
    begin();
    for (const value of values) run("INSERT INTO blobs VALUES (?)", [value]);
    return decodeEntry(commit().entry).data;
  };
  const random = logged(14, [bytes(500_000)]);
  expect([random[0], Math.floor(random.length / 1_000)]).toEqual([0, 500]);
  for (const values of [
    [Buffer.alloc(50_000)],
    [bytes(200_000), Buffer.alloc(100_000, "text")],
    Array(50).fill(bytes(10_000)),
  ])
    expect(logged(14, values).length).toBeLessThanOrEqual(1.02 * logged(13, values).length);
});

it("deflates whatever shrinks, for any number and size of rows", () => {
  const bytes = noise();
  const missed = [];
  for (const size of [3_000, 10_000, 20_000])
    for (const rows of [4, 7, 16, 24, 32, 50, 64]) {
      const [value, text] = [bytes(size), "text".repeat(size)];
      const cases = {
        "a repeated value": [() => [value], null],
        "a thumbnail before a text": [() => [bytes(3_000), text], null],
        "the text argument of a call": [() => [bytes(size)], text.repeat(rows)],
      };
      for (const [name, [params, args]] of Object.entries(cases)) {
        const steps = Array.from({ length: rows }, (_, at) => ["SELECT ?", params(), at, 0]);
        const transcript = { seed: "", steps: steps.map(pack) };
        const { length } = encodeExecution({ index: 1, transcript }, Buffer.from(pack(args)));
        const json = stringify([steps, args]);
        const isLarge = stringify(steps).length >= 64 * 1024;
        const expected = (isLarge ? deflateRawSync(json, { level: 1 }) : json).length;
        if (length > 1.1 * expected) missed.push([name, size, rows, length, expected].join());
      }
    }
  expect(missed).toEqual([]);
});

it.each([40_000, 100_000, 1_000_000])("does not deflate a call with a blob of %i bytes", (size) => {
  const blob = noise()(size);
  const transcript = { seed: "", steps: [pack(["SELECT ?", [blob], 1, 0])] };
  expect(encodeExecution({ index: 1, transcript }, pack(blob))[0]).toBe(0);
});

it("logs the attachment of a command as it was sent", () => {
  const { execute, column } = pairAt(14);
  const blob = noise()(2_000);
  const body = ["statement", "INSERT INTO blobs VALUES (?)", [blob], STATE] as const;
  const { type, data } = decodeEntry(execute(command(body, undefined, 14)).entry);
  expect(isPackedCommand(decodeCommand(type, data).data)).toBe(true);
  expect(column("SELECT v FROM blobs")).toEqual([[blob], [blob]]);
});
