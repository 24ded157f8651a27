import { once } from "node:events";
import pg from "pg";
import Cursor from "pg-cursor";
import QueryStream from "pg-query-stream";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

let database: Database;
let pool: pg.Pool;
beforeAll(async () => {
  database = await startDatabase();
  pool = new pg.Pool({ connectionString: database.url, max: 4 });
});
afterAll(async () => {
  await pool.end();
  await database.close();
});

/** Runs the callback in a transaction, and rolls back if it throws. */
async function transaction<T>(run: (client: pg.PoolClient) => Promise<T>): Promise<T> {
  const client = await pool.connect();
  try {
    await client.query("BEGIN");
    const result = await run(client);
    await client.query("COMMIT");
    return result;
  } catch (error) {
    await client.query("ROLLBACK");
    throw error;
  } finally {
    client.release();
  }
}

const rows = async (text: string, values: readonly unknown[] = []) =>
  (await pool.query(text, [...values])).rows;

it("SQ-1 creates a schema and round-trips every type", async () => {
  await pool.query(`
    CREATE TABLE authors (id serial PRIMARY KEY, name text NOT NULL UNIQUE, born int);
    CREATE TABLE books (
      id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
      author_id int NOT NULL REFERENCES authors ON DELETE CASCADE,
      title varchar(40) NOT NULL,
      price numeric(8, 2),
      pages int,
      sold bigint,
      weight double precision,
      printed boolean NOT NULL DEFAULT false,
      published date,
      added timestamptz NOT NULL DEFAULT now(),
      local timestamp,
      cover bytea,
      tags text[],
      scores int[],
      details jsonb NOT NULL DEFAULT '{}'
    );
    CREATE INDEX books_by_author ON books (author_id);
  `);
  const added = new Date("2024-05-06T07:08:09.123Z");
  const book = {
    id: "6f1f6d3e-3c2b-4a53-9a5d-0a8f5c1d2e3f",
    title: "Notes",
    price: "12.34",
    pages: 66,
    sold: "9007199254740993",
    weight: 0.1,
    printed: true,
    published: new Date(1843, 7, 1),
    added,
    local: new Date(2024, 4, 6, 7, 8, 9, 500),
    cover: Buffer.from([0, 1, 255]),
    tags: ["maths", 'a "quoted", one', null, ""],
    scores: [1, 2, 3],
    details: { pages: [1, 2], nested: { ok: true, none: null } },
  };
  const [ada] = await rows("INSERT INTO authors (name, born) VALUES ($1, $2) RETURNING id", [
    "Ada",
    1815,
  ]);
  const names = Object.keys(book);
  const [kept] = await rows(
    `INSERT INTO books (author_id, ${names}) VALUES ($1, ${names.map((_, at) => `$${at + 2}`)}) RETURNING *`,
    [ada.id, ...Object.values(book)],
  );
  expect(kept).toEqual({ ...book, author_id: ada.id });
  expect(await rows("SELECT * FROM books WHERE id = $1 AND added = $2", [book.id, added])).toEqual([
    kept,
  ]);
  const found = "SELECT title FROM books WHERE id = ANY($1::uuid[]) AND details @> $2";
  expect(await rows(found, [[book.id], { nested: { ok: true } }])).toEqual([{ title: "Notes" }]);
});

it("SQ-12 inserts in bulk, updates, upserts and paginates", async () => {
  const names = Array.from({ length: 50 }, (_, at) => `author ${at + 1}`);
  const insert = "INSERT INTO authors (name, born) SELECT name, 1900 + n FROM";
  const { rowCount } = await pool.query(
    `${insert} unnest($1::text[], $2::int[]) AS t (name, n) RETURNING id`,
    [names, names.map((_, at) => at)],
  );
  expect(rowCount).toBe(50);
  const upsert = `INSERT INTO authors (name, born) VALUES ($1, $2), ($3, $4)
    ON CONFLICT (name) DO UPDATE SET born = excluded.born RETURNING name, born`;
  expect(await rows(upsert, ["author 1", 1800, "Bob", 1901])).toEqual([
    { name: "author 1", born: 1800 },
    { name: "Bob", born: 1901 },
  ]);
  const updated = "UPDATE authors SET born = born + 1 WHERE name LIKE $1 RETURNING born";
  expect((await pool.query(updated, ["author 1_"])).rowCount).toBe(10);
  const page = {
    name: "page",
    text: "SELECT name, born FROM authors WHERE born BETWEEN $1 AND $2 ORDER BY born DESC, name LIMIT $3 OFFSET $4",
  };
  const first = await pool.query({ ...page, values: [1900, 1999, 2, 0] });
  const second = await pool.query({ ...page, values: [1900, 1999, 2, 2] });
  expect([...first.rows, ...second.rows].map(({ name }) => name)).toEqual([
    "author 50",
    "author 49",
    "author 48",
    "author 47",
  ]);
  expect((await pool.query("DELETE FROM authors WHERE name LIKE 'author%'")).rowCount).toBe(50);
});

