import { fileURLToPath } from "node:url";
import { and, count, desc, eq, gt, ilike, inArray, relations, sql, sum } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { migrate } from "drizzle-orm/node-postgres/migrator";
import {
  bigint,
  boolean,
  date,
  integer,
  jsonb,
  numeric,
  pgTable,
  text,
  timestamp,
  uuid,
} from "drizzle-orm/pg-core";
import pg from "pg";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

const writers = pgTable("writers", {
  id: integer("id").primaryKey().generatedAlwaysAsIdentity(),
  name: text("name").notNull().unique(),
  born: integer("born"),
  details: jsonb("details").$type<{ readonly town?: string }>().notNull().default({}),
  added: timestamp("added").notNull().default(new Date("2024-01-02T03:04:05Z")),
});

const texts = pgTable("texts", {
  id: uuid("id").primaryKey().defaultRandom(),
  writerId: integer("writer_id")
    .notNull()
    .references(() => writers.id, { onDelete: "cascade" }),
  title: text("title").notNull(),
  price: numeric("price", { precision: 8, scale: 2 }),
  sold: bigint("sold", { mode: "bigint" }).notNull().default(0n),
  pages: integer("pages"),
  printed: boolean("printed").notNull().default(false),
  published: date("published"),
  added: timestamp("added", { withTimezone: true }).notNull().defaultNow(),
  tags: text("tags").array().notNull().default([]),
});

/** Graph nodes, exposed as a table. */
const people = pgTable("Person", { name: text("name"), born: bigint("born", { mode: "number" }) });

const schema = {
  writers,
  texts,
  writersRelations: relations(writers, ({ many }) => ({ texts: many(texts) })),
  textsRelations: relations(texts, ({ one }) => ({
    writer: one(writers, { fields: [texts.writerId], references: [writers.id] }),
  })),
};

const migrationsFolder = fileURLToPath(new URL("./drizzle", import.meta.url));

let database: Database;
let pool: pg.Pool;
const open = (connectionString: string) => {
  pool = new pg.Pool({ connectionString, max: 4 });
  return drizzle(pool, { schema });
};
let db: ReturnType<typeof open>;
beforeAll(async () => {
  database = await startDatabase();
  db = open(database.url);
});
afterAll(async () => {
  await pool.end();
  await database.close();
});

/** Drizzle wraps the server's error in `cause`. */
const failure = (cause: object) => ({ cause: expect.objectContaining(cause) });

it("SQ-1 applies generated migrations once", async () => {
  await migrate(db, { migrationsFolder });
  await migrate(db, { migrationsFolder });
  const done = await db.execute(sql`SELECT count(*)::int AS n FROM drizzle.__drizzle_migrations`);
  expect(done.rows).toEqual([{ n: 2 }]);
});

it("SQ-12 inserts, upserts, updates and reads every type", async () => {
  const given = [{ name: "Ada", born: 1815, details: { town: "London" } }, { name: "Bob" }];
  const ids = await db.insert(writers).values(given).returning({ id: writers.id });
  expect(ids).toEqual([{ id: 1 }, { id: 2 }]);
  const notes = {
    writerId: 1,
    title: "Notes",
    price: "12.34",
    sold: 9007199254740993n,
    pages: 66,
    printed: true,
    published: "1843-08-01",
    added: new Date("2024-05-06T07:08:09.123Z"),
    tags: ["maths", 'a "quoted", one'],
  };
  const [kept] = await db.insert(texts).values(notes).returning();
  expect(kept).toMatchObject(notes);
  await db.insert(texts).values([
    { writerId: 1, title: "Letters", price: "1.25" },
    { writerId: 2, title: "Empty" },
  ]);
  const [ada] = await db
    .insert(writers)
    .values({ name: "Ada", born: 1 })
    .onConflictDoUpdate({ target: writers.name, set: { born: sql`excluded.born + 1814` } })
    .returning();
  expect(ada).toMatchObject({ id: 1, born: 1815, added: new Date("2024-01-02T03:04:05Z") });
  await db.insert(writers).values({ name: "Ada" }).onConflictDoNothing();
  const changed = db
    .update(texts)
    .set({ sold: sql`${texts.sold} + 1`, tags: ["new"] })
    .where(and(eq(texts.writerId, 1), ilike(texts.title, "let%")))
    .returning({ sold: texts.sold, tags: texts.tags });
  expect(await changed).toEqual([{ sold: 1n, tags: ["new"] }]);
});

