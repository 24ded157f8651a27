// An application with several ORMs on one SQLite file, which serves calls from its parent process.
const FILE = "app.db";
const BUSY_MS = 100;
const insert = (v) => `INSERT INTO t VALUES ('${v}')`;

/** Each returns `transaction(parent, body)` and `run(tx, sql)`. */
const OPEN = {
  async TypeORM() {
    const { DataSource } = require("typeorm");
    const options = { type: "better-sqlite3", database: FILE, timeout: BUSY_MS };
    const source = await new DataSource(options).initialize();
    return {
      transaction: (parent, body) => (parent ?? source).transaction(body),
      run: (tx, sql) => tx.query(sql),
    };
  },
  async Knex() {
    const options = { client: "better-sqlite3", connection: { filename: FILE } };
    const knex = require("knex")({ ...options, useNullAsDefault: true });
    await knex.raw(`PRAGMA busy_timeout = ${BUSY_MS}`);
    return {
      transaction: (parent, body) => (parent ?? knex).transaction(body),
      run: (tx, sql) => tx.raw(sql),
    };
  },
  async Sequelize() {
    const { Sequelize } = require("sequelize");
    const options = { dialect: "sqlite", storage: FILE, logging: false, retry: { max: 1 } };
    const sequelize = new Sequelize(options);
    return {
      transaction: (parent, body) => sequelize.transaction({ transaction: parent }, body),
      run: (transaction, sql) => sequelize.query(sql, { transaction }),
    };
  },
  async "Prisma 7"() {
    const { PrismaBetterSqlite3 } = require("@prisma/adapter-better-sqlite3");
    const { PrismaClient } = require("./generated");
    const prisma = new PrismaClient({
      adapter: new PrismaBetterSqlite3({ url: `file:${FILE}`, timeout: BUSY_MS }),
      transactionOptions: { maxWait: 60_000, timeout: 60_000 },
    });
    return {
      transaction: (parent, body) => (parent ?? prisma).$transaction(body),
      run: (tx, sql) => tx.$queryRawUnsafe(sql),
    };
  },
};

let orm;
let resume;

const CALLS = {
  async open(name) {
    orm = await OPEN[name]();
  },
  read: () => orm.transaction(undefined, (tx) => orm.run(tx, "SELECT * FROM t")),
  /** Writes three rows. A failure of the inner transaction is ignored. */
  write: (name, { pauses, failsIn } = {}) =>
    orm.transaction(undefined, async (tx) => {
      await orm.run(tx, insert(`${name} before`));
      const inner = async (nested) => {
        await orm.run(nested, insert(`${name} inner`));
        if (pauses) await pause();
        await orm.run(nested, failsIn === "inner" ? "INSERT INTO t VALUES (NULL)" : "SELECT 1");
      };
      await orm.transaction(tx, inner).catch(() => {});
      await orm.run(tx, insert(`${name} after`));
      if (failsIn === "outer") await orm.run(tx, "INSERT INTO t VALUES (NULL)");
    }),
  resume: () => resume(),
};

function pause() {
  process.send({ isPaused: true });
  return new Promise((resolve) => {
    resume = resolve;
  });
}

require("better-sqlite3")(FILE).exec("CREATE TABLE IF NOT EXISTS t (v NOT NULL)");
process.on("disconnect", () => process.exit());
process.on("message", async ({ id, method, args }) => {
  try {
    await CALLS[method](...args);
    process.send({ id, outcome: "ok" });
  } catch (error) {
    process.send({ id, outcome: error.message });
  }
});
