import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { parse, stringify } from "../../../pkg/sqlite/values.ts";
import { Entries } from "../../contract/entries.ts";
import { partsOf, runsOf } from "../../support/lane-sampling.ts";
import { command, Replica, sqlCommand } from "../../support/sqlite/replica.ts";
import { contentOf, seeded } from "../../support/sqlite/workload.ts";

const ROUNDS = 12;
const STATE = { lastInsertRowid: "0", changes: 0, toggled: [] };
const SCHEMA = `CREATE TABLE a (x); CREATE INDEX ax ON a (x); INSERT INTO a VALUES (1), (2);
  CREATE TABLE b (y); INSERT INTO b VALUES (3), (4), (5); ANALYZE;
  CREATE TABLE o (id INTEGER PRIMARY KEY, x, y);
  CREATE TABLE u (id INTEGER PRIMARY KEY, v UNIQUE); INSERT INTO u (v) VALUES (0);
  CREATE TABLE q (id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO q (v) VALUES (0)`;
const READS = ["a", "b", "o", "u", "q", "sqlite_sequence"].map(
  (table) => `SELECT rowid, * FROM main.${table} ORDER BY 1`,
);

/** `#` is a small integer. The ids in `o` reveal the plan of a join, and the order of triggers. */
const WRITES = [
  "INSERT INTO o (x, y) SELECT x, y FROM a, b",
  "INSERT INTO o (x, y) SELECT x, y FROM b, a WHERE x > 0",
  "INSERT INTO o (x, y) VALUES (changes(), last_insert_rowid())",
  "INSERT INTO o (x) VALUES (random())",
  "INSERT INTO u (v) VALUES (#)",
  "INSERT INTO q (v) VALUES (#)",
  "UPDATE sqlite_sequence SET seq = seq + 10 WHERE name = 'q'",
  "UPDATE b SET y = y + 1",
  "INSERT INTO s (v) VALUES (#), (#)",
  "INSERT INTO o (x) SELECT v FROM s",
  "INSERT INTO f VALUES ('word #')",
  "INSERT INTO o (x) SELECT rowid FROM f ('word')",
];
/** Statements that no replica repeats, except under FAIL. DESCRIBE only compiles the rest. */
const UNLOGGED = [
  "INSERT INTO u (v) VALUES (0)",
  "INSERT INTO u (v) VALUES (1#), (0)",
  "INSERT OR FAIL INTO u (v) VALUES (2#), (0)",
  "UPDATE b SET y = json('{')",
  "INSERT INTO missing VALUES (1)",
  "CREATE UNIQUE INDEX same ON b (y * 0)",
  "CREATE TEMP TABLE broken AS SELECT json('{') FROM b",
  "ALTER TABLE a DROP COLUMN x",
  "SELECT json('{') FROM b",
  "EXPLAIN CREATE INDEX unused ON b (y)",
  "DESCRIBE CREATE INDEX unused ON b (y)",
];
const DDL = [
  "DROP INDEX ax",
  "DROP INDEX ax",
  "CREATE INDEX ax ON a (x)",
  "CREATE INDEX IF NOT EXISTS yb ON b (y DESC)",
  "DROP INDEX IF EXISTS yb",
  "ANALYZE",
  "ANALYZE a",
  "PRAGMA optimize",
  "ALTER TABLE q ADD COLUMN c#",
  "CREATE TRIGGER g# AFTER INSERT ON q BEGIN INSERT INTO o (x) VALUES (#); END",
  "CREATE VIRTUAL TABLE f USING fts5 (body)",
  "CREATE TABLE dated (at CHECK (date(at) IS NULL))",
];
const TEMPORARIES = [
  "CREATE TEMP TABLE s (v)",
  "CREATE TEMP TABLE s (v UNIQUE ON CONFLICT FAIL)",
  "CREATE TEMP TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
  "CREATE TEMP VIEW s AS SELECT y AS v FROM b",
  "CREATE TEMP TRIGGER t# AFTER UPDATE ON b BEGIN SELECT RAISE(FAIL, 'no'); END",
  "DROP TABLE s",
  "ANALYZE temp",
];
/** Below level 13, the value of `changes()` in a temporary object depends on the connection. */
const LEVEL_13 = [
  "CREATE TEMP TRIGGER c BEFORE INSERT ON q BEGIN INSERT INTO o (x) VALUES (changes()); END",
  "CREATE TEMP VIEW s AS SELECT changes() AS v",
];
const CONTROLS = ["SAVEPOINT s0", "SAVEPOINT s0", "ROLLBACK TO s0", "RELEASE s0"];

function rowsIn(file: string): unknown[] {
  const connection = new Database(file, { readonly: true });
  try {
    return READS.map((sql) => connection.prepare(sql).safeIntegers().raw().all());
  } finally {
    connection.close();
  }
}

/** A leader and a follower that both run transactions, and the log that they produce. */
class Run {
  readonly leader = new Replica();
  readonly follower = new Replica();
  readonly log = [];
  readonly trace: string[] = [];
  readonly random: (below: number) => number;
  level = 0;

  constructor(seed: number) {
    this.random = seeded(Math.imul(seed, 2_654_435_761));
    // A function that catches the errors of its statements.
    this.leader.callFunction = ({ args }, execute) => {
      for (const sql of parse(args)) execute(stringify([sql, []]));
      return stringify(READS.map((sql) => parse(execute(stringify([sql, []])))[3]));
    };
  }

