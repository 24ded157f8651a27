// Kysely on a replicated SQLite database. The mode comes from NORNICDB_CLUSTER_MODE.
import * as kysely from "kysely";
import { kyselyDialect, openSqlite } from "nornic-replication/sqlite";

const db = await openSqlite({
  env: process.env,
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
const add = ({ id }, amount) =>
  orm
    .updateTable("accounts")
    .set((eb) => ({ balance: eb("balance", "+", amount) }))
    .where("id", "=", id)
    .compile();

// A batch of compiled queries is one transaction.
await db.batch(
  [add(ada, -30), add(bob, 30)].map(({ sql, parameters }) => ({ sql, params: parameters })),
);
for (const { owner, balance } of await orm.selectFrom("accounts").selectAll().execute())
  console.log(owner, balance);
await db.close();
