import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

const APPLICATION = readFileSync(new URL("./pg-dump/application.sql", import.meta.url), "utf8");

/** Runs one of PostgreSQL's client programs. Any message on its standard error fails the test. */
async function run(program: string, args: readonly string[], input: string | Buffer = "") {
  const env = { ...process.env, PGTZ: "UTC", PGCLIENTENCODING: "UTF8" };
  const running = promisify(execFile)(program, args, { encoding: "buffer", env });
  // A program that stops at an error closes its input; the error is reported below.
  running.child.stdin?.on("error", () => {}).end(input);
  const { stdout, stderr } = await running;
  expect(stderr.toString()).toBe("");
  return stdout;
}

const psql = async (url: string, script: string, ...options: readonly string[]) =>
  String(await run("psql", ["-XqAt", "-v", "ON_ERROR_STOP=1", ...options, "-f", "-", url], script));

/** A plain dump, without its comments and its random `\restrict` key. */
const dump = async (url: string, ...options: readonly string[]) =>
  String(await run("pg_dump", [...options, url])).replace(/^(--|\\(un)?restrict ).*\n/gm, "");

describe("pg_dump", requires("psql", "postgres"), () => {
  let cluster: Database;
  let postgres: PostgresProcess;
  /** A PostgreSQL database that holds the application. */
  let original: string;
  let databases = 0;

  /** Loads a script into a new database of PostgreSQL. @returns its URL */
  async function inPostgres(script: string): Promise<string> {
    const server = `127.0.0.1:${postgres.port}`;
    databases += 1;
    const options = "TEMPLATE template0 ENCODING UTF8";
    await psql(
      `postgresql://postgres@${server}`,
      `CREATE DATABASE d${databases} OWNER me ${options}`,
    );
    const url = `postgresql://me@${server}/d${databases}`;
    await psql(url, script);
    return url;
  }

  /** PostgreSQL's dump of what a script creates, so that formatting does not count. */
  const normalized = async (script: string) => dump(await inPostgres(script));

  beforeAll(async () => {
    [cluster, postgres] = await Promise.all([startDatabase(), PostgresProcess.start()]);
    await psql(`postgresql://postgres@127.0.0.1:${postgres.port}`, "CREATE ROLE me LOGIN");
    original = await inPostgres(APPLICATION);
    await psql(cluster.url, APPLICATION);
  });
  afterAll(() => Promise.all([cluster?.close(), postgres?.stop()]));

  it("dumps what PostgreSQL dumps after the same statements, without the graph", async () => {
    expect(await normalized(await dump(cluster.url))).toBe(await dump(original));
  });

  it("dumps a follower", async () => {
    const expected = await dump(cluster.url);
    await replicated(async () => (await dump(cluster.followerUrl)) === expected);
  });

  it("restores PostgreSQL's dump over existing objects, and returns it unchanged", async () => {
    await psql(cluster.url, await dump(original, "--clean", "--if-exists"));
    expect(await normalized(await dump(cluster.url))).toBe(await normalized(await dump(original)));
  });

  it("restores its own archive in one transaction, and dumps INSERT statements", async () => {
    const before = await dump(cluster.url);
    const archive = await run("pg_dump", ["--format=custom", cluster.url]);
    await run("pg_restore", ["--clean", "--single-transaction", "--dbname", cluster.url], archive);
    expect(await dump(cluster.url)).toBe(before);
    expect(await normalized(await dump(cluster.url, "--column-inserts"))).toBe(
      await normalized(before),
    );
  });

  it("continues each restored sequence, and enforces the restored constraints", async () => {
    const script = `
      INSERT INTO "user" (email) VALUES ('cy@example.org') RETURNING id, role, karma;
      INSERT INTO "user" (email) VALUES ('ADA@example.org') ON CONFLICT DO NOTHING RETURNING email;
      INSERT INTO shop."order" ("user") VALUES (3) RETURNING id, invoice;
      INSERT INTO shop.lines ("order", position, price) VALUES (20, 1, 11) RETURNING id;
      SELECT nextval('shop.countdown') FROM generate_series(1, 4);
      DELETE FROM shop."order" WHERE id = 10;
      SELECT * FROM shop.totals ORDER BY 1;
      SELECT * FROM best;`;
    expect(await psql(cluster.url, script)).toBe(await psql(original, script));
  });

  it("dumps a view with the columns that it was created with", async () => {
    await psql(
      cluster.url,
      `CREATE TABLE notes (id int, body text);
       CREATE VIEW notes_renamed (key) AS SELECT * FROM notes;
       CREATE VIEW notes_all AS SELECT * FROM notes;
       ALTER TABLE notes ADD secret text DEFAULT uuid_generate_v4();
       INSERT INTO notes VALUES (1, 'a');`,
    );
    const copy = await inPostgres(await dump(cluster.url, "--table=notes*"));
    const queries = "SELECT key, body FROM notes_renamed; SELECT * FROM notes_all;";
    expect(await psql(copy, queries)).toBe("1|a\n1|a\n");
  });
});
