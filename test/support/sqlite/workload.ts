/** Generated writes, and plain better-sqlite3 as the oracle for their results. */

import Database from "better-sqlite3";
import type { SqlParam, SqlStatement } from "../../../pkg/api/sqlite.ts";

export const SCHEMA = `
  CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT UNIQUE COLLATE NOCASE, n INT CHECK (n <> 13), v);
  CREATE TABLE child (id INTEGER PRIMARY KEY AUTOINCREMENT, v,
    parent REFERENCES parent ON DELETE CASCADE ON UPDATE SET NULL);
  CREATE INDEX child_parent ON child (parent);
  CREATE TABLE heap (a, b);
  CREATE TABLE pairs (k TEXT, n INT UNIQUE ON CONFLICT ROLLBACK, v ANY, PRIMARY KEY (k DESC)) STRICT, WITHOUT ROWID;
  CREATE TABLE docs (id INTEGER PRIMARY KEY, body TEXT, doc DEFAULT '{}', at, day AS (date(at)) STORED);
  CREATE VIRTUAL TABLE search USING fts5 (body, content = docs, content_rowid = id);
  CREATE VIRTUAL TABLE old_search USING fts4 (body);
  CREATE VIRTUAL TABLE boxes USING rtree (id, low, high);
  CREATE TRIGGER docs_insert AFTER INSERT ON docs BEGIN
    INSERT INTO search (rowid, body) VALUES (new.id, new.body); END;
  CREATE TRIGGER docs_delete AFTER DELETE ON docs BEGIN
    INSERT INTO search (search, rowid, body) VALUES ('delete', old.id, old.body); END;
  CREATE TRIGGER audit AFTER UPDATE ON parent BEGIN
    INSERT INTO heap VALUES (old.n, new.v);
    INSERT INTO heap VALUES (last_insert_rowid(), 'nested');
    SELECT CASE new.n WHEN 7 THEN RAISE(ROLLBACK, 'seven') WHEN 8 THEN RAISE(FAIL, 'eight')
      WHEN 9 THEN RAISE(IGNORE) END;
  END;`;

const VALUES: readonly SqlParam[] = [
  null,
  0,
  -0,
  1.5,
  1e300,
  -Infinity,
  Number.NaN,
  7n,
  2n ** 53n + 1n,
  2n ** 63n - 1n,
  -(2n ** 63n),
  "",
  "it's; --",
  "a\0b\n",
  "größe 😀",
  '{"$":["bigint","1"]}',
  "x".repeat(3_000),
  Buffer.alloc(0),
  Buffer.from([0, 255, 10]),
];
const CHOICES: Readonly<Record<string, readonly string[]>> = {
  or: ["", "", "OR IGNORE", "OR REPLACE", "OR FAIL", "OR ROLLBACK"],
  word: ["ash", "Ash", "birch", "cedar", "elm"],
  returning: ["", "", "RETURNING *"],
  time: ["'2024-02-29 23:59:59.5'", "2460000.25", "'12:00'", "'never'", "NULL", "1700000000"],
  modifier: ["'+1 year'", "'start of month'", "'weekday 2'", "'auto'", "'subsec'", "'unixepoch'"],
  function: ["date(", "time(", "datetime(", "julianday(", "unixepoch(", "strftime('%j %f', "],
};

/** `#` is a small integer, `?` any value, `{name}` one of `CHOICES`. `;;` separates statements. */
const WRITES = [
  "INSERT {or} INTO parent VALUES (#, '{word}#', #, ?) {returning}",
  "INSERT {or} INTO parent (id, name, n) VALUES (#, '{word}#', #), (#, '{word}#', #)",
  "INSERT INTO parent (id, n) VALUES (#, #) ON CONFLICT DO UPDATE SET n = excluded.n {returning}",
  "INSERT INTO parent (v) VALUES (?) ;; INSERT INTO child (parent) VALUES (last_insert_rowid())",
  "UPDATE {or} parent SET n = #, v = ? WHERE id % 40 = # {returning}",
  "UPDATE {or} parent SET id = # WHERE id = #",
  "DELETE FROM parent WHERE id = # OR id > 60 ;; INSERT INTO heap VALUES (changes(), ?)",
  "INSERT INTO child (parent, v) VALUES (#, ?) {returning}",
  "PRAGMA defer_foreign_keys = ON ;; INSERT INTO child (parent) VALUES (#)",
  "INSERT INTO heap VALUES (?, last_insert_rowid()) RETURNING rowid, typeof(a), a",
  "INSERT INTO heap VALUES ({function}{time}, {modifier}), abs(?)) {returning}",
  "DELETE FROM heap WHERE rowid % 40 = #",
  "UPDATE heap SET b = rowid WHERE a > # LIMIT 2",
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 3) INSERT INTO heap SELECT i, ? FROM n",
  "INSERT {or} INTO pairs VALUES ('{word}#', #, ?) {returning}",
  "UPDATE pairs SET n = ? WHERE n = #",
  "DELETE FROM pairs WHERE n = # {returning}",
  "INSERT INTO docs (body, at) VALUES ('{word} {word} #', {time}) {returning}",
  "INSERT INTO docs (id, body, at) VALUES ('{word}', '', {time})",
  "UPDATE docs SET at = 'now' WHERE id % 40 = #",
  "UPDATE docs SET doc = json_set(doc, '$.{word}', ?) WHERE id % 40 = # RETURNING doc ->> 'elm'",
  "DELETE FROM docs WHERE id IN (SELECT rowid FROM search('{word} #'))",
  "SELECT rowid, rank FROM search('{word}') ORDER BY rank, rowid LIMIT 2",
  "INSERT INTO old_search VALUES ('{word} #') ;; DELETE FROM old_search WHERE body MATCH '#'",
  "INSERT {or} INTO boxes VALUES (#, #, #)",
  "INSERT INTO late (parent) VALUES (#) ;; INSERT OR IGNORE INTO parent (id) VALUES (#)",
  "SELECT count(*), max(v) FROM child WHERE parent > #",
];
const RARE_WRITES = [
  "CREATE TABLE late (parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
  "DROP TABLE late",
  "DROP TABLE IF EXISTS late",
  "ALTER TABLE late ADD COLUMN {word} DEFAULT #",
  "ALTER TABLE late DROP COLUMN {word}",
  "CREATE UNIQUE INDEX {word} ON docs (date(at), body)",
  "DROP INDEX {word}",
  "PRAGMA user_version = #",
  "INSERT INTO search (search) VALUES ('optimize')",
  "INSERT INTO heap VALUES (#",
  "SELEKT #",
];

