// An application of better-sqlite3 that runs each line of its input as a statement, and responds
// with a line. Its first calls make it a long-running one, which uses its pipes if it can.

const { createInterface } = require("node:readline");
const Database = require("better-sqlite3");
const { countPipes } = require("./driver-pipes.cjs");

const db = new Database(process.env.NORNICDB_SQLITE_FILE, { timeout: 60_000 });
for (let call = 0; call < 25; call += 1) db.pragma("busy_timeout");

function run(sql, values) {
  try {
    const statement = db.prepare(sql);
    return { rows: statement.reader ? statement.all(values) : [statement.run(values)] };
  } catch (error) {
    const { code, message, outcome = "not_applied" } = error.cause ?? error;
    return { error: { code, message, outcome } };
  }
}

createInterface({ input: process.stdin }).on("line", (line) => {
  const { sql, values } = JSON.parse(line);
  console.log(JSON.stringify({ ...run(sql, values), pipes: countPipes() }));
});
