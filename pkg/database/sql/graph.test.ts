import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { openAuthenticated } from "../../../test/support/sql/bare-connection.ts";
import { corruptRows } from "../../../test/support/sql/corrupt-rows.ts";
import { openSqlFixture, type SqlFixture } from "../../../test/support/sql/sql-fixture.ts";
import { systemClock } from "../../runtime/node/index.ts";
import type { Operation } from "../../storage/index.ts";
import { SqlReader } from "../../storage/index.ts";

const node = (id: string, labels: string[], properties: Record<string, unknown>) =>
  ({ op: "put_node", id, labels, properties }) as Operation;

const PEOPLE: readonly Operation[] = [
  node("1", ["Person"], {
    name: "Ann",
    age: 40,
    born: { $date: "1984-02-03" },
    seen: { $datetime: "2024-01-02T03:04:05.5+02:00" },
    big: { $int: "9007199254740993" },
    score: { $float: 2 },
    tags: ["a", "b"],
    place: { $point: [4326, 12.5, 55.1] },
    worked: { $duration: "P1M2DT3H" },
  }),
  node("2", ["Person", "Admin"], { name: "Bob", age: 31, isOwner: true }),
  node("3", ["City"], { name: "Lund" }),
  { op: "put_edge", id: "e1", from: "1", to: "2", type: "KNOWS", properties: { since: 2020 } },
  { op: "put_edge", id: "e2", from: "1", to: "3", type: "LIVES_IN" },
];

let room: SqlFixture;
beforeEach(async () => {
  room = await openSqlFixture(PEOPLE);
});
afterEach(() => room.close());

it("reports the size of a graph view as NULL, not 0", () => {
  const size = "select pg_size_pretty(pg_total_relation_size('nodes'::regclass))";
  expect(room.show(size)).toBe("NULL");
  expect(room.show("select pg_database_size(current_database()) > 0")).toBe("t");
});

describe("views", () => {
  it("nodes, edges and each label are views, with properties as typed columns", () => {
    expect(room.show('select _id, name, age, "isOwner" from "Person" order by age')).toBe(
      "2|Bob|31|t\n1|Ann|40|NULL",
    );
    expect(room.show("select id, labels, properties->>'name' from nodes where id = '2'")).toBe(
      "2|{Admin,Person}|Bob",
    );
    const joined = `select p.name, e.type, q.name from "Person" p
      join edges e on e.from_id = p._id left join "City" q on q._id = e.to_id order by e.type`;
    expect(room.show(joined)).toBe("Ann|KNOWS|NULL\nAnn|LIVES_IN|Lund");
  });

  it("values without a JSON type keep their types", () => {
    const values = "born, seen, big, score, tags, place, worked";
    expect(room.show(`select ${values} from person where age = 40`)).toBe(
      '1984-02-03|2024-01-02 01:04:05.5+00|9007199254740993|2|{a,b}|{"x": 12.5, "y": 55.1, "crs": "wgs-84"}|1 mon 2 days 03:00:00',
    );
    expect(room.show("select big + 1, born + 1, 'b' = any(tags) from person where age = 40")).toBe(
      "9007199254740994|1984-02-04|t",
    );
  });

  it("times are rounded to microseconds, as PostgreSQL rounds their text", async () => {
    const [at, took] = [
      { $localdatetime: "2024-01-02T03:04:05.1234567" },
      { $duration: "PT0.9999999S" },
    ];
    await room.write(node("4", ["Event"], { at, took }));
    expect(room.show("select at, took from event")).toBe("2024-01-02 03:04:05.123457|00:00:01");
  });

  it("a column with values of several types shows all of them", async () => {
    expect(room.show("select age from person order by _id")).toBe("40\n31");
    await room.write(node("4", ["Person"], { age: "old", name: "Cid" }));
    expect(room.show("select age from person order by _id")).toBe("40\n31\nold");
    await room.write(node("5", ["Person"], { age: { $float: "NaN" }, name: 5 }));
    expect(room.show("select age, name from person where _id > '3'")).toBe("old|Cid\nNaN|5");
  });

  it("a rare property becomes a column when a statement names it", async () => {
    room.show("select * from person");
    await room.write(node("4", ["Person"], { rare: 7 }));
    expect(room.show("select rare from person where rare is not null")).toBe("7");
    expect(() => room.show("select rarer from person")).toThrow('column "rarer" does not exist');
  });

  it("a float list that is stored in binary reads as any other", async () => {
    const vector = Array.from({ length: 20 }, (_, at) => 1 / (at + 2));
    const edge = { op: "put_edge", id: "v", from: "4", to: "4", type: "T" } as const;
    await room.write(node("4", ["Doc"], { vector }), { ...edge, properties: { vector } });
    const second = String(1 / 3);
    expect(room.show("select vector->>1 from doc")).toBe(second);
    expect(room.show("select properties->'vector'->>1 from nodes where id = '4'")).toBe(second);
    expect(room.show("select properties->'vector'->>1 from edges where id = 'v'")).toBe(second);
  });

  it("SQ-8 a corrupt row fails the statement and is never returned", () => {
    corruptRows(room.path, "nodes", "properties", "Bob", "Bab");
    expect(() => room.show("select name from person")).toThrow(/is corrupt/);
    expect(() => room.show("select count(*) from nodes")).toThrow(/is corrupt/);
    expect(room.show("select name from person where _id = '1'")).toBe("Ann");
  });
});