export function seeded(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

export function generateBatch(random: (below: number) => number): SqlStatement[] {
  const pick = <T>(items: readonly T[] = []): T => items[random(items.length)] as T;
  const length = random(3) === 0 ? 2 + random(3) : 1;
  return Array.from({ length }, () => pick(random(25) === 0 ? RARE_WRITES : WRITES))
    .flatMap((template) => template.split(";;"))
    .map((template) => ({
      sql: template.replace(/#|\{(\w+)\}/g, (_, name) =>
        name ? pick(CHOICES[name]) : `${random(40)}`,
      ),
      params: (template.match(/\?/g) ?? []).map(() => pick(VALUES)),
    }));
}

const exact = (value: unknown): unknown =>
  typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;

export class Oracle {
  readonly database = new Database(":memory:").defaultSafeIntegers();

  constructor() {
    this.database.exec(`${SCHEMA}; ATTACH ':memory:' AS other; CREATE TABLE other.last (v)`);
  }

  /**
   * @param mode - `separately` flushes full-text indexes after each statement, as an interactive
   * transaction does. Otherwise the flush disturbs the counters that a later statement reports.
   * @returns `[changes, lastInsertRowid, rows]` of each statement, or the error as a string
   */
  run(batch: readonly SqlStatement[], mode?: "separately"): unknown {
    const execute = (statement: SqlStatement): unknown => {
      const result = this.#statement(statement);
      if (mode === "separately" && /search|docs/.test(statement.sql)) this.#flush();
      return result;
    };
    const before = this.#value("last_insert_rowid()");
    try {
      return this.database.transaction(() => batch.map(execute))();
    } catch (error) {
      // The documented difference: a failed call leaves last_insert_rowid() unchanged.
      this.database.prepare("REPLACE INTO other.last (rowid) VALUES (?)").run(before);
      return `${(error as NodeJS.ErrnoException).code}: ${(error as Error).message}`;
    }
  }

  #statement({ sql, params }: SqlStatement): unknown {
    const statement = this.database.prepare(sql);
    if (!statement.reader) {
      const { changes, lastInsertRowid } = statement.run(params);
      return [changes, exact(lastInsertRowid), []];
    }
    const rows = (statement.raw().all(params) as unknown[][]).map((row) => row.map(exact));
    return [
      statement.readonly ? 0 : this.#value("changes()"),
      this.#value("last_insert_rowid()"),
      rows,
    ];
  }

  #flush(): void {
    const rowid = this.#value("last_insert_rowid()");
    this.database.exec("SAVEPOINT flush; RELEASE flush");
    this.database.prepare("REPLACE INTO other.last (rowid) VALUES (?)").run(rowid);
  }

  #value(expression: string): unknown {
    return exact(this.database.prepare(`SELECT ${expression}`).pluck().get());
  }
}

/** The schema and all rows with their rowids, read without the code under test. */
export function contentOf(source: Database.Database | string): unknown {
  const database = typeof source === "string" ? new Database(source, { readonly: true }) : source;
  const all = (sql: string) => database.prepare(sql).safeIntegers().raw().all() as unknown[][];
  try {
    const own = "name NOT GLOB '_nornic_*' AND name NOT GLOB 'sqlite_s[ct]*'";
    const tables = all(
      `SELECT name, wr FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual') AND ${own} ORDER BY 1`,
    );
    return {
      schema: all(`SELECT sql FROM sqlite_schema WHERE ${own} ORDER BY name`),
      pragmas: [all("PRAGMA user_version"), all("PRAGMA main.integrity_check")],
      rows: tables.map(([name, wr]) =>
        all(`SELECT ${wr ? "" : "rowid,"} * FROM "${name}" ORDER BY 1`),
      ),
    };
  } finally {
    if (database !== source) database.close();
  }
}
