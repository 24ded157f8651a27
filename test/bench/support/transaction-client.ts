/**
 * An application of the `transactions` benchmark. It uses better-sqlite3, or PostgreSQL if its argument
 * is a port, and repeats the work that a request to `BENCH_PORT` names.
 */

import { createServer } from "node:http";
import { createRequire } from "node:module";
import { setImmediate as nextTurn } from "node:timers/promises";
import type Database from "better-sqlite3";
import type pg from "pg";
import { ROWS, type Step, WORK } from "./transaction-work.ts";

const require = createRequire(import.meta.url);
const target = process.argv[2] as string;
const SCHEMA: readonly Step[] = [
  ["CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER, note TEXT)", []],
  ["CREATE TABLE history (account INTEGER, amount INTEGER, note TEXT)", []],
  ["CREATE TABLE blobs (value BYTEA)", []],
  [
    `WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${ROWS})
     INSERT INTO accounts SELECT id, 0, '${"x".repeat(80)}' FROM n`,
    [],
  ],
];

/** One statement runs in autocommit, and several in a transaction. */
type Run = (steps: readonly Step[]) => unknown;

async function connectToPostgres(): Promise<Run> {
  const { Client }: typeof pg = require("pg");
  const client = new Client({ host: "127.0.0.1", port: Number(target), user: "postgres" });
  await client.connect();
  const prepared = new Map<string, { name: string; text: string }>();
  const run = ([sql, values]: Step): Promise<unknown> => {
    let at = 0;
    const query = prepared.get(sql) ?? {
      name: `s${prepared.size}`,
      text: sql.replaceAll("?", () => `$${++at}`),
    };
    prepared.set(sql, query);
    return client.query({ ...query, values });
  };
  return async (steps) => {
    if (steps.length > 1) await client.query("BEGIN");
    for (const step of steps) await run(step);
    if (steps.length > 1) await client.query("COMMIT");
  };
}

function openFile(): Run {
  const db: Database.Database = new (require("better-sqlite3"))(target, { timeout: 60_000 });
  db.pragma("journal_mode = WAL");
  db.pragma("synchronous = FULL");
  const prepared = new Map<string, Database.Statement>();
  const run = ([sql, values]: Step): unknown => {
    if (!prepared.has(sql)) prepared.set(sql, db.prepare(sql));
    const statement = prepared.get(sql) as Database.Statement;
    return statement.reader ? statement.all(values) : statement.run(values);
  };
  const all = db.transaction((steps: readonly Step[]) => steps.forEach(run));
  return (steps) => {
    if (steps.length === 1) return run(steps[0] as Step);
    return steps.every(([sql]) => sql.startsWith("SELECT")) ? all(steps) : all.immediate(steps);
  };
}

const run = /^\d+$/.test(target) ? await connectToPostgres() : openFile();

/** Each unit of work has its own turn of the event loop, as a request has. @returns its mean time */
async function repeat(work: () => Step[], seconds: number, countMin: number): Promise<number> {
  const startMs = performance.now();
  let count = 0;
  do {
    await run(work());
    await nextTurn();
    count += 1;
  } while (count < countMin || performance.now() - startMs < seconds * 1_000);
  return (performance.now() - startMs) / count;
}

createServer(async (request, response) => {
  const query = new URL(request.url ?? "", "http://localhost").searchParams;
  if (query.has("setup")) for (const step of SCHEMA) await run([step]);
  const work = WORK[query.get("work") ?? ""];
  const [seconds, count] = [Number(query.get("seconds")), Number(query.get("count"))];
  response.end(JSON.stringify(work ? await repeat(work, seconds, count) : 0));
}).listen(Number(process.env.BENCH_PORT), "127.0.0.1", () => process.stdout.write("started\n"));