describe("every property of a label", () => {
  const COUNT = 3_000;
  const names = (text: string) => room.columns(text).map(({ name }) => name);
  const columns = () => names("select * from patient");

  beforeEach(async () => {
    for (let first = 0; first < COUNT; first += 500)
      await room.write(
        ...Array.from({ length: 500 }, (_, at) => node(`p${first + at}`, ["Patient"], { n: 1 })),
      );
    await room.write(node("z", ["Patient"], { n: 2, allergy: "nuts" }));
  });

  it.each([
    ["select * from patient where n = 2", "z|nuts|2"],
    ["select p.* from patient p join city c on n = 2", "z|nuts|2"],
    ["select j.* from (patient join (select 2 as n) s using (n)) j", "2|z|nuts"],
    ["select to_json(p) from patient p where n = 2", '{"_id":"z","allergy":"nuts","n":2}'],
    ["select b from patient p (a, b) where a = 'z'", "nuts"],
    ["select count(*) from patient natural join (select 'nuts' as allergy) s", "1"],
    ["select * from patient intersect select 'z', 'nuts', 2", "z|nuts|2"],
    ["create view v as select * from patient; select * from v where n = 2", "z|nuts|2"],
    [
      `create table t (a text, b text, c text); insert into t select * from patient;
       select * from t where a = 'z'`,
      "z|nuts|2",
    ],
    [
      "select column_name from information_schema.columns where table_name = 'Patient'",
      "_id\nallergy\nn",
    ],
    ["select count(*) from pg_attribute where attrelid = 'patient'::regclass", "3"],
    ["select relnatts from pg_class where relname = 'Patient'", "3"],
  ])("SQ-23 is in %s", (text, rows) => {
    expect(room.show(text)).toBe(rows);
  });

  it("SQ-23 is in COPY", () => {
    expect(names('copy "Patient" to stdout')).toEqual(["_id", "allergy", "n"]);
  });

  it("SQ-23 is found after each write, without another scan", async () => {
    expect(columns()).toEqual(["_id", "allergy", "n"]);
    const scan = vi.spyOn(SqlReader.prototype, "outlines");
    onTestFinished(() => scan.mockRestore());
    await room.write(node("p7", ["Patient"], { n: "a mistake", $$ward: 4 }));
    await room.write(node("p7", ["Patient"], { n: 1, $$ward: 4 }), node("w", ["Ward"], { x: 1 }));
    expect(room.show("select * from patient where _id = 'p7'")).toBe("p7|4|NULL|1");
    expect(room.show("select sum(n) from patient")).toBe(`${COUNT + 2}`);
    expect(scan).not.toHaveBeenCalled();
    expect(room.show("select relname from pg_class where relname = 'Ward'")).toBe("Ward");
  });

  it("SQ-23 is found after a write that is too large to follow", async () => {
    columns();
    const text = "x".repeat(500_000);
    await room.write(...[1, 2, 3, 4, 5].map((at) => node(`p${at}`, ["Patient"], { text })));
    expect(columns()).toEqual(["_id", "allergy", "n", "text"]);
  });

  it("SQ-23 is found in a snapshot that is older than the scan", async () => {
    const { send, received, connection } = await openAuthenticated(room);
    await send("begin isolation level repeatable read", "select 1");
    await room.write(node("z", ["Patient"], { n: 2 }));
    expect(columns()).toEqual(["_id", "n"]);
    await send("select * from patient where n = 2", "commit");
    connection.close();
    expect(`${received.findLast(({ type }) => type === "D")?.content}`).toContain("nuts");
  });

  it("is not searched for a statement that names its columns", () => {
    const scan = vi.spyOn(SqlReader.prototype, "outlines");
    onTestFinished(() => scan.mockRestore());
    room.show("select n, (select count(*) from patient) from patient limit 1");
    room.show("select relname from pg_class");
    expect(scan).not.toHaveBeenCalled();
  });

  it("SQ-23 fails * while there are more than a view can have", async () => {
    const many = Object.fromEntries(Array.from({ length: 1_700 }, (_, at) => [`k${at}`, at]));
    await room.write(node("y", ["Patient"], many));
    expect(columns).toThrow("more properties than * can return");
    expect(room.show("select k999 from patient where _id = 'y'")).toBe("999");
    await room.write(node("y", ["Patient"], {}));
    expect(columns()).toEqual(["_id", "allergy", "n"]);
  });
});

