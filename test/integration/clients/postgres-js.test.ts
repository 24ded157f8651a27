import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import postgres from "postgres";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

/** Decodes 64-bit integers as BigInt, without loss of precision. */
const types = { bigint: postgres.BigInt };
const open = (url: string) => postgres(url, { max: 4, types, onnotice: () => {} });

let database: Database;
let sql: ReturnType<typeof open>;
beforeAll(async () => {
  database = await startDatabase();
  sql = open(database.url);
});
afterAll(async () => {
  await sql.end();
  await database.close();
});

it("SQ-1 creates a schema and round-trips every type", async () => {
  await sql.begin(async (tx) => {
    await tx`CREATE SCHEMA IF NOT EXISTS lab`;
    await tx`
      CREATE TABLE lab.probes (
        id uuid PRIMARY KEY DEFAULT gen_random_uuid(), place varchar(20) NOT NULL, depth numeric(8, 2), size int8,
        weight float8, ok bool NOT NULL DEFAULT true, day date, at timestamptz NOT NULL DEFAULT now(), raw bytea,
        notes text[], levels int[], days date[], data jsonb, UNIQUE (place, day)
      )`;
    await tx`CREATE TABLE lab.results (id serial PRIMARY KEY, probe uuid REFERENCES lab.probes, value int NOT NULL)`;
  });
  const probe = {
    id: "6f1f6d3e-3c2b-4a53-9a5d-0a8f5c1d2e3f",
    place: "Bath",
    depth: "12.34",
    size: 9007199254740993n,
    weight: 0.1,
    ok: false,
    day: new Date("2024-05-06"),
    at: new Date("2024-05-06T07:08:09.123Z"),
    raw: Buffer.from([0, 1, 255]),
    notes: ["wet", 'a "quoted", one', null],
    levels: [1, 2, 3],
    days: [new Date("2024-05-06")],
    data: { list: [1, { deep: true }], none: null },
  };
  const [kept] = await sql`INSERT INTO lab.probes ${sql(probe)} RETURNING *`;
  expect(kept).toEqual(probe);
  const found = await sql`
    SELECT place, notes[1] AS note FROM lab.probes
    WHERE id = ${probe.id} AND at = ${probe.at} AND levels && ${[3, 4]} AND data @> ${sql.json({ none: null })}`;
  expect([...found]).toEqual([{ place: "Bath", note: "wet" }]);
  const { columns } = await sql`SELECT place, size FROM lab.probes`.describe();
  expect(columns.map(({ name, type }) => [name, type])).toEqual([
    ["place", 1043],
    ["size", 20],
  ]);
});

it("SQ-12 inserts in bulk, updates, upserts and runs concurrent queries", async () => {
  const rows = Array.from({ length: 200 }, (_, at) => ({
    place: `place ${at}`,
    depth: at,
    size: 1n,
  }));
  const inserted = await sql`INSERT INTO lab.probes ${sql(rows, "place", "depth")} RETURNING place`;
  expect(inserted.count).toBe(200);
  const day = new Date("2024-01-01");
  const upsert = (depth: number) => sql`
    INSERT INTO lab.probes ${sql({ place: "York", day, depth })}
    ON CONFLICT (place, day) DO UPDATE SET depth = excluded.depth RETURNING depth::float8 AS depth`;
  expect([...(await upsert(1.5)), ...(await upsert(2.5))]).toEqual([
    { depth: 1.5 },
    { depth: 2.5 },
  ]);
  const update = { depth: 7, ok: false };
  const changed =
    await sql`UPDATE lab.probes SET ${sql(update)} WHERE place IN ${sql(["York", "none"])}`;
  expect(changed.count).toBe(1);
  const batch = [
    ["place 1", 100],
    ["place 2", 200],
  ] as const;
  await sql`
    UPDATE lab.probes SET depth = (new.depth)::int FROM (VALUES ${sql(batch as never)}) AS new (place, depth)
    WHERE probes.place = new.place`;
  // With more statements than connections, the client pipelines them.
  const depths = await Promise.all(
    Array.from(
      { length: 50 },
      (_, at) => sql`SELECT depth::int FROM lab.probes WHERE place = ${`place ${at}`}`,
    ),
  );
  expect(depths.map(([row]) => row?.depth).slice(0, 4)).toEqual([0, 100, 200, 3]);
  const isDeep = sql`depth > ${100}`;
  const page = await sql`
    SELECT place FROM lab.probes WHERE ${isDeep} ORDER BY ${sql("depth")} DESC LIMIT ${2} OFFSET ${1}`.values();
  expect([...page]).toEqual([["place 199"], ["place 198"]]);
});

