import knex, { type Knex } from "knex";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

interface Shop {
  readonly id?: number;
  readonly name: string;
  readonly town: string;
}

interface Migration {
  readonly name: string;
  up(db: Knex): Promise<unknown>;
  down(db: Knex): Promise<unknown>;
}

const MIGRATIONS: readonly Migration[] = [
  {
    name: "1_shops",
    up: async (db) => {
      await db.schema.createTable("shops", (table) => {
        table.increments("id");
        table.string("name", 40).notNullable().unique();
        table.string("town").index();
        table.timestamps(true, true);
      });
      await db.schema.createTable("orders", (table) => {
        table.uuid("id").primary().defaultTo(db.fn.uuid());
        table
          .integer("shop_id")
          .notNullable()
          .references("id")
          .inTable("shops")
          .onDelete("CASCADE");
        table.enu("state", ["new", "paid", "sent"]).notNullable().defaultTo("new");
        table.decimal("total", 10, 2).notNullable().defaultTo(0);
        table.bigInteger("weight");
        table.date("due");
        table.boolean("gift").defaultTo(false);
        table.binary("label");
        table.jsonb("lines").notNullable().defaultTo("[]");
        table.specificType("notes", "text[]");
        table.comment("What shops sell");
        table.index(["shop_id", "state"], "orders_by_shop");
      });
    },
    down: (db) => db.schema.dropTable("orders").dropTable("shops"),
  },
  {
    name: "2_codes",
    up: (db) =>
      db.schema.alterTable("orders", (table) => {
        table.string("code", 8).nullable();
        table.text("weight").alter();
        table.renameColumn("due", "due_on");
        table.check("total >= 0", undefined, "total_is_positive");
        table.unique(["code"], { indexName: "orders_code" });
      }),
    down: (db) =>
      db.schema.alterTable("orders", (table) => {
        table.dropUnique(["code"], "orders_code");
        table.dropChecks("total_is_positive");
        table.renameColumn("due_on", "due");
        table.dropColumn("code");
      }),
  },
];

const migrationSource: Knex.MigrationSource<Migration> = {
  getMigrations: async () => [...MIGRATIONS],
  getMigrationName: ({ name }) => name,
  getMigration: async (migration) => migration,
};

let database: Database;
let db: Knex;
const connect = (connection: string) =>
  knex({ client: "pg", connection, pool: { min: 0, max: 4 }, migrations: { migrationSource } });
beforeAll(async () => {
  database = await startDatabase();
  db = connect(database.url);
});
afterAll(async () => {
  await db.destroy();
  await database.close();
});

it("SQ-1 migrates, rolls back, and migrates again", async () => {
  expect((await db.migrate.latest())[1]).toEqual(["1_shops", "2_codes"]);
  expect((await db.migrate.latest())[1]).toEqual([]);
  expect(await db.migrate.currentVersion()).toBe("2");
  await db.migrate.down();
  expect(await db.schema.hasColumn("orders", "due")).toBe(true);
  expect((await db.migrate.rollback(undefined, true))[1]).toEqual(["1_shops"]);
  expect(await db.schema.hasTable("orders")).toBe(false);
  await db.migrate.latest();
});

it("reports column information", async () => {
  expect(await db.schema.hasTable("orders")).toBe(true);
  expect(await db.schema.hasColumn("orders", "nosuch")).toBe(false);
  const columns = await db("orders").columnInfo();
  expect(columns).toMatchObject({
    id: { type: "uuid", nullable: false, defaultValue: "gen_random_uuid()", maxLength: null },
    code: { type: "character varying", nullable: true, defaultValue: null, maxLength: 8 },
    weight: { type: "text", nullable: true },
    due_on: { type: "date" },
    notes: { type: "ARRAY" },
  });
});

it("SQ-12 inserts in batches, updates, upserts and reads", async () => {
  const names = Array.from({ length: 30 }, (_, at) => ({
    name: `shop ${at + 1}`,
    town: at % 2 === 0 ? "Bath" : "York",
  }));
  const ids = await db.batchInsert<Shop>("shops", names, 7).returning("id");
  expect(ids.map(({ id }) => id)).toEqual(names.map((_, at) => at + 1));
  const order = {
    shop_id: 1,
    total: "12.34",
    weight: "9007199254740993",
    due_on: new Date(2024, 4, 6),
    gift: true,
    label: Buffer.from([1, 255]),
    lines: JSON.stringify([{ sku: "a", n: 2 }]),
    notes: ["one", "two, three"],
    code: "A1",
  };
  const [kept] = await db("orders").insert(order).returning("*");
  expect(kept).toMatchObject({ ...order, state: "new", lines: [{ sku: "a", n: 2 }] });
  await db("orders").insert([
    { shop_id: 2, total: 5 },
    { shop_id: 2, total: 7.25, state: "paid" },
  ]);

  const merged = await db("shops")
    .insert([
      { name: "shop 1", town: "Hull" },
      { name: "new", town: "Hull" },
    ])
    .onConflict("name")
    .merge({ town: "Hull", updated_at: db.fn.now() })
    .returning(["name", "town"]);
  expect(merged).toEqual([
    { name: "shop 1", town: "Hull" },
    { name: "new", town: "Hull" },
  ]);
  await db("shops").insert({ name: "new" }).onConflict("name").ignore();
  expect(await db("orders").where({ shop_id: 2 }).increment("total", 1)).toBe(2);

  const page = db("shops")
    .whereILike("town", "bath")
    .whereNotIn("id", [3, 5])
    .orderBy("id", "desc");
  expect(await page.clone().limit(2).offset(1).pluck("id")).toEqual([27, 25]);
  expect(await page.clone().clearOrder().count("* as n").first()).toEqual({ n: "12" });
  expect(
    await db("orders")
      .whereJsonSupersetOf("lines", [{ sku: "a" }])
      .pluck("code"),
  ).toEqual(["A1"]);
  expect(await db("orders").whereRaw("? = any(notes)", ["one"]).first("id")).toEqual({
    id: kept.id,
  });
});