it("joins and counts tables and the graph", async () => {
  const text = `SELECT a.name, count(b.id) AS books, sum(b.price) AS price, p.born
    FROM authors a LEFT JOIN books b ON b.author_id = a.id JOIN "Person" p ON p.name = a.name
    GROUP BY a.name, p.born HAVING count(*) > 0 ORDER BY a.name`;
  expect(await rows(text)).toEqual([
    { name: "Ada", books: "1", price: "12.34", born: "1815" },
    { name: "Bob", books: "0", price: null, born: "1901" },
  ]);
});

it("SQ-13 names the violated constraint, and rolls back transactions and savepoints", async () => {
  await expect(pool.query("INSERT INTO authors (name) VALUES ('Ada')")).rejects.toMatchObject({
    code: "23505",
    constraint: "authors_name_key",
    table: "authors",
    detail: "Key (name)=(Ada) already exists.",
  });
  const orphan = "INSERT INTO books (author_id, title) VALUES (0, 'none')";
  await expect(pool.query(orphan)).rejects.toMatchObject({
    code: "23503",
    constraint: "books_author_id_fkey",
  });
  await expect(pool.query("INSERT INTO authors (born) VALUES (1)")).rejects.toMatchObject({
    code: "23502",
    column: "name",
  });
  const lost = transaction(async (client) => {
    await client.query("INSERT INTO authors (name) VALUES ('lost')");
    throw new Error("changed my mind");
  });
  await expect(lost).rejects.toThrow("changed my mind");
  await transaction(async (client) => {
    await client.query("INSERT INTO authors (name) VALUES ('kept')");
    await client.query("SAVEPOINT inner_one");
    await expect(client.query(orphan)).rejects.toMatchObject({ code: "23503" });
    await client.query("ROLLBACK TO SAVEPOINT inner_one");
    await client.query("INSERT INTO authors (name) VALUES ('kept, too')");
    await client.query("RELEASE SAVEPOINT inner_one");
  });
  expect(await rows("SELECT name FROM authors WHERE id > 1 ORDER BY name")).toEqual([
    { name: "Bob" },
    { name: "kept" },
    { name: "kept, too" },
  ]);
});

it("reads with cursors and streams", async () => {
  const client = await pool.connect();
  const text = "SELECT n, repeat('x', 100) AS x FROM generate_series(1, $1::int) n";
  const cursor = client.query(new Cursor<{ n: number }>(text, [10]));
  expect((await cursor.read(4)).map(({ n }) => n)).toEqual([1, 2, 3, 4]);
  expect((await cursor.read(100)).length).toBe(6);
  expect(await cursor.read(1)).toEqual([]);
  await cursor.close();
  let sum = 0;
  for await (const { n } of client.query(new QueryStream(text, [5_000], { batchSize: 500 })))
    sum += n;
  expect(sum).toBe(12_502_500);
  const ended = client.query(new QueryStream(text, [1_000_000]));
  await once(ended, "data");
  ended.destroy();
  await once(ended, "close");
  expect((await client.query("SELECT 1 AS one")).rows).toEqual([{ one: 1 }]);
  client.release();
});

it("reads the leader's writes on a follower", async () => {
  const follower = new pg.Client(database.followerUrl);
  await follower.connect();
  const text = "SELECT count(*)::int AS n FROM authors WHERE name LIKE 'kept%'";
  await replicated(async () => (await follower.query(text)).rows[0].n === 2);
  const standby = (await follower.query("SELECT pg_is_in_recovery() AS standby")).rows;
  expect(standby).toEqual([{ standby: database.isOurs }]);
  if (database.isOurs)
    await expect(follower.query("DELETE FROM authors")).rejects.toMatchObject({ code: "25006" });
  await follower.end();
});