it("joins and counts tables and the graph", async () => {
  await sql`INSERT INTO lab.results (probe, value) SELECT id, length(place) FROM lab.probes WHERE depth < 3`;
  const found = await sql`
    SELECT p.place, sum(r.value)::int AS value FROM lab.probes p JOIN lab.results r ON r.probe = p.id
    GROUP BY p.place HAVING count(*) = 1 ORDER BY 1`;
  expect([...found]).toEqual([{ place: "place 0", value: 7 }]);
  await sql`INSERT INTO lab.probes ${sql({ place: "Ada" })}`;
  const people = await sql`SELECT name, born FROM "Person" JOIN lab.probes ON place = name`;
  expect([...people]).toEqual([{ name: "Ada", born: 1815n }]);
});

it("SQ-13 SQ-14 rolls back transactions and savepoints", async () => {
  const day = new Date("2024-05-06");
  await expect(sql`INSERT INTO lab.probes ${sql({ place: "Bath", day })}`).rejects.toMatchObject({
    code: "23505",
    schema_name: "lab",
    table_name: "probes",
    constraint_name: "probes_place_day_key",
  });
  const orphan = { probe: "00000000-0000-4000-8000-000000000000", value: 1 };
  await expect(sql`INSERT INTO lab.results ${sql(orphan)}`).rejects.toMatchObject({
    code: "23503",
  });
  const lost = sql.begin(async (tx) => {
    await tx`DELETE FROM lab.results`;
    throw new Error("changed my mind");
  });
  await expect(lost).rejects.toThrow("changed my mind");
  const kept = await sql.begin("isolation level repeatable read", async (tx) => {
    await tx`UPDATE lab.results SET value = 1`;
    const inner = tx.savepoint((part) => part`UPDATE lab.results SET value = null`);
    await expect(inner).rejects.toMatchObject({ code: "23502", column_name: "value" });
    await tx.savepoint((part) => part`UPDATE lab.results SET value = value + 1`);
    return tx`SELECT DISTINCT value FROM lab.results`;
  });
  expect([...kept]).toEqual([{ value: 2 }]);
  // Pipelines the statements of one transaction.
  const all = await sql.begin((tx) => [1, 2, 3].map((n) => tx`SELECT ${n}::int AS n`));
  expect(all.map(([row]) => row?.n)).toEqual([1, 2, 3]);
});

it("PW-23 reads with cursors, and copies in and out", async () => {
  const sizes: number[] = [];
  for await (const rows of sql`SELECT n FROM generate_series(1, 25) n`.cursor(10))
    sizes.push(rows.length);
  expect(sizes).toEqual([10, 10, 5]);
  let sum = 0;
  await sql`SELECT n FROM generate_series(1, 100) n`.forEach((row) => {
    sum += row.n;
  });
  expect(sum).toBe(5050);
  await sql`CREATE TABLE copied (n int, text text)`;
  const lines = Array.from({ length: 1_000 }, (_, at) => `${at}\tline ${at}\n`);
  await pipeline(Readable.from(lines), await sql`COPY copied (n, text) FROM STDIN`.writable());
  const out = await sql`COPY (SELECT * FROM copied ORDER BY n) TO STDOUT`.readable();
  const parts: Buffer[] = [];
  for await (const part of out) parts.push(part);
  expect(Buffer.concat(parts).toString()).toBe(lines.join(""));
});

it("reads on a follower", async () => {
  const follower = open(database.followerUrl);
  await replicated(
    async () => (await follower`SELECT count(*)::int AS n FROM copied`)[0]?.n === 1_000,
  );
  if (database.isOurs)
    await expect(follower`DELETE FROM copied`).rejects.toMatchObject({ code: "25006" });
  await follower.end();
});
