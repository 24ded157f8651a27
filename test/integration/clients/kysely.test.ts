import { type Generated, Kysely, PostgresDialect, sql } from "kysely";
import { type Migration, Migrator, NO_MIGRATIONS } from "kysely/migration";
import pg from "pg";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

interface Schema {
  members: {
    id: Generated<number>;
    email: string;
    visits: Generated<number>;
    left_on: string | null;
  };
  pets: { id: Generated<number>; owner: number; name: string };
}

const MIGRATIONS: Record<string, Migration> = {
  "1_members": {
    up: async ({ schema }) => {
      await schema
        .createTable("people")
        .addColumn("id", "serial", (column) => column.primaryKey())
        .addColumn("email", "varchar(80)", (column) => column.notNull())
        .execute();
      await schema
        .createTable("pets")
        .addColumn("id", "integer", (column) => column.generatedAlwaysAsIdentity().primaryKey())
        .addColumn("owner", "integer", (column) =>
          column.references("people.id").onDelete("restrict"),
        )
        .addColumn("name", "text", (column) => column.notNull().check(sql`name <> ''`))
        .execute();
    },
    down: async ({ schema }) => {
      for (const table of ["pets", "people"]) await schema.dropTable(table).execute();
    },
  },
  "2_leaving": {
    up: async ({ schema }) => {
      await schema.alterTable("people").renameTo("members").execute();
      await schema
        .alterTable("members")
        .addColumn("left_on", "date")
        .addColumn("visits", "integer", (column) => column.notNull().defaultTo(1))
        .execute();
      await schema
        .createIndex("one_member")
        .unique()
        .on("members")
        .column("email")
        .where(sql.ref("left_on"), "is", null)
        .execute();
    },
    down: async ({ schema }) => {
      await schema.alterTable("members").dropColumn("left_on").dropColumn("visits").execute();
      await schema.alterTable("members").renameTo("people").execute();
    },
  },
};

const connect = (connectionString: string) =>
  new Kysely<Schema>({ dialect: new PostgresDialect({ pool: new pg.Pool({ connectionString }) }) });

const migrator = (migrations = MIGRATIONS) =>
  new Migrator({ db, provider: { getMigrations: async () => migrations } });

const tableNames = async () =>
  (await db.introspection.getTables())
    .filter(({ isView, name }) => !isView && name !== "Person")
    .map(({ name }) => name);

let database: Database;
let db: Kysely<Schema>;
let follower: Kysely<Schema>;

beforeAll(async () => {
  database = await startDatabase();
  [db, follower] = [connect(database.url), connect(database.followerUrl)];
});
afterAll(async () => {
  await Promise.all([db.destroy(), follower.destroy()]);
  await database.close();
});

it("runs each migration once, although two migrators start together", async () => {
  const runs = await Promise.all([migrator().migrateToLatest(), migrator().migrateToLatest()]);
  expect(runs.map(({ error }) => error)).toEqual([undefined, undefined]);
  const applied = runs.flatMap(({ results = [] }) =>
    results.map(({ migrationName }) => migrationName),
  );
  expect(applied).toEqual(Object.keys(MIGRATIONS));
});

it("introspects the tables", async () => {
  const members = (await db.introspection.getTables()).find(({ name }) => name === "members");
  expect(members?.columns).toMatchObject([
    { name: "id", dataType: "int4", isAutoIncrementing: true, hasDefaultValue: true },
    { name: "email", dataType: "varchar", isNullable: false, isAutoIncrementing: false },
    { name: "left_on", dataType: "date", isNullable: true },
    { name: "visits", hasDefaultValue: true },
  ]);
});

it("upserts on a partial unique index, and reads the result from a follower", async () => {
  const visit = () =>
    db
      .insertInto("members")
      .values({ email: "ada@example.org" })
      .onConflict((conflict) =>
        conflict
          .column("email")
          .where("left_on", "is", null)
          .doUpdateSet({ visits: sql`members.visits + 1` }),
      )
      .returning(["id", "visits"])
      .executeTakeFirstOrThrow();
  await visit();
  expect(await visit()).toEqual({ id: 1, visits: 2 });
  await db.updateTable("members").set({ left_on: "2024-01-01" }).execute();
  expect((await visit()).visits).toBe(1);
  await db.insertInto("pets").values({ owner: 1, name: "Rex" }).execute();
  await expect(db.deleteFrom("members").execute()).rejects.toMatchObject({ code: "23503" });
  const owners = follower
    .selectFrom("pets")
    .innerJoin("members", "members.id", "owner")
    .select(["name", "visits"]);
  expect(await replicated(() => owners.executeTakeFirst().catch(() => undefined))).toEqual({
    name: "Rex",
    visits: 2,
  });
});

it("rolls back a failed migration, and migrates down", async () => {
  const up: Migration["up"] = async ({ schema }) => {
    await schema.createTable("half").addColumn("id", "serial").execute();
    await schema.dropTable("missing").execute();
  };
  const { error } = await migrator({ ...MIGRATIONS, "3_broken": { up } }).migrateToLatest();
  expect(error).toMatchObject({ code: "42P01" });
  expect(await tableNames()).toEqual(["members", "pets"]);
  expect((await migrator().migrateTo(NO_MIGRATIONS)).error).toBeUndefined();
  expect(await tableNames()).toEqual([]);
});
