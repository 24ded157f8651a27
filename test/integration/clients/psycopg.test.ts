import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PYTHON, requires } from "../../harness/prerequisites.ts";
import { type Database, startDatabase } from "../../harness/sql-database.ts";

const run = promisify(execFile);
let database: Database;

beforeAll(async () => {
  database = await startDatabase();
});
afterAll(async () => database?.close());

/** @returns the lines that the Python program prints */
async function python(program: string): Promise<readonly string[]> {
  const urls = [database.url, database.followerUrl];
  const { stdout } = await run(PYTHON, ["-c", program, ...urls]);
  return stdout.trimEnd().split("\n");
}

const COMMON = `
import sys, uuid, datetime as d, decimal, io, time
TABLE = """(id serial primary key, name varchar(40) unique not null, born date, rating numeric(5,2),
  tags text[], extra jsonb, token uuid, active boolean default true, photo bytea, seen timestamptz,
  at time, span interval, big bigint)"""
TOKEN = uuid.UUID(int=5)
SEEN = d.datetime(2020, 1, 2, 3, 4, 5, 678, tzinfo=d.timezone.utc)
`;

const OLD = `${COMMON}
import psycopg2
from psycopg2 import errors, sql
from psycopg2.extras import Json, NamedTupleCursor, execute_values, register_uuid
register_uuid()
db = psycopg2.connect(sys.argv[1])
cursor = db.cursor()
cursor.execute("create table old_people " + TABLE)
row = ("ada", d.date(1815, 12, 10), decimal.Decimal("4.50"), ["x", None, 'q"'], Json({"a": [1, None]}), TOKEN,
  True, b"\\0hi", SEEN, d.time(3, 4), d.timedelta(days=2, seconds=3), 2**62)
cursor.execute("insert into old_people values (default," + ",".join(["%s"] * len(row)) + ") returning *", row)
read = cursor.fetchone()
print(read[1:4], read[4] == row[3], read[5], read[6] == TOKEN, bytes(read[8]) == row[7], read[9] == SEEN, read[10:] == row[9:])
people = [("n%d" % n, d.date(2000, 1, 1 + n)) for n in range(5)]
print(execute_values(cursor, "insert into old_people (name, born) values %s returning id", people, page_size=2, fetch=True))
cursor.copy_from(io.StringIO("c1\\t2001-01-01\\nc2\\t\\\\N\\n"), "old_people", columns=("name", "born"))
db.commit()
with db.cursor("names") as named:
    named.itersize = 3
    named.execute("select name from old_people order by id")
    print([name for name, in named])
out = io.StringIO()
cursor.copy_expert("copy (select name, born from old_people where id > 6 order by id) to stdout with csv header", out)
print(repr(out.getvalue()))
with db.cursor(cursor_factory=NamedTupleCursor) as tuples:
    tuples.execute("select id, name from old_people where name = any(%(names)s) order by 2", {"names": ["ada", "n1"]})
    print([one.name for one in tuples])
db.commit()
for text, error in ("insert into old_people (name) values ('ada')", errors.UniqueViolation), ("insert into old_people (id) values (99)", errors.NotNullViolation):
    try:
        with db: cursor.execute(text)
    except error as raised:
        print(raised.pgcode, raised.diag.table_name, raised.diag.constraint_name, raised.diag.column_name)
cursor.execute(sql.SQL("select p.name, {} from {} o join {} p on p._id = o.name").format(*map(sql.Identifier, ("rating", "old_people", "Person"))))
print(cursor.fetchall())
`;

