// An application with further stores below `stores`, one for each style that STYLES names.
//   node stores.cjs          starts the writers, and keeps committing their serial numbers
//   node stores.cjs STYLE…   checks those stores, and then writes them until the process is ended
// A writer numbers its writes, and tells the latest number through a local file in `progress`.
const { fork, spawn } = require("node:child_process");
const { createHash, randomBytes, randomInt } = require("node:crypto");
const assert = require("node:assert");
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const ACCOUNTS = Number(process.env.ACCOUNTS);
const PAUSE_MS_MAX = Number(process.env.PAUSE_MS_MAX);
const PROCESSES_MAX = 3;
const WAL = "PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 200;";
const ROLLBACK = "PRAGMA synchronous = OFF;";
const EXCLUSIVE = "PRAGMA locking_mode = EXCLUSIVE;";
const SPILL = "BEGIN; UPDATE accounts SET balance = 7 WHERE id < 2000; ROLLBACK";

/** `open` returns the serial number that it found, and a function that writes the next one. */
const STYLES = {
  WAL: { open: sqlite, pragmas: WAL },
  "WAL, two processes": { open: sqlite, pragmas: WAL, second: startSecond },
  "WAL, a second writer dies": { open: sqlite, pragmas: WAL, second: dieInCommit },
  "WAL, exclusive": { open: sqlite, pragmas: EXCLUSIVE + WAL },
  "WAL, size limit": { open: sqlite, pragmas: `${WAL} PRAGMA journal_size_limit = 500000` },
  "WAL, truncated": { open: sqlite, pragmas: WAL, often: "PRAGMA wal_checkpoint(TRUNCATE)" },
  "WAL, vacuumed": { open: sqlite, pragmas: WAL, often: "VACUUM" },
  "WAL, reopened": { open: sqlite, pragmas: WAL, reopens: true },
  "WAL, spills": { open: sqlite, pragmas: `${WAL} PRAGMA cache_size = 10`, often: SPILL },
  "WAL, encrypted": { open: sqlite, pragmas: WAL, encryptionKey: "a key" },
  rollback: { open: sqlite, pragmas: ROLLBACK },
  "rollback, exclusive": { open: sqlite, pragmas: EXCLUSIVE + ROLLBACK },
  "rollback, encrypted": { open: sqlite, pragmas: ROLLBACK, encryptionKey: "a key" },
  LevelDB: { open: levelDb },
  "replaced file": { open: replacedFile },
  "rotated log": { open: rotatedLog },
  "index and photos": { open: indexedFiles },
};

const print = (word, value) => fs.writeSync(1, `${word} ${JSON.stringify(value)}\n`);
const fail = (name, error) => print("failed", `${name}: ${error.stack ?? error}`);
const hashOf = (bytes) => createHash("sha1").update(bytes).digest();
const readIfPresent = (file) => (fs.existsSync(file) ? fs.readFileSync(file) : undefined);

const transfer = () => `BEGIN IMMEDIATE;
  UPDATE accounts SET balance = balance - 1 WHERE id = ${randomInt(ACCOUNTS)};
  UPDATE accounts SET balance = balance + 1, note = randomblob(200) WHERE id = ${randomInt(ACCOUNTS)};
  UPDATE serial SET n = n + 1`;

function sqlite(directory, { pragmas, often, reopens, second, encryptionKey }) {
  const Database = require(encryptionKey ? "libsql" : "better-sqlite3");
  // Without a busy timeout, a single writer fails at any lock that the node takes.
  const timeout = second ? 60_000 : Number(process.env.BUSY_TIMEOUT_MS ?? 0);
  const connect = () => {
    const connection = new Database(`${directory}/db`, { timeout, encryptionKey });
    connection.exec(pragmas);
    return connection;
  };
  let db = connect();
  const one = (sql) => Object.values(db.prepare(sql).all()[0])[0];
  if (one("SELECT count(*) FROM sqlite_schema") === 0)
    db.exec(`BEGIN; CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance, note);
      CREATE INDEX by_balance ON accounts (balance); CREATE TABLE serial AS SELECT 0 AS n;
      WITH RECURSIVE ids (id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM ids LIMIT ${ACCOUNTS})
      INSERT INTO accounts SELECT id, 0, randomblob(200) FROM ids; COMMIT`);
  assert.equal(one("PRAGMA integrity_check"), "ok");
  assert.equal(
    one("SELECT count(*) || ' ' || sum(balance) FROM accounts NOT INDEXED"),
    `${ACCOUNTS} 0`,
  );
  const write = () => {
    db.exec(transfer());
    const serial = one("SELECT n FROM serial");
    db.exec("COMMIT");
    if (often && serial % 50 === 0) db.exec(often);
    if (reopens && serial % 20 === 0) {
      db.close();
      db = connect();
    }
    return serial;
  };
  return [one("SELECT n FROM serial"), write];
}

function startSecond(name) {
  fork(__filename, [name], { env: { ...process.env, IS_SECOND: "true" } });
}

/**
 * The shell dies at the end of its first sync. Its commit is then complete in the WAL file, but not
 * in the index, so the other writer overwrites it.
 */
function dieInCommit(name) {
  const inject = "inject=fsync,fdatasync:signal=TERM:delay_exit=30000:when=1";
  const trace = ["-o", "/dev/null", "-e", "trace=fsync,fdatasync", "-e", inject];
  const sql = `PRAGMA synchronous = FULL; ${transfer()}; COMMIT`;
  const shell = ["sqlite3", "-cmd", ".timeout 60000", `stores/${name}/db`, sql];
  spawn("strace", [...trace, ...shell], { stdio: "ignore" }).on("exit", (code, signal) => {
    if (signal === null) fail(name, `the second writer exited with ${code}`);
    else setTimeout(dieInCommit, 15 * PAUSE_MS_MAX, name);
  });
}

