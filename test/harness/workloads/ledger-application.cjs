// An application that knows nothing of replication. It numbers its starts, writes without pause or
// every PAUSE_MS, and prints each acknowledged write. SIGUSR2 crashes it.
const { existsSync, writeSync } = require("node:fs");

const print = (line) => writeSync(1, `${line}\n`);
if (existsSync("broken")) process.exit(3);
const db = require("better-sqlite3")("app.db");
db.exec(`CREATE TABLE IF NOT EXISTS starts (n INTEGER PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS writes (n INTEGER PRIMARY KEY, instance INTEGER, id, filler)`);
const instance = db.prepare("INSERT INTO starts DEFAULT VALUES").run().lastInsertRowid;
const insert = db.prepare("INSERT INTO writes (instance, id, filler) VALUES (?, ?, zeroblob(?))");
const count = db.prepare(
  "SELECT count(*) FROM writes WHERE n > (SELECT max(n) FROM writes) - 2000",
);
const pauseMs = Number(process.env.PAUSE_MS ?? 20);
const inTransaction = db.transaction((...values) => insert.run(...values));
let writes = 0;

function write(id) {
  try {
    if (writes++ % 2 === 0) insert.run(instance, id, 100);
    else inTransaction(instance, id, 100);
    print(`acknowledged ${instance}/${id}`);
    if (pauseMs === 0) count.get();
  } catch (error) {
    print(`failed ${instance}/${id} ${error.code}`);
  }
}

function keepWriting() {
  write(`${process.pid}-${writes}`);
  if (pauseMs === 0) setImmediate(keepWriting);
  else setTimeout(keepWriting, pauseMs);
}

process.on("SIGUSR2", () => process.exit(1));
process.on("SIGTERM", () =>
  setTimeout(() => {
    write(`${process.pid}-farewell`);
    process.exit(0);
  }, 100),
);
print(`started ${process.pid} ${Math.round(process.uptime() * 1000)}`);
keepWriting();