const NEW = `${COMMON}
import psycopg
from psycopg import errors, sql
from psycopg.rows import dict_row, namedtuple_row
from psycopg.types.json import Jsonb
db = psycopg.connect(sys.argv[1])
db.execute("create table people " + TABLE)
row = ("ada", d.date(1815, 12, 10), decimal.Decimal("4.50"), ["x", None, 'q"'], Jsonb({"a": [1, None]}), TOKEN,
  True, b"\\0hi", SEEN, d.time(3, 4), d.timedelta(days=2, seconds=3), 2**62)
insert = "insert into people values (default," + ",".join(["%s"] * len(row)) + ") returning *"
db.execute(insert.replace("%s", "%b"), ("binary",) + row[1:])
for binary in False, True:
    read = db.cursor(binary=binary).execute(insert, (f"ada {binary}",) + row[1:]).fetchone()
    print(read[1:4], read[4] == row[3], read[5], read[6] == TOKEN, read[8] == row[7], read[9] == SEEN, read[10:] == row[9:])
db.commit()
with db.pipeline():
    first = db.execute("insert into people (name) values ('piped') returning name")
    second = db.execute("select count(*) from people where name = %s", ("piped",))
    print(first.fetchone(), second.fetchone())
with db.cursor() as cursor:
    cursor.executemany("insert into people (name, rating) values (%s, %s)", [("m1", 1), ("m2", 2)])
    with cursor.copy("copy people (name, born, tags) from stdin") as copy:
        for n in range(3): copy.write_row((f"c{n}", d.date(2020, 1, 1), ["a", "b"]))
    print(cursor.rowcount)
    with cursor.copy("copy (select name, born, tags from people where name ~ '^c[01]' order by 1) to stdout") as copy:
        copy.set_types(["text", "date", "text[]"])
        print(list(copy.rows()))
db.commit()
with db.transaction():
    db.execute("insert into people (name) values ('outer')")
    try:
        with db.transaction(): db.execute("insert into people (name) values ('m1')")
    except errors.UniqueViolation as raised:
        print(raised.sqlstate, raised.diag.table_name, raised.diag.constraint_name)
    with db.transaction():
        db.execute("insert into people (name) values ('inner')")
        raise psycopg.Rollback
with db.cursor("names", row_factory=namedtuple_row) as cursor:
    cursor.itersize = 4
    cursor.execute("select name from people where name !~ 'a' order by id")
    print([one.name for one in cursor])
with db.cursor("some", scrollable=True) as cursor:
    cursor.execute("select name from people where name !~ 'a' order by id")
    cursor.scroll(2)
    print(cursor.fetchone())
db.row_factory = dict_row
for n in range(7): found = db.execute("select name, active from people where id = %s", (1,)).fetchone()
print(found)
query = sql.SQL("select p.name, {} from {} o join {} p on p._id || ' True' = o.name")
print(db.execute(query.format(*map(sql.Identifier, ("rating", "people", "Person")))).fetchall())
db.commit()
with psycopg.connect(sys.argv[2], autocommit=True) as other:
    for _ in range(400):
        try: count = other.execute("select count(*) from people where name = 'outer'").fetchone()
        except errors.UndefinedTable: count = (0,)
        if count == (1,): break
        time.sleep(0.05)
    print(count)
`;

describe("psycopg", requires("psycopg"), () => {
  it("version 2 writes, copies and reads", async () => {
    expect(await python(OLD)).toEqual([
      "('ada', datetime.date(1815, 12, 10), Decimal('4.50')) True {'a': [1, None]} True True True True",
      "[(2,), (3,), (4,), (5,), (6,)]",
      "['ada', 'n0', 'n1', 'n2', 'n3', 'n4', 'c1', 'c2']",
      "'name,born\\nc1,2001-01-01\\nc2,\\n'",
      "['ada', 'n1']",
      "23505 old_people old_people_name_key None",
      "23502 old_people None name",
      "[('Ada', Decimal('4.50'))]",
    ]);
  });

  it("version 3 writes, copies, reads and uses pipeline mode", async () => {
    expect(await python(NEW)).toEqual([
      "('ada False', datetime.date(1815, 12, 10), Decimal('4.50')) True {'a': [1, None]} True True True True",
      "('ada True', datetime.date(1815, 12, 10), Decimal('4.50')) True {'a': [1, None]} True True True True",
      "('piped',) (1,)",
      "3",
      "[('c0', datetime.date(2020, 1, 1), ['a', 'b']), ('c1', datetime.date(2020, 1, 1), ['a', 'b'])]",
      "23505 people people_name_key",
      "['piped', 'm1', 'm2', 'c0', 'c1', 'c2', 'outer']",
      "('m2',)",
      "{'name': 'binary', 'active': True}",
      "[{'name': 'Ada', 'rating': Decimal('4.50')}]",
      "(1,)",
    ]);
  });
});
