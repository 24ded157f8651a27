// Terminates scripts at varying points of the driver's calls, and checks that the handles stay right.
const assert = require("node:assert");
const vm = require("node:vm");
const Database = require("better-sqlite3");

const db = new Database("app.db");
const other = new Database("app.db", { timeout: 0 });
db.exec("CREATE TABLE t (v); INSERT INTO t VALUES (0), (0)");
db.function("spin", () => {
  for (;;);
});
const echo = db.prepare("SELECT ?").pluck();
const values = db.prepare("SELECT v FROM t").pluck();
const increment = db.prepare("UPDATE t SET v = v + 1 WHERE rowid = ?");
const both = () => [increment.run(1), increment.run(2)];

const LOOPS = [
  ["", () => echo.get(0)],
  ["", () => db.exec("SELECT spin()")],
  ["", db.transaction(both)],
  ["", db.transaction(() => values.all())],
  ["BEGIN", () => values.all()],
  ["BEGIN", () => db.exec("SELECT spin()")],
  ["BEGIN", both],
  ["BEGIN IMMEDIATE", () => echo.get(0)],
  ["BEGIN IMMEDIATE; DELETE FROM t WHERE 0", both],
  ["SAVEPOINT s", () => echo.get(0)],
];

for (let round = 0; round < Number(process.argv[2]); round += 1) {
  const [begin, body] = LOOPS[round % LOOPS.length];
  globalThis.body = body;
  db.exec(begin);
  assert.throws(() => vm.runInThisContext("for (;;) body()", { timeout: 3 + (round % 7) }), {
    code: "ERR_SCRIPT_EXECUTION_TIMEOUT",
  });
  if (round % 3 === 0) other.prepare("SELECT 1").get();
  if (begin !== "") assert.equal(db.inTransaction, true);
  assert.equal(echo.get(round), round);
  if (db.inTransaction) db.exec("ROLLBACK");
  other.exec("UPDATE t SET v = v + 1");
  const [first, second] = values.all();
  assert.equal(first, second);
  assert.deepEqual(other.prepare("SELECT v FROM t").pluck().all(), [first, first]);
}

db.function("reenter", () => echo.get(0));
assert.throws(() => db.prepare("SELECT reenter()").get(), /busy executing a query/);
console.log("usable");
