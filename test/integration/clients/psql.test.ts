import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { requires } from "../../harness/prerequisites.ts";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

const run = promisify(execFile);
const folder = mkdtempSync(path.join(tmpdir(), "psql-"));
let database: Database;

/**
 * Runs a script in psql.
 * @returns the output, including error messages
 */
async function psql(script: string, url = database.url): Promise<string> {
  const file = path.join(folder, "script.sql");
  writeFileSync(file, script);
  const options = ["-X", "-q", "-P", "pager=off", url, "-f", file];
  const { stdout, stderr } = await run("psql", options, { cwd: folder });
  return `${stdout}${stderr.replaceAll(/^psql:.*?:\d+: /gm, "")}`.replaceAll(/ +$/gm, "").trim();
}

const SCHEMA = `
CREATE TABLE authors (id serial PRIMARY KEY, name varchar(40) NOT NULL UNIQUE, tags text[], extra jsonb);
CREATE TABLE books (
  id bigint GENERATED ALWAYS AS IDENTITY,
  title text NOT NULL DEFAULT 'Untitled',
  author_id integer REFERENCES authors ON DELETE CASCADE,
  price numeric(10,2),
  year integer CHECK (year > 1400),
  PRIMARY KEY (id),
  CONSTRAINT once UNIQUE (title, author_id)
);
CREATE INDEX books_year ON books (year);
CREATE VIEW old AS SELECT title FROM books WHERE year < 1900;
COMMENT ON TABLE books IS 'What is on the shelf';
INSERT INTO authors (name, tags) VALUES ('ada', '{first}'), ('bob', NULL);
INSERT INTO books (title, author_id, year) VALUES ('Notes', 1, 1843), ('More', 1, 1850), ('Own', 2, 1850);
`;

beforeAll(async () => {
  database = await startDatabase();
  expect(await psql(SCHEMA)).toBe("");
});
afterAll(async () => {
  await database?.close();
  rmSync(folder, { recursive: true });
});

