// Kysely on a replicated SQLite database. The mode comes from NORNICDB_CLUSTER_MODE.
import * as kysely from "kysely";
import { kyselyDialect, openSqlite } from "nornic-replication/sqlite";

const db = await openSqlite({
  env: { NORNICDB_DATA_DIR: "./data/kysely", ...process.env },
  migrations: [
    "CREATE TABLE accounts (id INTEGER PRIMARY KEY, owner TEXT, balance INTEGER CHECK (balance >= 0))",
  ],
});
await db.ready();
const orm = new kysely.Kysely({ dialect: kyselyDialect(db, kysely) });

const open = (owner, balance) =>
  orm.insertInto("accounts").values({ owner, balance }).returningAll().executeTakeFirst();
const ada = await open("Ada", 100);
const bob = await open("Bob", 0);
const add = (tx, { id }, amount) =>
  tx
    .updateTable("accounts")
    .set((eb) => ({ balance: eb("balance", "+", amount) }))
    .where("id", "=", id)
    .execute();

await orm.transaction().execute(async (tx) => {
  await add(tx, ada, -30);
  await add(tx, bob, 30);
});
for (const { owner, balance } of await orm.selectFrom("accounts").selectAll().execute())
  console.log(owner, balance);
await db.close();
