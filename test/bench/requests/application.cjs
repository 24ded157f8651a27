// An HTTP application on SQLite or PostgreSQL. It sends statements in autocommit, as an ORM does.
const { randomUUID } = require("node:crypto");

const { BENCH_JOURNAL, BENCH_POSTGRES, PORT } = process.env;
const ROWS = Number(process.env.BENCH_ROWS);
const SCHEMA = [
  "DROP TABLE IF EXISTS accounts",
  "DROP TABLE IF EXISTS events",
  "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER, note TEXT)",
  "CREATE TABLE events (id TEXT PRIMARY KEY, account INTEGER, note TEXT)",
  `WITH RECURSIVE ids(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < ${ROWS})
    INSERT INTO accounts SELECT id, 0, '${"x".repeat(80)}' FROM ids`,
];

/** @returns a function that prepares a statement, which then takes its values */
function openPostgres() {
  const address = { host: "127.0.0.1", port: Number(BENCH_POSTGRES), user: "postgres" };
  const pool = new (require("pg").Pool)({ ...address, max: 16, idleTimeoutMillis: 0 });
  return (sql) => {
    let count = 0;
    const text = sql.replace(/\?/g, () => `$${++count}`);
    const name = count > 0 ? sql.slice(0, 20) : undefined;
    return (...values) => pool.query({ name, text, values });
  };
}

function openSqlite() {
  const db = new (require("better-sqlite3"))("data/app.db", { timeout: 60_000 });
  db.pragma(`journal_mode = ${BENCH_JOURNAL}`);
  return (sql) => {
    const statement = db.prepare(sql);
    return (...values) => (statement.reader ? statement.all(values) : statement.run(values));
  };
}

async function main() {
  const prepare = BENCH_POSTGRES ? openPostgres() : openSqlite();
  for (const sql of SCHEMA) await prepare(sql)();
  const select = prepare("SELECT * FROM accounts WHERE id = ?");
  const update = prepare("UPDATE accounts SET balance = balance + 1 WHERE id = ?");
  const append = prepare("INSERT INTO events VALUES (?, ?, ?)");
  let calls = 0;
  let served = 0;
  const id = () => 1 + ((++calls * 7919) % ROWS);
  const read = () => select(id());
  const insert = () => append(randomUUID(), id(), "y".repeat(80));
  const form = async () => {
    for (let reads = 0; reads < 3; reads += 1) await read();
    await update(id());
    await insert();
  };
  const routes = { read, insert, form, mixed: () => (++served % 10 ? read() : form()) };
  const server = require("node:http").createServer(
    { keepAliveTimeout: 0 },
    async (request, response) => {
      await routes[request.url.slice(1)]();
      response.end("ok");
    },
  );
  server.listen(PORT, "127.0.0.1");
}

void main();
