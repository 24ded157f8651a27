import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import knex from "knex";
import { QueryTypes, Sequelize, Transaction } from "sequelize";
import { DataSource } from "typeorm";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { WireClient } from "../../harness/wire-client.ts";

/**
 * Scenarios of two sessions, with the responses of PostgreSQL 15. `a>` and `b>` send simple queries; the other commands
 * apply to session `a`. `<<<` precedes a parameter or a CopyData message, and `<FC>` is a byte. With
 * `UPDATE_FROM=postgresql://user@host:port/database` the responses are recorded from that server, whose schemas are dropped.
 */
const FILE = new URL("./sessions-15.txt", import.meta.url);
const COMMAND = /^(a|b|quiet|outcome|connect|extended|binary|prepare|execute)> ?(.*)$/;
const RESET = `drop schema if exists ta cascade; drop schema if exists "Tb" cascade; drop table if exists t, s cascade;
  create table t (id serial primary key, n int); insert into t (n) values (100)`;

const scenarios = readFileSync(FILE, "utf8").trimEnd().split("\n\n");
const folder = mkdtempSync(path.join(tmpdir(), "sessions-"));
let server: Nornicd;
let url = "";

beforeAll(async () => {
  const environment = { NORNICDB_SQL_ENABLED: "true", NORNICDB_SQL_ADDR: "127.0.0.1:0" };
  server = await startNornicd({ dataDir: folder, environment });
  url = `postgresql://me@${/postgresql:\/\/(127\.0\.0\.1:\d+)/.exec(server.log())?.[1]}/graph`;
});
afterAll(async () => {
  await server.kill("SIGTERM");
  rmSync(folder, { recursive: true });
});

async function query(address: string, text: string): Promise<string> {
  const client = await WireClient.connect(address);
  try {
    return await client.query(text);
  } finally {
    client.close();
  }
}

async function play(scenario: string, address: string): Promise<string> {
  expect(await query(address, RESET)).not.toContain("ERROR");
  let a = await WireClient.connect(address);
  const b = await WireClient.connect(address);
  const run = async (command: string, text: string, values: readonly string[]): Promise<string> => {
    switch (command) {
      case "connect":
        a.close();
        a = await WireClient.connect(address, text.split(/=(.*)/, 2));
        return a.greeting;
      case "extended":
      case "binary":
        return a.extended(text, values, command === "binary");
      case "prepare":
        return a.prepare(text);
      case "execute":
        return a.execute();
      case "outcome": {
        // PostgreSQL detects a write conflict at the UPDATE, this server at COMMIT.
        const response = await a.query(text);
        await a.query("rollback");
        return /ERROR \w+/.exec(response)?.[0] ?? "committed";
      }
      case "quiet":
        return (await a.query(text)).replace(/ \d+;/, ";");
      default:
        return (command === "a" ? a : b).query(text, values);
    }
  };
  const [title = "", ...lines] = scenario.split("\n");
  const transcript = [title];
  for (const line of lines) {
    const [, command, rest = ""] = COMMAND.exec(line) ?? [];
    if (command === undefined) continue;
    const [text = "", ...values] = rest.split(" <<< ");
    transcript.push(line, `  ${await run(command, text, values)}`);
  }
  a.close();
  b.close();
  return transcript.join("\n");
}

const { UPDATE_FROM: oracle } = process.env;
if (oracle !== undefined) {
  for (const [at, scenario] of scenarios.entries()) scenarios[at] = await play(scenario, oracle);
  writeFileSync(FILE, `${scenarios.join("\n\n")}\n`);
}

describe("as in PostgreSQL", () => {
  for (const scenario of scenarios)
    it(scenario.slice(2, scenario.indexOf("\n")), async () => {
      expect(await play(scenario, url)).toBe(scenario);
    });
});

describe("with one row in a table", () => {
  beforeEach(() => query(url, `${RESET}; update t set n = 0`));

  it("SERIALIZABLE runs without a warning", async () => {
    const client = await WireClient.connect(url, ["default_transaction_isolation", "serializable"]);
    const response = await client.query("select n from t");
    client.close();
    expect([client.greeting, response]).toEqual(["idle", "(n); 0; SELECT 1; idle"]);
  });

  /** Four clients increment a counter ten times each, by reading it and writing it back. */
  async function expectNoLostUpdate(increment: () => Promise<unknown>): Promise<void> {
    let commits = 0;
    const client = async () => {
      for (let round = 0; round < 10; round += 1)
        try {
          await increment();
          commits += 1;
        } catch (error) {
          expect(String(error)).toContain("could not serialize access");
        }
    };
    await Promise.all([client(), client(), client(), client()]);
    expect(commits).toBeGreaterThan(0);
    expect(await query(url, "select n from t")).toBe(`(n); ${commits}; SELECT 1; idle`);
  }

  it("sequelize loses no update at SERIALIZABLE", async () => {
    // Sequelize logs each COMMIT that fails.
    const warn = vi.spyOn(console, "warn").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const db = new Sequelize(url, { logging: false });
    const isolationLevel = Transaction.ISOLATION_LEVELS.SERIALIZABLE;
    await expectNoLostUpdate(() =>
      db.transaction({ isolationLevel }, async (transaction) => {
        const [row] = await db.query<{ n: number }>("select n from t", {
          transaction,
          type: QueryTypes.SELECT,
        });
        await db.query(`update t set n = ${Number(row?.n) + 1}`, { transaction });
      }),
    ).finally(() => db.close());
  });

  it("typeorm loses no update at SERIALIZABLE", async () => {
    const db = await new DataSource({ type: "postgres", url }).initialize();
    await expectNoLostUpdate(() =>
      db.transaction("SERIALIZABLE", async (manager) => {
        const [{ n }] = await manager.query("select n from t");
        await manager.query("update t set n = $1", [n + 1]);
      }),
    ).finally(() => db.destroy());
  });

  it("knex keeps tenants apart by searchPath", async () => {
    await query(url, 'create schema ta; create schema "Tb"');
    for (const [n, schema] of ["ta", "Tb"].entries()) {
      const db = knex({ client: "pg", connection: url, searchPath: [schema, "public"] });
      try {
        expect(await db.schema.hasTable("t")).toBe(false);
        await db.schema.createTable("t", (table) => {
          table.increments("id");
          table.integer("n").index();
        });
        await db("t").insert({ n });
        expect(await db("t").select()).toEqual([{ id: 1, n }]);
      } finally {
        await db.destroy();
      }
    }
  });
});