async function levelDb(directory) {
  const { ClassicLevel } = require("classic-level");
  // A small buffer causes frequent compactions, which replace several files.
  const db = new ClassicLevel(directory, { valueEncoding: "json", writeBufferSize: 65_536 });
  const put = (key, value) => ({ type: "put", key: `${key}`, value });
  const account = (id, balance) => put(id, { balance, note: randomBytes(1_000).toString("hex") });
  const ids = Array.from({ length: ACCOUNTS / 10 }, (_, id) => id);
  if ((await db.keys({ limit: 1 }).all()).length === 0)
    await db.batch([put("serial", 0), ...ids.map((id) => account(id, 0))]);
  const stored = Object.fromEntries(await db.iterator().all());
  const balances = ids.map((id) => stored[id].balance);
  assert.equal(
    balances.reduce((sum, balance) => sum + balance),
    0,
  );
  const add = (id, amount) => {
    balances[id] += amount;
    return account(id, balances[id]);
  };
  const write = async (serial) => {
    const [from, to] = [randomInt(ids.length), randomInt(ids.length)];
    await db.batch([add(from, -1), add(to, 1), put("serial", serial)]);
    return serial;
  };
  return [stored.serial, write];
}

/** Replaces a file with its hash, the serial number and random bytes. */
function storeSealed(file, serial, length) {
  const bytes = randomBytes(length);
  bytes.writeUInt32LE(serial);
  fs.writeFileSync(`${file}.new`, Buffer.concat([hashOf(bytes), bytes]));
  fs.renameSync(`${file}.new`, file);
  return serial;
}

function readSealed(file) {
  const bytes = readIfPresent(file);
  if (bytes === undefined) return 0;
  assert.deepEqual(bytes.subarray(0, 20), hashOf(bytes.subarray(20)), `${file} is torn`);
  return bytes.readUInt32LE(20);
}

function replacedFile(directory) {
  return [
    readSealed(`${directory}/file`),
    (serial) => storeSealed(`${directory}/file`, serial, 300_000),
  ];
}

/** The index names a photo, so a copy must not be ahead with the index, or with the deletion. */
function indexedFiles(directory) {
  const found = readSealed(`${directory}/index`);
  assert.equal(readSealed(`${directory}/photo-${found}`), found, "the index names a missing photo");
  const write = (serial) => {
    storeSealed(`${directory}/photo-${serial}`, serial, 20_000);
    storeSealed(`${directory}/index`, serial, 4);
    fs.rmSync(`${directory}/photo-${serial - 1}`, { force: true });
    return serial;
  };
  return [found, write];
}

/** An open log with a line for each write. Every 40 lines, it gets the name of its last one. */
function rotatedLog(directory) {
  const current = `${directory}/current`;
  let fd = fs.openSync(current, "a");
  const rotated = fs.readdirSync(directory).filter((file) => file !== "current");
  const lines = [...rotated.sort((a, b) => a - b), "current"]
    .flatMap((file) => fs.readFileSync(`${directory}/${file}`, "utf8").split("\n").slice(0, -1))
    .map(Number);
  assert.equal(
    lines.findIndex((line, at) => line !== at + 1),
    -1,
    "the log has a gap",
  );
  const write = (serial) => {
    fs.writeSync(fd, `${serial}`.padStart(31).concat("\n"));
    if (serial % 40 !== 0) return serial;
    fs.renameSync(current, `${directory}/${serial}`);
    fs.closeSync(fd);
    fd = fs.openSync(current, "a");
    return serial;
  };
  return [lines.length, write];
}

async function keepWriting(name) {
  const [style, directory] = [STYLES[name], `stores/${name}`];
  fs.mkdirSync(directory, { recursive: true });
  let [serial, write] = await style.open(directory, style);
  const progress = fs.openSync(`progress/${name}`, fs.constants.O_WRONLY | fs.constants.O_CREAT);
  if (process.env.IS_SECOND === undefined) {
    print("opened", { [name]: serial });
    style.second?.(name);
  }
  for (;;) {
    serial = await write(serial + 1);
    fs.writeSync(progress, new Uint32Array([serial]), 0, 4, 0);
    await sleep(Math.random() * PAUSE_MS_MAX);
  }
}

async function keepCommitting() {
  print("started", process.pid);
  const db = require("better-sqlite3")("app.db");
  db.exec("CREATE TABLE IF NOT EXISTS marks (n INTEGER PRIMARY KEY, serials)");
  const last = db.prepare("SELECT serials FROM marks ORDER BY n DESC LIMIT 1").pluck().get();
  const serials = JSON.parse(last ?? "{}");
  print("recorded", serials);
  fs.rmSync("progress", { recursive: true, force: true });
  fs.mkdirSync("progress");
  const names = JSON.parse(process.env.STYLES);
  for (let share = 0; share < Math.min(PROCESSES_MAX, names.length); share += 1)
    fork(
      __filename,
      names.filter((_, at) => at % PROCESSES_MAX === share),
    );
  const insert = db.prepare("INSERT INTO marks (serials) VALUES (?)");
  for (;;) {
    await sleep(Math.random() * 20);
    for (const one of fs.readdirSync("progress")) {
      const bytes = fs.readFileSync(`progress/${one}`);
      if (bytes.length > 0) serials[one] = bytes.readUInt32LE();
    }
    insert.run(JSON.stringify(serials));
    print("acknowledged", serials);
  }
}

const exitFor = (name) => (error) => {
  fail(name, error);
  process.exit(1);
};
if (process.argv.length === 2) keepCommitting().catch(exitFor("commit"));
for (const name of process.argv.slice(2)) keepWriting(name).catch(exitFor(name));