describe("access paths", () => {
  /** Only a statement that reads the edge `far` meets its corruption. */
  beforeEach(async () => {
    await room.write(node("8", [], {}), node("9", [], {}), {
      op: "put_edge",
      id: "far",
      from: "8",
      to: "9",
      type: "KNOWS",
      properties: { note: "intact" },
    });
    corruptRows(room.path, "edges", "properties", "intact", "broken");
    expect(() => room.show("select id from edges")).toThrow(/is corrupt/);
  });

  it.each([
    ["select id from edges where from_id = '1' order by 1", "e1\ne2"],
    ["select id from edges where '3' = to_id", "e2"],
    ["select id from edges where from_id = '2' or to_id = '2'", "e1"],
    ["select id from edges where to_id in ('2', 'unknown', null)", "e1"],
    ["select id from edges where to_id in (select _id from city)", "e2"],
    ["select id from edges where (from_id, to_id) = ('1', '3')", "e2"],
    ["select e.id from city c join edges e on e.to_id = c._id", "e2"],
    ["select e.id from person p left join edges e on e.to_id = p._id order by 1", "e1\nNULL"],
    ["select b.id from edges a join edges b using (to_id) where a.id = 'e1'", "e1"],
    ["select _id from person p where exists (select 1 from edges where to_id = p._id)", "2"],
    ["select id from (select * from edges) e where to_id = '3'", "e2"],
    ["with k as (select id, to_id as t from edges) select id from k where t = '3'", "e2"],
    ["create view v as select to_id, id from edges; select id from v where to_id = '3'", "e2"],
  ])("%s reads only the edges of those nodes", (text, rows) => {
    expect(room.show(text)).toBe(rows);
  });
});

it("a negated condition on an edge's end is three-valued", () => {
  const where = (condition: string) => room.show(`select id from edges where ${condition}`);
  expect(where("not (to_id = 'unknown')")).toBe("e1\ne2");
  expect(where("not (to_id in ('2', 'unknown'))")).toBe("e2");
  expect(where("not (to_id in ('2', null))")).toBe("");
  expect(where("not (to_id in (select null::text))")).toBe("");
  expect(where("(to_id || '0')::varchar(1) = '2'")).toBe("e1");
});

