import { createRequire } from "node:module";
import knex from "knex";
import { Sequelize } from "sequelize";
import { DataSource } from "typeorm";
import { expect, it } from "vitest";
import { repetition } from "../../support/lane-sampling.ts";
import { driversOnFollower, FILE } from "../../support/sqlite/drivers.ts";

const KnexClient = createRequire(import.meta.url)("knex/lib/dialects/better-sqlite3");
const INCREMENT = "UPDATE t SET n = n + 1";

it(
  "Knex, TypeORM and Sequelize fail no query while the other nodes restart",
  repetition(),
  async () => {
    const { Database, sqlite3, others } = await driversOnFollower("raft");
    class Client extends KnexClient {
      _driver() {
        return Database;
      }
    }
    const builder = knex({
      client: Client,
      connection: { filename: FILE },
      useNullAsDefault: true,
    });
    const typeorm = await new DataSource({
      type: "better-sqlite3",
      database: FILE,
      driver: Database,
    }).initialize();
    const sequelize = new Sequelize({
      dialect: "sqlite",
      storage: FILE,
      dialectModule: sqlite3,
      logging: false,
      retry: { max: 1 },
    });
    await builder.schema.createTable("t", (table) => table.text("n"));
    await builder("t").insert({ n: "0" });
    await builder.schema.alterTable("t", (table) => table.integer("n").alter());

    let isRestarting = true;
    const restart = async () => {
      for (const node of others) {
        await node.call("close");
        await node.kill();
        node.start();
        await node.call("ready");
      }
      isRestarting = false;
    };
    const work = async () => {
      for (let n = 4; isRestarting; n += 4) {
        await builder.transaction((tx) => tx.raw(INCREMENT));
        await typeorm.transaction((tx) => tx.query(INCREMENT));
        await sequelize.transaction((transaction) => sequelize.query(INCREMENT, { transaction }));
        await sequelize.query(INCREMENT);
        expect(await builder("t")).toEqual([{ n }]);
      }
    };
    await Promise.all([restart(), work()]);
    await Promise.all([builder.destroy(), typeorm.destroy(), sequelize.close()]);
  },
);