it("joins, counts and paginates tables and the graph", async () => {
  const totals = db
    .select({ name: writers.name, texts: count(texts.id), price: sum(texts.price) })
    .from(writers)
    .leftJoin(texts, eq(texts.writerId, writers.id))
    .groupBy(writers.name)
    .orderBy(desc(count(texts.id)));
  expect(await totals).toEqual([
    { name: "Ada", texts: 2, price: "13.59" },
    { name: "Bob", texts: 1, price: null },
  ]);
  const page = db.select({ title: texts.title }).from(texts).orderBy(texts.title);
  expect(await page.limit(1).offset(1)).toEqual([{ title: "Letters" }]);
  const both = db
    .select({ name: people.name, born: people.born })
    .from(people)
    .innerJoin(writers, eq(writers.name, people.name))
    .where(gt(people.born, 1900));
  expect(await both).toEqual([{ name: "Bob", born: 1901 }]);
  const late = db.$with("late").as(
    db
      .select()
      .from(texts)
      .where(inArray(texts.title, ["Empty"])),
  );
  expect(await db.with(late).select({ id: late.writerId }).from(late)).toEqual([{ id: 2 }]);
});

it("SQ-1 reads rows with their relations", async () => {
  const found = await db.query.writers.findMany({
    columns: { name: true },
    with: {
      texts: { columns: { title: true, added: true }, orderBy: desc(texts.title), limit: 1 },
    },
    orderBy: writers.name,
  });
  expect(found).toEqual([
    {
      name: "Ada",
      texts: [{ title: "Notes", added: new Date("2024-05-06T07:08:09.123Z") }],
    },
    { name: "Bob", texts: [{ title: "Empty", added: expect.any(Date) }] },
  ]);
  const text = await db.query.texts.findFirst({
    where: eq(texts.title, "Notes"),
    with: { writer: true },
  });
  expect(text?.writer).toMatchObject({ name: "Ada", details: { town: "London" } });
});

it("SQ-13 SQ-14 rolls back transactions and savepoints", async () => {
  const twice = db.insert(writers).values({ name: "Ada" });
  const constraint = "writers_name_unique";
  await expect(twice).rejects.toMatchObject(failure({ code: "23505", constraint }));
  const orphan = db.insert(texts).values({ writerId: 99, title: "none" });
  await expect(orphan).rejects.toMatchObject(failure({ code: "23503" }));
  const unborn = db.insert(writers).values({ name: "x", born: 0 });
  await expect(unborn).rejects.toMatchObject(failure({ code: "23514", constraint: "born_check" }));
  const lost = db.transaction(async (tx) => {
    await tx.insert(writers).values({ name: "lost" });
    tx.rollback();
  });
  await expect(lost).rejects.toThrow("Rollback");
  await db.transaction(
    async (tx) => {
      await tx.insert(writers).values({ name: "outer" });
      const inner = tx.transaction((nested) => nested.insert(writers).values({ name: "outer" }));
      await expect(inner).rejects.toMatchObject(failure({ code: "23505" }));
      await tx.transaction((nested) => nested.insert(writers).values({ name: "inner" }));
      await tx.select().from(writers).where(eq(writers.name, "outer")).for("update");
    },
    { isolationLevel: "repeatable read" },
  );
  const names = await db.select({ name: writers.name }).from(writers).orderBy(writers.name);
  expect(names.map(({ name }) => name)).toEqual(["Ada", "Bob", "inner", "outer"]);
});

it("reads on a follower", async () => {
  const other = new pg.Pool({ connectionString: database.followerUrl });
  const follower = drizzle(other, { schema });
  await replicated(async () => (await follower.$count(writers)) === 4);
  if (database.isOurs)
    await expect(follower.delete(writers)).rejects.toMatchObject(failure({ code: "25006" }));
  await other.end();
  await db.delete(writers).where(eq(writers.name, "Ada"));
  expect(await db.$count(texts)).toBe(1);
});