describe("psql", requires("psql"), () => {
  it("describes tables with keys, checks, indexes and references", async () => {
    expect(await psql("\\d books")).toMatchInlineSnapshot(`
      "Table "public.books"
        Column   |     Type      | Collation | Nullable |           Default
      -----------+---------------+-----------+----------+------------------------------
       id        | bigint        |           | not null | generated always as identity
       title     | text          |           | not null | 'Untitled'::text
       author_id | integer       |           |          |
       price     | numeric(10,2) |           |          |
       year      | integer       |           |          |
      Indexes:
          "books_pkey" PRIMARY KEY, btree (id)
          "books_year" btree (year)
          "once" UNIQUE CONSTRAINT, btree (title, author_id)
      Check constraints:
          "books_year_check" CHECK (year > 1400)
      Foreign-key constraints:
          "books_author_id_fkey" FOREIGN KEY (author_id) REFERENCES authors(id) ON DELETE CASCADE"
    `);
    expect(await psql("\\d authors")).toMatchInlineSnapshot(`
      "Table "public.authors"
       Column |         Type          | Collation | Nullable |               Default
      --------+-----------------------+-----------+----------+-------------------------------------
       id     | integer               |           | not null | nextval('authors_id_seq'::regclass)
       name   | character varying(40) |           | not null |
       tags   | text[]                |           |          |
       extra  | jsonb                 |           |          |
      Indexes:
          "authors_pkey" PRIMARY KEY, btree (id)
          "authors_name_key" UNIQUE CONSTRAINT, btree (name)
      Referenced by:
          TABLE "books" CONSTRAINT "books_author_id_fkey" FOREIGN KEY (author_id) REFERENCES authors(id) ON DELETE CASCADE"
    `);
  });

  it("lists database objects", async () => {
    const commands = ["\\dt books", "\\di books*", "\\dv old", "\\ds *_seq", "\\d books_year"];
    const shown = await psql(commands.join("\n"));
    expect(shown).toMatchInlineSnapshot(`
      "List of relations
       Schema | Name  | Type  | Owner
      --------+-------+-------+-------
       public | books | table | me
      (1 row)

                    List of relations
       Schema |    Name    | Type  | Owner | Table
      --------+------------+-------+-------+-------
       public | books_pkey | index | me    | books
       public | books_year | index | me    | books
      (2 rows)

            List of relations
       Schema | Name | Type | Owner
      --------+------+------+-------
       public | old  | view | me
      (1 row)

                   List of relations
       Schema |      Name      |   Type   | Owner
      --------+----------------+----------+-------
       public | authors_id_seq | sequence | me
       public | books_id_seq   | sequence | me
      (2 rows)

            Index "public.books_year"
       Column |  Type   | Key? | Definition
      --------+---------+------+------------
       year   | integer | yes  | year
      btree, for table "public.books""
    `);
    expect(await psql("\\dt+ books")).toContain("What is on the shelf");
    const others = ["\\d", "\\dn", "\\du", "\\df upper", "\\l", "\\dx", "\\dp", "\\dT", "\\sv old"];
    expect(await psql(others.join("\n"))).not.toMatch(/error/i);
  });

  it("PW-23 copies files in and out", async () => {
    writeFileSync(path.join(folder, "in.csv"), 'name,tags\ncyd,"{a,""b c""}"\ndee,\n');
    const copy = `\\copy authors (name, tags) FROM 'in.csv' WITH (FORMAT csv, HEADER)
      \\copy (SELECT name, tags FROM authors WHERE id > 2 ORDER BY name) TO 'out.txt'`;
    expect(await psql(copy)).toBe("");
    const copied = readFileSync(path.join(folder, "out.txt"), "utf8");
    expect(copied).toBe('cyd\t{a,"b c"}\ndee\t\\N\n');
  });

  it("stores results in variables, and pivots them into tables", async () => {
    const script = `SELECT max(year) AS last, count(*) AS n FROM books \\gset book_
      \\echo :book_last :book_n
      SELECT a.name, b.year, count(*) FROM books b JOIN authors a ON a.id = author_id GROUP BY 1, 2 ORDER BY 1, 2 \\crosstabview
      SELECT format('SELECT %L AS made', name) FROM authors ORDER BY id LIMIT 1 \\gexec
      SELECT name, id FROM authors WHERE id = 1 \\gx
      SELECT name, id FROM authors \\gdesc`;
    expect(await psql(script)).toMatchInlineSnapshot(`
      "1850 3
       name | 1843 | 1850
      ------+------+------
       ada  |    1 |    1
       bob  |      |    1
      (2 rows)

       made
      ------
       ada
      (1 row)

      -[ RECORD 1 ]
      name | ada
      id   | 1

       Column |         Type
      --------+-----------------------
       name   | character varying(40)
       id     | integer
      (2 rows)"
    `);
    expect(await psql("\\timing\nSELECT 1")).toMatch(/Time: \d+[.,]\d+ ms/);
  });

  it("watches a statement until it fails", async () => {
    const script = `CREATE TABLE ticks (id serial);
      INSERT INTO ticks DEFAULT VALUES RETURNING 6 / (3 - id) AS left \\watch 0.01`;
    const shown = await psql(script);
    expect(shown.match(/^ +\d$/gm)?.map(Number)).toEqual([3, 6]);
    expect(shown).toContain("ERROR:  division by zero");
  });

  it("continues after an error inside a transaction", async () => {
    const script = `\\set ON_ERROR_ROLLBACK on
      BEGIN;
      INSERT INTO authors (name) VALUES ('eve');
      INSERT INTO authors (name) VALUES ('ada');
      COMMIT;
      SELECT count(*) FROM authors WHERE name = 'eve' \\g (format=unaligned tuples_only=on)`;
    expect(await psql(script)).toMatchInlineSnapshot(`
      "1
      ERROR:  duplicate key value violates unique constraint "authors_name_key"
      DETAIL:  Key (name)=(ada) already exists."
    `);
  });

  it("reads on a follower", async () => {
    const ask = () =>
      psql(`SELECT title FROM old ORDER BY 1 \\g (format=csv)`, database.followerUrl);
    expect(await replicated(async () => (await ask()) === "title\nMore\nNotes\nOwn")).toBe(true);
  });
});
