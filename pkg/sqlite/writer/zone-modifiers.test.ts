import Database from "better-sqlite3";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { ownTimeZone } from "../file/time-zone.ts";
import { setCallerZone } from "../format/command.ts";
import { UTC, zoneByte } from "../format/time-zone.ts";

const TOKYO = "JST-9";
/** Equal to UTC in winter. */
const LONDON = "GMT0BST,M3.5.0/1,M10.5.0";

afterEach(() => void vi.unstubAllEnvs());

function zoneOf(name: string): number {
  vi.stubEnv("TZ", name);
  return ownTimeZone();
}

/** @returns a function that applies a statement on a member in Tokyo, and gives its rows or error */
function memberAt(level: number) {
  const replica = new Replica();
  const log = new Entries();
  onTestFinished(() => replica.destroy());
  replica.apply([log.level(level)]);
  return (sql: string, caller = "UTC") => {
    const command = sqlCommand(sql);
    setCallerZone(command.data as Buffer, zoneOf(caller));
    vi.stubEnv("TZ", TOKYO);
    const outcome = outcomeOf(replica.apply([log.plain(command)])[0]);
    return Array.isArray(outcome) ? outcome[0][2] : outcome;
  };
}

it("a zone is UTC if SQLite never finds an offset in it", () => {
  expect(["UTC", "", "Etc/UTC", "GMT0"].map(zoneOf)).toEqual([UTC, UTC, UTC, UTC]);
  expect(new Set(["UTC", TOKYO, LONDON, "CET-1", "NPT-5:45", "HST10"].map(zoneOf)).size).toBe(6);
});

it("distinguishes zones by the time of a transition, and keeps the byte of a command's header", () => {
  const rules = ["M3.5.0/3,M10.5.0/4", "M4.5.5/0,M10.5.4/24", "M3.5.0/2,M10.5.0/4"];
  const zones = rules.map((rule) => zoneOf(`EET-2EEST,${rule}`));
  expect(new Set(zones).size).toBe(3);
  expect(zoneOf(`AAA-2BBB,${rules[0]}`)).toBe(zones[0]);
  expect(zones.map(zoneByte)).toEqual([115, 115, 115]);
});

it("every sequence of up to three modifiers has SQLite's result in UTC", () => {
  const times = `('2020-01-31 23:59:59.678'), ('2023-02-31'), ('2023-02-31Z'), ('12:30'), (NULL),
    ('2020-06-01T01:00:00.5+02:00'), ('2020-06-01 01:00:00.5-00:00'), ('1900-03-01'), ('x'),
    ('9999-01-31 23:59:59'), (2459000.123), (1700000000)`;
  const modifiers = `('localtime'), ('UTC'), ('+1 month'), ('floor'), ('subsec'), ('unixepoch'),
    ('auto'), ('start of month'), ('start of day')`;
  const sql = `WITH t(v) AS (VALUES ${times}), m(v) AS (VALUES ${modifiers})
    SELECT t.v, a.v, b.v, c.v, datetime(t.v, a.v), julianday(t.v, a.v, b.v), datetime(t.v, a.v, b.v, c.v)
    FROM t, m a, m b, m c WHERE a.v || b.v || c.v REGEXP 'localtime|UTC'
      AND (t.v <> 1700000000 OR a.v IN ('unixepoch', 'auto'))`;
  vi.stubEnv("TZ", "UTC");
  const oracle = new Database().function("regexp", (p, v) => Number(RegExp(p).test(v)));
  const expected = oracle.prepare(sql).raw().all();
  oracle.close();
  expect(memberAt(14)(sql)).toEqual(expected);
});

it("below format level 14, 'utc' discards an earlier 'subsec', as it does on 0.9.0", () => {
  const sql = "SELECT time('12:30:00.5', 'subsec', 'utc')";
  expect([memberAt(13)(sql), memberAt(14)(sql)]).toEqual([[["12:30:00"]], [["12:30:00.500"]]]);
});

it("only a caller in UTC can use the modifiers, also through a default or a trigger", () => {
  const run = memberAt(12);
  const table = "CREATE TABLE t (a, b DEFAULT (datetime('now', 'localtime')))";
  expect(run(table, LONDON)).toContain("TZ=UTC");
  run(table);
  run("CREATE TRIGGER g AFTER UPDATE ON t BEGIN SELECT time(new.a, 'utc'); END");
  expect(run("INSERT INTO t (a) VALUES (1) RETURNING b")).toEqual([["2026-01-02 03:04:05"]]);
  expect(run("UPDATE t SET a = 2")).toEqual([]);
  expect(run("INSERT INTO t (a) VALUES (1)", TOKYO)).toMatch(/'localtime'.*TZ=UTC/);
  expect(run("UPDATE t SET a = 2", TOKYO)).toMatch(/'utc'.*TZ=UTC/);
});

it("as in SQLite, no index, constraint or generated column can use them", () => {
  const run = memberAt(12);
  run("CREATE TABLE t AS SELECT '2020-01-01' AS a, 'utc' AS m");
  run("CREATE TABLE c (a CHECK (date(a, 'localtime')))");
  run("CREATE TABLE g (a, b AS (date(a, 'utc')) STORED)");
  expect(run("CREATE INDEX i ON t (date(a, m))")).toContain("date() in an index");
  expect(run("INSERT INTO c SELECT a FROM t")).toContain("date() in a CHECK constraint");
  expect(run("INSERT INTO g SELECT a FROM t")).toContain("date() in a generated column");
});

it("they are refused by name below format level 12", () => {
  for (const sql of [
    "CREATE TABLE t (a DEFAULT (date(1, 'localtime')))",
    "SELECT date(1, 'utc')",
  ]) {
    expect(memberAt(11)(sql)).toMatch(/the modifier .* needs format level 12/);
    expect(memberAt(8)(sql)).toContain("it depends on each node's time zone");
  }
});
