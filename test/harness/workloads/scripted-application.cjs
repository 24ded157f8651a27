// An application that evaluates each line of its standard input, and prints the outcome.
const { execFileSync } = require("node:child_process");
const fs = require("node:fs");

const print = (line) => fs.writeSync(1, `${line}\n`);
const db = require("better-sqlite3")("app.db");
db.exec("CREATE TABLE IF NOT EXISTS t (v)");

Object.assign(globalThis, {
  fs,
  require,
  commit: (value = "") => void db.prepare("INSERT INTO t VALUES (?)").run(value),
  rows: () => db.prepare("SELECT v FROM t WHERE v <> ''").pluck().all(),
  // Its writes are those of a program without the preload.
  sh: (command) => execFileSync("sh", ["-c", command], { encoding: "utf8" }),
});

require("node:readline")
  .createInterface({ input: process.stdin })
  .on("line", (line) => {
    try {
      const value = require("node:vm").runInThisContext(`{ ${JSON.parse(line)} }`);
      print(`outcome ${JSON.stringify({ value })}`);
    } catch (error) {
      print(`outcome ${JSON.stringify({ error: error.message })}`);
    }
  });
print(`started ${process.pid}`);
