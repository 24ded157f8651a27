import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import postgres from "postgres";
import { expect, it, onTestFinished } from "vitest";
import { until } from "../../harness/until.ts";
import { sqlClient } from "../../harness/users.ts";
import { type CurrentRoute, clientsOf, ROOT_USER, unique } from "./route.ts";

export async function connect(node: { readonly url: string }) {
  const { client, error } = await sqlClient(node, ...ROOT_USER);
  await client.query("SET default_transaction_read_only = off");
  const rows = async (statement: string, values: unknown[] = []) =>
    (await client.query({ text: statement, values, rowMode: "array" })).rows;
  const pid = (await rows("SELECT pg_backend_pid()"))[0]?.[0];
  return { client, error, rows, pid };
}

export function sqlFeatures(route: CurrentRoute): void {
  it("SQL: definitions, sequences, constraints, savepoints, cursors and notifications", async () => {
    const { client, rows } = await connect(route());
    const table = unique("t");
    const create = rows(`CREATE TABLE ${table} (id serial PRIMARY KEY, v text UNIQUE)`);
    if (!route().hasTables) return expect(create).rejects.toMatchObject({ code: "0A000" });
    await create;
    const insert = (value: string) => rows(`INSERT INTO ${table} (v) VALUES ($1)`, [value]);
    await insert("a");
    await expect(insert("a")).rejects.toMatchObject({ code: "23505" });
    await client.query(`BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE ${table} SET v = 'b';
      SAVEPOINT s; DELETE FROM ${table}; ROLLBACK TO s; COMMIT`);
    await client.query(`ALTER TABLE ${table} ADD n int DEFAULT 7; CREATE INDEX ON ${table} (n);
      CREATE VIEW ${table}_view AS SELECT v, n FROM ${table}`);
    expect(await rows(`SELECT * FROM ${table}_view`)).toEqual([["b", 7]]);
    await client.query(`BEGIN; DECLARE c CURSOR FOR SELECT v FROM ${table}`);
    expect(await rows("FETCH 1 FROM c")).toEqual([["b"]]);
    await client.query("COMMIT");
    const notified = new Promise((resolve) => client.once("notification", resolve));
    await rows(`LISTEN ${table}`);
    await (await connect(route().other)).rows(`NOTIFY ${table}, 'hello'`);
    expect(await notified).toMatchObject({ payload: "hello" });
  });

  it("SQL: COPY in both directions", async () => {
    const { host, port } = (await connect(route())).client;
    const [user, password] = ROOT_USER;
    const sql = postgres({ host, port, user, password, max: 1 });
    onTestFinished(() => sql.end());
    await sql`SET default_transaction_read_only = off`;
    const table = sql(unique("t"));
    const create = sql`CREATE TABLE ${table} (id int PRIMARY KEY, v text)`;
    if (!route().hasTables) return expect(create).rejects.toMatchObject({ code: "0A000" });
    await create;
    const lines = "1\ta\n2\t\\N\n";
    await pipeline(Readable.from([lines]), await sql`COPY ${table} FROM STDIN`.writable());
    expect(await text(await sql`COPY ${table} TO STDOUT`.readable())).toBe(lines);
  });

  it("SQL: privilege functions answer for the user", async () => {
    const { rows } = await connect(route());
    expect(await rows("SELECT has_table_privilege('nodes', 'SELECT')")).toEqual([[true]]);
    const missing = rows("SELECT has_table_privilege('missing', 'SELECT')");
    await expect(missing).rejects.toMatchObject({ code: "42P01" });
  });

  it("SQL: a view of the graph shows a write of the same node", async () => {
    const label = unique("Person");
    await clientsOf(route()).rows(`CREATE (:${label} {name: 'Ann'})`);
    const { rows } = await connect(route());
    expect(await rows(`SELECT name FROM "${label}"`)).toEqual([["Ann"]]);
  });

  it("TX-9 SQL: finds, cancels and terminates the sessions of another node", async () => {
    const own = await connect(route());
    const [holder, waiter] = [await connect(route().other), await connect(route().other)];
    const lock = `SELECT pg_advisory_lock(${holder.pid})`;
    await holder.rows(lock);
    const canceled = waiter.rows(lock).catch((error: unknown) => error);
    const blockers = await until("the waiter is listed", async () => {
      const waiting = "SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity WHERE pid = $1";
      return (await own.rows(waiting, [waiter.pid]))[0];
    });
    expect(blockers).toEqual([holder.pid]);
    expect(await own.rows("SELECT pg_cancel_backend($1)", [waiter.pid])).toEqual([[true]]);
    expect(await canceled).toMatchObject({ code: "57014" });
    expect(await own.rows("SELECT pg_terminate_backend($1)", [holder.pid])).toEqual([[true]]);
    expect(await holder.error).toMatchObject({ code: "57P01" });
    expect(await own.rows("SELECT pg_terminate_backend(0)")).toEqual([[false]]);
  });
}
