// A web application that knows nothing of replication. The file `release` names its defect, and the
// path of a request what it does. It sleeps where a real one would compute.
const { existsSync, readFileSync, writeSync } = require("node:fs");

const print = (line) => writeSync(1, `${line}\n`);
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const release = existsSync("release") ? readFileSync("release", "utf8") : "";
print(`started ${process.pid}`);
if (release === "throws") throw new Error("a bad release");
if (release === "exits") process.exit(0);

if (release === "logging") require("node:fs").appendFile("debug.log", "started\n", () => {});
const db = require("better-sqlite3")(release === "mistyped" ? "App.db" : "app.db");
db.exec("CREATE TABLE IF NOT EXISTS visits (v)");
const insert = db.prepare("INSERT INTO visits VALUES (?)");
let isReady = true;

const ACTIONS = {
  write: () => insert.run("request"),
  hang: (ms) => block(ms || undefined),
  unready: () => (isReady = false),
  load(ms) {
    for (const untilMs = Date.now() + ms; Date.now() < untilMs; block(200)) insert.run("load");
  },
  // The pauses stand for an application that computes, or for a loaded machine.
  reads(ms) {
    for (const untilMs = Date.now() + ms; Date.now() < untilMs; block(200))
      db.prepare("SELECT count(*) FROM visits").get();
  },
  endless: () =>
    db.exec(`INSERT INTO visits WITH RECURSIVE n (i) AS
      (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n WHERE i < 0`),
  transaction: (ms) => db.transaction(() => void (insert.run("open") && block(ms)))(),
  query: (ms) =>
    db
      .function("slow", () => block(ms))
      .prepare("SELECT slow()")
      .get(),
  migrate: (rows) =>
    db.exec(`CREATE TABLE migrated_${rows} AS WITH RECURSIVE n (i) AS
      (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) SELECT max(i) FROM n`),
};

const server = require("node:http").createServer((request, response) => {
  const [, action, amount] = request.url.split("/");
  if (action !== "healthz") ACTIONS[action](Number(amount));
  response.writeHead(isReady ? 200 : 500).end(`${process.pid}`);
});
// After a slow turn of the event loop, this timeout would close connections whose request is waiting.
server.keepAliveTimeout = 0;
if (release === "silent") setInterval(() => {}, 1_000);
else server.listen(process.env.PORT, "127.0.0.1");

process.once("SIGTERM", () =>
  setTimeout(
    () => {
      insert.run("farewell");
      print("drained");
      process.exit(0);
    },
    Number(process.env.DRAIN_MS ?? 0),
  ),
);