  raise(level: number): void {
    this.trace.push(`level ${level}`);
    this.level = level;
    this.#apply([this.#entries().level(level)]);
  }

  execute(commands, transaction?: string) {
    const next = this.#entries();
    const entries = commands.map((one) => next.plain(one));
    return this.#apply(this.leader.writer.speculate((one) => one.execute(entries, transaction)));
  }

  round(): void {
    const kind = this.random(8);
    if (kind < 5) this.#transaction(kind < 3 ? this.leader : this.follower);
    else if (kind === 5) this.#call();
    else {
      const statements = [0, 1, 2].map(() => this.#pick(this.#pick([WRITES, UNLOGGED])));
      this.trace.push(`autocommit: ${statements.join("; ")}`);
      this.execute(
        statements.map((sql) =>
          kind === 6 ? command(["statement", sql, [], STATE]) : sqlCommand(sql),
        ),
      );
    }
  }

  #transaction({ writer }: Replica): void {
    const isLeader = writer === this.leader.writer;
    const id = `${this.trace.push(`BEGIN on the ${isLeader ? "leader" : "follower"}`)}`;
    const granted = writer.status().position;
    const begin = { id, state: STATE, granted, engine: writer.engine, clockOffsetMs: 0 };
    expect(writer.speculate((one) => one.beginLocal(begin))).toBeDefined();
    const run = (text: string) => {
      const sql = text.replace("DESCRIBE ", "");
      const kind = sql !== text ? "describe" : CONTROLS.includes(sql) ? "control" : "statement";
      return writer.speculate((one) => one.statement({ kind, id, sql, params: "[]" }));
    };
    for (const sql of this.#statements([CONTROLS])) {
      this.trace.push(sql);
      expect(run(sql).hasEnded).not.toBe(true);
      if (this.random(30) > 0) continue;
      // The writer rolls back for a marker, and then repeats the recorded statements.
      this.trace.push("marker");
      this.#apply([this.#entries().other("marker")]);
    }
    const isRolledBack = this.random(3) === 0;
    this.trace.push(isRolledBack ? "ROLLBACK" : "COMMIT");
    if (isRolledBack) {
      writer.discard();
      return;
    }
    const read = READS.map((sql) => parse(run(sql))[3]);
    const chunk = isLeader ? undefined : writer.speculate((one) => one.takeTranscript());
    expect(this.execute([command(["commit", null], chunk)], id)).toMatchObject([{ ok: true }]);
    expect(rowsIn(this.leader.file)).toEqual(read);
  }

  #call(): void {
    const statements = this.#statements([]);
    this.trace.push(`function: ${statements.join("; ")}`);
    const [{ value }] = this.execute([command(["call", "f", statements])]);
    const asText = (tables) => tables.map((rows) => rows.map(String));
    expect(asText(rowsIn(this.leader.file))).toEqual(asText(parse(value)[1]));
  }

  #statements(more: string[][]): string[] {
    const temporaries = this.level < 13 ? TEMPORARIES : [...TEMPORARIES, ...LEVEL_13];
    const pools = [WRITES, WRITES, WRITES.slice(0, 2), UNLOGGED, UNLOGGED, DDL, temporaries];
    const length = 1 + this.random(9);
    const all = Array.from({ length }, () => this.#pick(this.#pick([...pools, ...more])));
    // A commit is refused while an ordinary table has a temporary trigger.
    const triggers = all.flatMap((sql) => /^CREATE TEMP TRIGGER (\w+)/.exec(sql)?.[1] ?? []);
    return [...all, ...triggers.map((name) => `DROP TRIGGER IF EXISTS ${name}`)];
  }

  #pick(items) {
    const item = items[this.random(items.length)];
    return typeof item === "string" ? item.replaceAll("#", () => `${this.random(5)}`) : item;
  }

  #entries(): Entries {
    return new Entries(this.log.length);
  }

  #apply(entries) {
    const results = this.leader.apply(entries);
    expect(this.follower.apply(entries)).toEqual(results);
    this.log.push(...entries);
    return results;
  }
}

function check(seed: number): void {
  const run = new Run(seed);
  const fresh = new Replica();
  const { leader, follower, log, random } = run;
  try {
    run.raise(12);
    run.execute([command(["declare", 1, ["f"], false])]);
    run.execute([command(["migrate", 1, SCHEMA])]);
    const upgradeRound = random(3) * (ROUNDS / 2);
    for (let round = 0; round < ROUNDS; round += 1) {
      if (round === upgradeRound) run.raise(13);
      run.round();
    }
    for (let at = 0; at < log.length; at = fresh.writer.status().position.index) {
      fresh.apply(log.slice(at, at + 1 + random(8)));
      // Below level 13, a restart removes `temp.sqlite_sequence`, which the others keep.
      if (fresh.writer.status().format.level === 13 && random(2) === 0) fresh.restart();
    }
    const content = ({ file }) => [contentOf(file), rowsIn(file)];
    const expected = content(leader);
    for (const replica of [follower, fresh]) expect(content(replica)).toEqual(expected);
  } catch (error) {
    error.message += `\nSIM_SEED=${seed} SIM_COUNT=1\n${run.trace.join("\n")}`;
    throw error;
  } finally {
    for (const replica of [leader, follower, fresh]) replica.destroy();
  }
}

it.each(partsOf(Number(process.env.SIM_SEED ?? 1), runsOf(400), 40))(
  "UW-1 a node that has run failed and rolled-back work equals a replay of its log, from seed $from",
  ({ seeds }) => {
    for (const seed of seeds) check(seed);
  },
);