it("joins, groups and ranks tables and the graph", async () => {
  const totals = await db("shops as s")
    .leftJoin("orders as o", "o.shop_id", "s.id")
    .select("s.name", db.raw("count(o.id)::int as orders"))
    .sum({ total: "o.total" })
    .groupBy("s.name")
    .havingRaw("count(o.id) > 0")
    .orderBy("s.name");
  expect(totals).toEqual([
    { name: "shop 1", orders: 1, total: "12.34" },
    { name: "shop 2", orders: 2, total: "14.25" },
  ]);
  const ranked = await db
    .with("big", db("orders").where("total", ">", 5))
    .select("shop_id")
    .rank("place", (by) => by.partitionBy("shop_id").orderBy("total", "desc"))
    .from("big")
    .orderBy(["shop_id", "place"]);
  expect(ranked.map(({ place }) => place)).toEqual(["1", "1", "2"]);
  await db("shops").insert({ name: "Ada" });
  const people = db("Person")
    .join("shops", "shops.name", "Person.name")
    .select("Person.name", "born");
  expect(await people).toEqual([{ name: "Ada", born: "1815" }]);
  const union = db("shops").select("name").where("id", 1).unionAll(db("Person").select("name"));
  expect((await union).length).toBe(3);
});

it("SQ-13 SQ-14 rolls back transactions and savepoints", async () => {
  await expect(db("shops").insert({ name: "Ada" })).rejects.toMatchObject({
    code: "23505",
    constraint: "shops_name_unique",
  });
  await expect(db("orders").insert({ shop_id: 0 })).rejects.toMatchObject({
    code: "23503",
    constraint: "orders_shop_id_foreign",
  });
  await expect(db("orders").insert({ shop_id: 1, total: -1 })).rejects.toMatchObject({
    code: "23514",
    constraint: "total_is_positive",
  });
  const lost = db.transaction(async (trx) => {
    await trx("shops").insert({ name: "lost" });
    throw new Error("changed my mind");
  });
  await expect(lost).rejects.toThrow("changed my mind");
  await db.transaction(
    async (trx) => {
      await trx("shops").insert({ name: "outer" });
      const inner = trx.transaction((nested) => nested("shops").insert({ name: "outer" }));
      await expect(inner).rejects.toMatchObject({ code: "23505" });
      await trx.transaction((nested) => nested("shops").insert({ name: "inner" }));
      await trx("shops").where({ name: "outer" }).forUpdate().first();
    },
    { isolationLevel: "repeatable read" },
  );
  const names = db("shops").whereIn("name", ["lost", "outer", "inner"]).orderBy("name");
  expect(await names.pluck("name")).toEqual(["inner", "outer"]);
});

it("SQ-1 alters tables that have rows", async () => {
  await db.schema.alterTable("shops", (table) => {
    table.string("town", 100).notNullable().defaultTo("?").alter({ alterNullable: false });
    table.dropTimestamps();
    table.uuid("token").defaultTo(db.fn.uuid());
  });
  await db.schema.alterTable("shops", (table) => table.setNullable("name"));
  await db.schema.renameTable("shops", "stores");
  await db.schema.alterTable("orders", (table) => {
    table.dropForeign("shop_id");
    table.renameColumn("shop_id", "store_id");
    table.foreign("store_id").references("stores.id").onDelete("SET NULL");
  });
  await db.schema.createView("york", (view) => {
    view.columns(["name"]);
    view.as(db("stores").select("name").where("town", "York"));
  });
  expect(await db("york").count("* as n")).toEqual([{ n: "15" }]);
  expect(await db("stores").countDistinct("token as n").first()).toEqual({ n: "34" });
  await db.schema.dropView("york");
});

it("streams rows, and reads on a follower", async () => {
  const rows = db("stores").select("id").orderBy("id").stream({ highWaterMark: 5 });
  const ids: number[] = [];
  for await (const { id } of rows) ids.push(id);
  expect(ids.length).toBe(34);
  const follower = connect(database.followerUrl);
  await replicated(async () => (await follower("stores").pluck("id")).length === 34);
  if (database.isOurs)
    await expect(follower("stores").del()).rejects.toMatchObject({ code: "25006" });
  await follower.destroy();
  await db("orders").truncate();
  expect(await db("orders")).toEqual([]);
});
