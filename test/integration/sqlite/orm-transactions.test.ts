import Database from "better-sqlite3";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import * as kysely from "kysely";
import { Migrator } from "kysely/migration";
import { expect, it } from "vitest";
import { systemRandom } from "../../../pkg/runtime/node/random.ts";
import { systemTimers } from "../../../pkg/runtime/node/time.ts";
import { lockMigrations } from "../../../pkg/sqlite/orm/migration-lock.ts";
import { open, scratchDirectory, sqlite } from "../../support/sqlite/cluster.ts";

const SCHEMA = `CREATE TABLE p (id INTEGER PRIMARY KEY, v INTEGER); INSERT INTO p VALUES (1, 0);
  CREATE TABLE c (p REFERENCES p ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED);
  INSERT INTO c VALUES (1)`;
const REBUILD = [
  "CREATE TABLE n (id INTEGER PRIMARY KEY, v INTEGER NOT NULL)",
  "INSERT INTO n SELECT id, v + 100 FROM p",
  "DROP TABLE p",
  "ALTER TABLE n RENAME TO p",
];

const openDatabase = () => open({ dataDir: scratchDirectory(), migrations: [SCHEMA] });

it("isolates Drizzle's transactions from each other and from other statements", async () => {
  const db = await openDatabase();
  const p = sqliteTable("p", { id: integer().primaryKey(), v: integer().notNull() });
  const orm = sqlite.drizzleDatabase(db, (...callbacks) =>
    drizzle(...callbacks, { schema: { p } }),
  );
  const increment = (isKept: boolean) =>
    orm.transaction(async (tx) => {
      const row = await tx.query.p.findFirst();
      await tx.update(p).set({ v: Number(row?.v) + 1 });
      const nested = tx.transaction((inner) => inner.delete(p).then(() => inner.rollback()));
      await expect(nested).rejects.toThrow("Rollback");
      if (!isKept) tx.rollback();
    });
  await Promise.allSettled([
    increment(false),
    orm.run("INSERT INTO c VALUES (1)"),
    increment(true),
    increment(true),
  ]);
  await orm.run("PRAGMA foreign_keys = OFF");
  await orm.transaction(async (tx) => {
    for (const sql of REBUILD) await tx.run(sql);
  });
  await orm.run("PRAGMA foreign_keys = ON");
  const orphan = orm.transaction(async (tx) => tx.run("INSERT INTO c VALUES (9)"));
  await expect(orphan).rejects.toMatchObject({ cause: { code: "SQLITE_CONSTRAINT_FOREIGNKEY" } });
  expect(await db.query("SELECT v FROM p, c")).toEqual([{ v: 102 }, { v: 102 }]);
});

async function useKysely(dialect: kysely.Dialect, migrators: number): Promise<unknown[]> {
  const orm = new kysely.Kysely<{ p: { id: number; v: number }; c: { p: number } }>({ dialect });
  const increment = () =>
    orm.transaction().execute(async (tx) => {
      const { v } = await tx.selectFrom("p").select("v").executeTakeFirstOrThrow();
      return tx
        .updateTable("p")
        .set({ v: v + 1 })
        .execute();
    });
  const updates = await Promise.all([increment(), increment(), increment()]);
  const tx = await (await orm.startTransaction().execute()).savepoint("a b").execute();
  await tx.deleteFrom("p").execute();
  await tx.rollbackToSavepoint("a b").execute();
  await tx.commit().execute();
  const up = async (db: kysely.Kysely<unknown>) => {
    for (const sql of ["PRAGMA foreign_keys = OFF", ...REBUILD, "PRAGMA foreign_keys = ON"])
      await kysely.sql.raw(sql).execute(db);
  };
  const provider = { getMigrations: async () => ({ rebuild: { up } }) };
  const migrate = () => new Migrator({ db: orm, provider }).migrateToLatest();
  const migrated = await Promise.all(Array.from({ length: migrators }, migrate));
  const orphan = orm.transaction().execute((one) => one.insertInto("c").values({ p: 9 }).execute());
  return [
    updates,
    migrated.flatMap(({ error, results }) => error ?? results),
    await orphan.catch(({ code }) => code),
    await orm.selectFrom(["p", "c"]).selectAll().execute(),
  ];
}

it("runs Kysely's transactions as better-sqlite3 does, and concurrent Migrators once", async () => {
  const db = await openDatabase();
  const plain = new kysely.SqliteDialect({ database: new Database(":memory:").exec(SCHEMA) });
  expect(await useKysely(sqlite.kyselyDialect(db, kysely), 3)).toEqual(await useKysely(plain, 1));

  // The lock of a Migrator that was killed.
  await db.execute("UPDATE kysely_migration_lock SET is_locked = 1 << 30");
  const timers = {
    ...systemTimers,
    after: (ms: number, run: () => void) => systemTimers.after(ms / 500, run),
  };
  const row = { lockTable: "kysely_migration_lock", lockRowId: "migration_lock" };
  await (await lockMigrations(db, row, { timers, random: systemRandom }))();
  expect(await db.query("SELECT is_locked FROM kysely_migration_lock")).toEqual([{ is_locked: 0 }]);
});
