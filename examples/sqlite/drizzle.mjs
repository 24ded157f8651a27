// Drizzle on a replicated SQLite database. The mode comes from NORNICDB_CLUSTER_MODE.
import { eq, sql } from "drizzle-orm";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { drizzleDatabase, openSqlite } from "nornic-replication/sqlite";

const accounts = sqliteTable("accounts", {
  id: integer().primaryKey(),
  owner: text().notNull(),
  balance: integer().notNull(),
});

const db = await openSqlite({
  env: { NORNICDB_DATA_DIR: "./data/drizzle", ...process.env },
  migrations: [
    "CREATE TABLE accounts (id INTEGER PRIMARY KEY, owner TEXT, balance INTEGER CHECK (balance >= 0))",
  ],
});
await db.ready();
const orm = drizzleDatabase(db, (...callbacks) => drizzle(...callbacks, { schema: { accounts } }));

const ada = await orm.insert(accounts).values({ owner: "Ada", balance: 100 }).returning().get();
const bob = await orm.insert(accounts).values({ owner: "Bob", balance: 0 }).returning().get();
const add = (tx, { id }, amount) =>
  tx
    .update(accounts)
    .set({ balance: sql`balance + ${amount}` })
    .where(eq(accounts.id, id));

await orm.transaction(async (tx) => {
  await add(tx, ada, -30);
  await add(tx, bob, 30);
});
for (const { owner, balance } of await orm.query.accounts.findMany()) console.log(owner, balance);
await db.close();
