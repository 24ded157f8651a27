// Like the ledger, but each write first stores a file, and its row has that file's hash. It generates
// a key at its first start. At every start it prints the rows whose file is missing or differs.
const { execFileSync } = require("node:child_process");
const { createHash, randomBytes } = require("node:crypto");
const fs = require("node:fs");

const print = (line) => fs.writeSync(1, `${line}\n`);
const hashOf = (bytes) => createHash("sha256").update(bytes).digest("hex");
const db = require("better-sqlite3")("app.db");
if (!fs.existsSync("key")) fs.writeFileSync("key", randomBytes(32), { mode: 0o600 });
fs.mkdirSync("uploads", { recursive: true });
db.exec(`CREATE TABLE IF NOT EXISTS starts (n INTEGER PRIMARY KEY, key);
  CREATE TABLE IF NOT EXISTS writes (n INTEGER PRIMARY KEY, instance INTEGER, id, hash)`);
const key = hashOf(fs.readFileSync("key"));
const instance = db.prepare("INSERT INTO starts (key) VALUES (?)").run(key).lastInsertRowid;
if (db.prepare("SELECT 1 FROM starts WHERE key <> ?").get(key)) print("damaged key");
const fileOf = (id) => `uploads/${id.slice(-1)}/${id}`;
for (const { id, hash } of db.prepare("SELECT id, hash FROM writes").all())
  if (!fs.existsSync(fileOf(id)) || hashOf(fs.readFileSync(fileOf(id))) !== hash)
    print(`damaged ${id}`);

const insert = db.prepare("INSERT INTO writes (instance, id, hash) VALUES (?, ?, ?)");
const update = db.prepare("UPDATE writes SET hash = ? WHERE id = ?");
const STORES = [
  (id, bytes) => {
    fs.writeFileSync(fileOf(id), bytes);
    insert.run(instance, id, hashOf(bytes));
  },
  (id, bytes) => {
    fs.writeFileSync(`${fileOf(id)}.tmp`, bytes);
    fs.renameSync(`${fileOf(id)}.tmp`, fileOf(id));
    db.transaction(() => insert.run(instance, id, hashOf(bytes)))();
  },
  // While the transaction holds the write lock, and from a program that is not Node.js.
  db.transaction((id, bytes) => {
    insert.run(instance, id, null);
    execFileSync("sh", ["-c", 'cat > "$0"', fileOf(id)], { input: bytes });
    update.run(hashOf(bytes), id);
  }),
];
let writes = 0;

function keepWriting() {
  writes += 1;
  const id = `${instance}-${writes}`;
  try {
    fs.mkdirSync(`uploads/${id.slice(-1)}`, { recursive: true });
    STORES[writes % STORES.length](id, randomBytes(writes % 20 === 0 ? 1_500_000 : 2_000));
    print(`acknowledged ${instance}/${id}`);
  } catch (error) {
    print(`failed ${instance}/${id} ${error.code}`);
  }
  setTimeout(keepWriting, Number(process.env.PAUSE_MS ?? 20));
}

process.on("SIGTERM", () => {
  fs.writeFileSync("uploads/farewell", `${instance}`);
  process.exit(0);
});
print(`started ${process.pid} ${Math.round(process.uptime() * 1000)}`);
keepWriting();