/** Statements that would write to the graph or escape to SQLite if they were allowed. */
const TRICKS = [
  "insert into nodes values ('9')",
  "update nodes set id = '9'",
  "delete from nodes",
  "with gone as (delete from nodes returning *) select * from gone",
  "select * from (delete from nodes returning *) x",
  "with a as (select 1) insert into nodes select * from a",
  "/* select */ drop table nodes",
  "-- select\ndrop table nodes",
  "select 1; drop table nodes",
  "select 1 into copied",
  "select * from nodes for update",
  "alter table nodes add a int",
  "create index on nodes (id)",
  "create temp view v as select 1",
  "create function f() returns int language sql as 'select 1'",
  "copy nodes from '/tmp/file'",
  "copy nodes to '/tmp/file'",
  "copy nodes to program 'sh'",
  "truncate nodes",
  "do $$ begin end $$",
  "explain analyze delete from nodes",
  "prepare p as delete from nodes",
];

describe("read-only access to the graph", () => {
  it.each(TRICKS)("SQ-5 rejects %s as unsupported", (text) => {
    const codes: string[] = [];
    try {
      room.show(text);
    } catch (error) {
      codes.push((error as { code: string }).code);
    }
    expect(codes).toEqual(["0A000"]);
  });

  it("SQ-5 rejects SQLite's VACUUM INTO, which would write a file", () => {
    expect(() => room.show("vacuum into '/tmp/copy'")).toThrow(/syntax error/);
  });

  it.each([
    "attach 'x' as y",
    "pragma query_only = 0",
    "select load_extension('x')",
    "select writefile('x', 'y')",
    "select * from main.nodes",
    "select * from sqlite_schema",
    "select * from pragma_table_info('nodes')",
    "select _sound_node(1)",
    "select fts5(1)",
  ])("SQ-5 %s cannot reach SQLite's internals", (text) => {
    expect(() => room.show(text)).toThrow(/does not exist|syntax error|not supported/);
  });

  it("SQ-5 SQLite itself refuses to write on the connection", async () => {
    const none = { functions: [], aggregates: {}, tables: {}, watch: () => {} };
    const reader = new SqlReader(room.path, none);
    for (const text of ["DELETE FROM nodes", "CREATE TABLE x (y)", "DROP TABLE edges"])
      expect(() => reader.query(text, {}).next(), text).toThrow();
    reader.close();
    expect(room.show("select count(*) from nodes")).toBe("3");
  });
});

describe("execution", () => {
  it("tolerates new labels while the catalogs are being read", async () => {
    const { monotonicMs } = systemClock;
    let passedMs = 0;
    // Advance the clock on every reading, so that the columns are sampled again each time.
    systemClock.monotonicMs = () => {
      passedMs += 60_000;
      return monotonicMs.call(systemClock) + passedMs;
    };
    try {
      const names = "select 'nodes'::regclass, c.oid::regclass::text from pg_class c order by 2";
      expect(room.show(names)).toContain('nodes|"Person"\nnodes|edges');
    } finally {
      systemClock.monotonicMs = monotonicMs;
    }
  });

  it("SQ-7 a REPEATABLE READ transaction reads one snapshot", async () => {
    const { send, received, connection } = await openAuthenticated(room);
    const count = "select count(*) from nodes";
    await send("begin isolation level repeatable read", count);
    await room.write(node("4", [], {}));
    await send(count, "commit", count);
    connection.close();
    const counts = received
      .filter(({ type }) => type === "D")
      .map(({ content }) => `${content.subarray(6)}`);
    expect(counts).toEqual(["3", "3", "4"]);
  });

  it.each([
    "select count(*) from generate_series(1, 1000000000000) n",
    "with recursive t(n) as (select 1 union all select n + 1 from t) select max(n) from t",
    "select count(*) from (values (1),(2)) a(x) join generate_series(1, 1000000000) b on a.x < b",
  ])("SQ-9 %s can be cancelled", (text) => {
    let rows = 0;
    // Simulate the cancel flag that another thread would set.
    const { load } = Atomics;
    Atomics.load = ((cells: Int32Array, at: number) => {
      rows += 1;
      return rows > 1_000 ? 1 : load(cells, at);
    }) as typeof load;
    try {
      expect(() => room.show(text)).toThrow("canceling statement due to user request");
    } finally {
      Atomics.load = load;
    }
  });
});
