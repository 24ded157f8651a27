import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import Libsql from "libsql";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { FileImage } from "../../../pkg/files/disk/file-image.ts";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { Writers } from "../../../pkg/files/thread/leader/writers.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { override } from "../../simulation/accidents/override.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { Disk, FileLog, pair } from "../../support/sqlite/file-members.ts";

const NAME = "data/other.db";
const ROWS = `CREATE TABLE t (id INTEGER PRIMARY KEY, n, note);
  WITH RECURSIVE ids(id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM ids WHERE id < 4999)
  INSERT INTO t SELECT id, 0, randomblob(200) FROM ids`;
const limit = (limits) => onTestFinished(override(FILE_LIMITS, limits));

function connect(disk: Disk, sql: string, Driver = Database, options = {}) {
  fs.mkdirSync(disk.at("data"), { recursive: true });
  const db = new Driver(disk.at(NAME), { timeout: 0, ...options });
  onTestFinished(() => void db.close());
  db.exec(sql);
  return db;
}

/** What SQLite finds in a copy of the follower's files. */
async function query(follower: Disk, sql: string, Driver = Database, options = {}) {
  await follower.drain();
  const copy = `${scratchDirectory()}/copy`;
  for (const suffix of ["", "-journal", "-wal"])
    if (fs.existsSync(follower.at(NAME + suffix)))
      fs.copyFileSync(follower.at(NAME + suffix), copy + suffix);
  const db = new Driver(copy, options);
  try {
    expect(db.prepare("PRAGMA integrity_check").raw().all()).toEqual([["ok"]]);
    return db.prepare(sql).raw().all()[0];
  } finally {
    db.close();
  }
}

describe("a listed database", () => {
  it.each([
    "PRAGMA journal_mode = WAL",
    "PRAGMA journal_mode = DELETE",
    "PRAGMA journal_mode = PERSIST",
    "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL",
    "PRAGMA page_size = 512; PRAGMA journal_mode = WAL",
    "PRAGMA page_size = 65536; PRAGMA journal_mode = WAL",
  ])("FS-9 has its commits and nothing else: %s", async (mode) => {
    limit({ deferMs: 0 });
    const { leader, follower } = await pair();
    const db = connect(leader, `${mode}; PRAGMA cache_size = 5; ${ROWS}`);
    for (let round = 1; round <= 3; round += 1) {
      db.exec(
        `UPDATE t SET n = n + 1 WHERE id = ${round * 1000}; INSERT INTO t VALUES (NULL, 0, zeroblob(9000))`,
      );
      await leader.commit();
      db.exec("BEGIN; UPDATE t SET n = 7");
      await leader.commit();
      expect(await query(follower, "SELECT sum(n), count(*) FROM t")).toEqual([
        round,
        5000 + round,
      ]);
      db.exec("ROLLBACK");
    }
    db.close();
    await leader.commit();
    await follower.drain();
    expect(follower.tree()[NAME] === leader.tree()[NAME]).toBe(true);
    await leader.follow();
    expect([...leader.setAside(), ...follower.setAside()]).toEqual([]);
  });

  it("FS-9 that is closed arrives byte for byte, and gets no side file", async () => {
    const { leader, follower } = await pair();
    connect(leader, `PRAGMA journal_mode = WAL; ${ROWS}`).close();
    const bytes = fs.readFileSync(leader.at(NAME));
    await leader.commit();
    await follower.drain();
    for (const disk of [leader, follower]) {
      expect(Object.keys(disk.tree())).toEqual([NAME]);
      expect(fs.readFileSync(disk.at(NAME)).equals(bytes)).toBe(true);
    }
  });
});

describe("a database in WAL mode", () => {
  it("FS-9 costs its changed bytes, and a checkpoint or a restart of its WAL file nothing", async () => {
    const { log, leader, follower } = await pair();
    const db = connect(leader, `PRAGMA journal_mode = WAL; ${ROWS}`);
    await leader.commit();
    await follower.drain();
    const { ino } = fs.statSync(follower.at(NAME));
    let entries = 0;
    log.sentBytes = 0;
    log.beforeSend = () => void entries++;
    for (let round = 0; round < 10; round += 1) {
      db.exec(`UPDATE t SET n = 1 WHERE id = ${round * 400}`);
      await leader.commit();
      if (round % 5 === 4) db.pragma("wal_checkpoint(RESTART)");
      await leader.commit();
    }
    expect([entries, log.sentBytes < 100]).toEqual([10, true]);
    expect(await query(follower, "SELECT sum(n) FROM t")).toEqual([10]);
    expect(fs.statSync(follower.at(NAME)).ino).toBe(ino);
  });

  it.each([
    ["overwrites it", "UPDATE t SET n = 1 WHERE id = 1"],
    ["restarts the file", "PRAGMA wal_checkpoint(RESTART); UPDATE t SET n = 1 WHERE id = 1"],
  ])("FS-9 drops a commit that was never published, if the next writer %s", async (_, next) => {
    const { leader, follower } = await pair();
    const db = connect(leader, `PRAGMA journal_mode = WAL; ${ROWS}`);
    await leader.commit();
    // A writer that dies after its last frame leaves the index as it was.
    const index = fs.readFileSync(leader.at(`${NAME}-shm`));
    db.exec("UPDATE t SET n = 100 WHERE id % 1000 = 999");
    await leader.commit();
    fs.writeFileSync(leader.at(`${NAME}-shm`), index, { flag: "r+" });
    db.exec(next);
    await leader.commit();
    expect(db.prepare("SELECT sum(n) FROM t").pluck().get()).toBe(1);
    expect(await query(follower, "SELECT sum(n) FROM t")).toEqual([1]);
  });

  it("FS-9 has the commits after another connection has restarted the WAL file, and rolled back", async () => {
    const { leader, follower } = await pair();
    const db = connect(leader, `PRAGMA journal_mode = WAL; ${ROWS}`);
    // The header has the writer's own count of restarts, which its checksum covers.
    for (let n = 0; n < 3; n += 1)
      db.exec("PRAGMA wal_checkpoint(RESTART); UPDATE t SET note = randomblob(9) WHERE id = 0");
    const spill = "PRAGMA cache_size = 5; BEGIN; UPDATE t SET n = 7; ROLLBACK";
    connect(leader, `PRAGMA wal_checkpoint(RESTART); ${spill}`);
    await leader.commit();
    db.exec("UPDATE t SET n = 1 WHERE id = 1");
    await leader.commit();
    expect(await query(follower, "SELECT sum(n) FROM t")).toEqual([1]);
  });

  /** Leaves a cut at the end of a WAL file of exactly 20 frames. */
  async function atFrame20(settings: string) {
    const { leader, follower } = await pair();
    const tables = "CREATE TABLE a AS SELECT 0 AS n; CREATE TABLE b AS SELECT 0 AS n";
    const db = connect(leader, `${settings}; PRAGMA journal_mode = WAL; ${tables}`);
    db.pragma("wal_checkpoint(TRUNCATE)");
    for (let n = 0; n < 20; n += 1) db.exec("UPDATE b SET n = n + 1");
    await leader.commit();
    return { leader, follower, db };
  }

  it.each(["NORMAL", "EXCLUSIVE"])(
    "FS-9 has a commit that journal_size_limit has cut off behind a whole frame, with %s locking",
    async (mode) => {
      const settings = `PRAGMA locking_mode = ${mode}; PRAGMA journal_size_limit = ${32 + 20 * 4_120}`;
      const { leader, follower, db } = await atFrame20(settings);
      db.exec("UPDATE a SET n = 1; PRAGMA wal_checkpoint(RESTART); UPDATE b SET n = 100");
      await leader.commit();
      expect(await query(follower, "SELECT a.n, b.n FROM a, b")).toEqual([1, 100]);
    },
  );

  it("FS-9 is not read whole after a restart of a WAL file that was full to its end", async () => {
    const { leader, follower, db } = await atFrame20("");
    const read = vi.spyOn(FileImage.prototype, "read");
    onTestFinished(() => read.mockRestore());
    db.exec("UPDATE a SET n = 1; PRAGMA wal_checkpoint(RESTART); UPDATE b SET n = 100");
    follower.stop();
    await leader.commit();
    expect(read).not.toHaveBeenCalled();
    expect(await query(await follower.follow(), "SELECT a.n, b.n FROM a, b")).toEqual([1, 100]);
  });

  it("FS-9 is compared with the log by the scan, which finds what its WAL file lacks", async () => {
    const { leader, follower, db } = await atFrame20("");
    db.exec("INSERT INTO a VALUES ('first'); PRAGMA wal_checkpoint(RESTART); UPDATE b SET n = 0");
    await leader.commit();
    const bytes = fs.readFileSync(leader.at(NAME), "latin1").replace("first", "later");
    fs.writeFileSync(leader.at(NAME), bytes, { encoding: "latin1", flag: "r+" });
    await leader.commit();
    limit({ racyMs: -1_000 });
    await leader.drain();
    expect(await query(follower, "SELECT max(n) FROM a")).toEqual(["later"]);
    expect(leader.missed.splice(0)).toHaveLength(1);
  });

  it.for(Array.from({ length: runsOf(80) }, (_, seed) => seed))(
    "FS-9 has what SQLite has, whatever several connections do to the WAL file: seed %i",
    async (seed) => {
      const random = seededRandom(seed);
      const pick = (items) => items[random.below(items.length)];
      const { leader, follower } = await pair();
      const open = () => connect(leader, "PRAGMA cache_size = 5; PRAGMA wal_autocheckpoint = 0");
      const rows = ROWS.replace("4999", "999");
      const size = pick([512, 4096]);
      const reader = connect(
        leader,
        `PRAGMA page_size = ${size}; PRAGMA journal_mode = WAL; ${rows}`,
      );
      const writers = [open(), open()];
      const maybeCut = () => pick([true, false]) && leader.commit();
      const update = () =>
        `UPDATE t SET n = n + 1 WHERE id % ${pick([2, 100, 1000])} = ${pick([0, 1])}`;
      const checkpoint = () => `PRAGMA wal_checkpoint(${pick(["PASSIVE", "RESTART", "TRUNCATE"])})`;
      const spill = (begin: string, end: string) => async (db) => {
        db.exec(`${begin}; UPDATE t SET n = n + 7`);
        await maybeCut();
        db.exec(end);
      };
      const steps = [
        (db) => db.exec(update()),
        (db) => db.exec(checkpoint()),
        (db) => db.exec(`${checkpoint()}; ${update()}`),
        (db) => db.exec("INSERT INTO t VALUES (NULL, 1, zeroblob(9000))"),
        (db) => db.exec("DELETE FROM t WHERE id > 999; VACUUM"),
        (db) =>
          db.exec(
            `PRAGMA journal_size_limit = ${pick([-1, 0, 30_000, 32 + pick([1, 2, 3]) * (24 + size)])}`,
          ),
        spill("BEGIN", "ROLLBACK"),
        spill("PRAGMA wal_checkpoint(RESTART); BEGIN", "ROLLBACK"),
        spill("BEGIN", "UPDATE t SET n = n + 1; COMMIT"),
        (db) => spill(`BEGIN; ${update()}; SAVEPOINT s`, `ROLLBACK TO s; ${update()}; COMMIT`)(db),
        () => writers.splice(pick([0, 1]), 1, open())[0].close(),
        async function dieBeforePublishing(db) {
          const index = fs.readFileSync(leader.at(`${NAME}-shm`));
          open().exec(update()).close();
          await maybeCut();
          fs.writeFileSync(leader.at(`${NAME}-shm`), index, { flag: "r+" });
          db.exec(update());
        },
      ];
      const sql = "SELECT count(*), total(n), total(id * n) FROM t";
      for (let step = 0; step < 60; step += 1) {
        await pick(steps)(pick(writers));
        if (pick([true, false, false])) continue;
        await leader.commit();
        expect(await query(follower, sql), `step ${step}`).toEqual(reader.prepare(sql).raw().get());
      }
    },
  );

  it("FS-9 may be encrypted", async () => {
    const { leader, follower } = await pair();
    const key = { encryptionKey: "secret" };
    const db = connect(leader, `PRAGMA journal_mode = WAL; ${ROWS}`, Libsql, key);
    for (let round = 1; round <= 3; round += 1) {
      db.exec(`UPDATE t SET n = 1 WHERE id = ${round}`);
      await leader.commit();
      expect(await query(follower, "SELECT sum(n) FROM t", Libsql, key)).toEqual([round]);
    }
  });

  it("FS-9 is one unit with its side files, which is set aside only if the log lacks a commit", async () => {
    for (const unlogged of ["", "UPDATE t SET n = 5 WHERE id = 2"]) {
      const { leader, follower } = await pair();
      const db = connect(leader, `PRAGMA journal_mode = WAL; ${ROWS}`);
      await leader.commit();
      db.exec("UPDATE t SET n = 1 WHERE id = 1");
      await leader.commit();
      leader.kill();
      db.exec(unlogged);
      await follower.lead();
      connect(follower, "UPDATE t SET n = 1 WHERE id = 3");
      await follower.commit();
      await leader.follow();
      expect(Object.keys(leader.tree())).toEqual([NAME]);
      expect(await query(leader, "SELECT sum(n) FROM t")).toEqual([2]);
      const sets = leader.member.listSetAside();
      expect(sets.map(({ path }) => path)).toEqual(
        unlogged ? [NAME, `${NAME}-shm`, `${NAME}-wal`] : [],
      );
      if (!unlogged) continue;
      expect(await leader.member.publish(sets[0].set, [])).toEqual([NAME]);
      expect(await query(leader, "SELECT sum(n) FROM t")).toEqual([6]);
    }
  });

  it("FS-9 does not get a WAL file that has outlived an earlier database", async () => {
    const { log, leader } = await pair({ [`${NAME}-wal`]: "orphaned" });
    connect(leader, "CREATE TABLE t (v)").close();
    await leader.commit();
    expect(Object.keys((await new Disk(log).follow()).tree())).toEqual([NAME]);
  });

  it("grows past the limit", async () => {
    const { leader, follower } = await pair();
    const db = connect(leader, "PRAGMA journal_mode = WAL; CREATE TABLE u (v)");
    await leader.commit();
    limit({ totalBytesMax: 10_000 });
    db.exec(ROWS);
    await leader.commit();
    expect(await query(follower, "SELECT count(*) FROM t")).toEqual([5000]);
  });

  it("FS-9 is followed when it is the listed path itself", async () => {
    const { leader, follower } = await pair({}, { listed: [NAME] });
    const db = connect(leader, `PRAGMA cache_size = 5; ${ROWS}; BEGIN; UPDATE t SET n = 7`);
    await leader.commit();
    expect(await query(follower, "SELECT sum(n) FROM t")).toEqual([0]);
    db.exec("ROLLBACK; PRAGMA journal_mode = WAL");
    for (const n of [1, 2]) {
      db.exec(`UPDATE t SET n = ${n} WHERE id = 1`);
      await leader.commit();
      expect(await query(follower, "SELECT sum(n) FROM t")).toEqual([n]);
    }
  });
});

it("a database with a rollback journal that is slow to read is a problem", async () => {
  const { leader } = await pair();
  const db = connect(leader, ROWS);
  await leader.commit();
  limit({ slowReadMs: 0 });
  db.exec("UPDATE t SET n = 1 WHERE id = 1");
  await leader.commit();
  expect((await leader.member.status()).faults).toMatchObject([{ kind: "slow", path: NAME }]);
});

describe("beside a process that writes without a pause", requires("linux"), () => {
  const MARK = "NORNIC_TEST_WRITER";

  async function writer(disk: Disk, script: string, isInstance: boolean) {
    const env = {
      ...process.env,
      NODE_PATH: `${ROOT}/node_modules`,
      [MARK]: isInstance ? disk.directory : "",
    };
    const child = spawn(process.execPath, ["-e", script], { cwd: disk.directory, env });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    return child;
  }

  async function leading(settings = {}) {
    const log = new FileLog();
    const leader = new Disk(log, { "data/a": "" }, settings);
    leader.writers = new Writers(`${MARK}=${leader.directory}`);
    onTestFinished(() => leader.writers.close());
    return { leader: await leader.lead(), follower: await new Disk(log, {}, settings).follow() };
  }

  it.each(["WAL", "DELETE"])(
    "FS-4 FS-9 a cut is one moment of two files, in %s mode",
    async (mode) => {
      limit({ slowReadMs: Number.POSITIVE_INFINITY });
      const { leader, follower } = await leading();
      const script = `const fs = require("fs"), db = new (require("better-sqlite3"))("${NAME}", { timeout: 0 });
      db.exec(\`PRAGMA journal_mode = ${mode}; PRAGMA synchronous = OFF; PRAGMA wal_autocheckpoint = 50; ${ROWS}\`);
      for (let n = 1; ; n++) {
        fs.writeFileSync("data/next", String(n)); fs.renameSync("data/next", "data/count");
        db.exec("UPDATE t SET n = n + 1 WHERE id = " + (n * 997) % 5000);
        if (n === 1) fs.writeSync(1, "ready");
      }`;
      const child = await writer(leader, script, true);
      for (let round = 0; round < runsOf(400); round += 1) {
        const before = Number(fs.readFileSync(leader.at("data/count"), "utf8"));
        await leader.commit();
        // The follower must not move on between the two reads.
        follower.isLeader = true;
        const [rows] = await query(follower, "SELECT sum(n) FROM t");
        const count = Number(fs.readFileSync(follower.at("data/count"), "utf8"));
        expect([count >= before, [0, 1].includes(count - rows)]).toEqual([true, true]);
      }
      expect([child.exitCode, (await leader.member.status()).faults]).toEqual([null, []]);
    },
  );

  it.each([[["data"]], [["data/a.db", "data/b.db"]]])(
    "FS-9 a cut has all of a commit of two databases or none, with the list %j",
    async (listed) => {
      const { leader, follower } = await leading({ listed });
      const script = `const db = new (require("better-sqlite3"))("data/a.db");
        db.exec("ATTACH 'data/b.db' AS b; CREATE TABLE main.t AS SELECT 0 AS n; CREATE TABLE b.t AS SELECT 0 AS n");
        require("fs").writeSync(1, "ready");
        for (;;) db.exec("BEGIN; UPDATE main.t SET n = n - 1; UPDATE b.t SET n = n + 1; COMMIT");`;
      await writer(leader, script, true);
      for (let round = 0; round < 40; round += 1) {
        await leader.commit();
        await follower.drain();
        const copy = scratchDirectory();
        fs.cpSync(follower.at("data"), copy, {
          recursive: true,
          filter: (one) => !one.includes(".nornic"),
        });
        const balances = ["a.db", "b.db"].map((name) => {
          const db = new Database(`${copy}/${name}`);
          const balance = db.prepare("SELECT n FROM t").pluck().get();
          db.close();
          return balance;
        });
        expect(balances[0] + balances[1], `round ${round}`).toBe(0);
      }
    },
  );

  it("FS-4 a cut is one moment of two mapped files", requires("python"), async () => {
    const { leader, follower } = await leading();
    for (const name of ["first", "second"]) leader.write(`data/${name}`, Buffer.alloc(8));
    await leader.commit();
    const script = `import itertools, mmap
files = [open("data/" + name, "r+b") for name in ("first", "second")]
counters = [memoryview(mmap.mmap(file.fileno(), 0)).cast("d") for file in files]
for n in itertools.count(1):
  for counter in counters: counter[0] = n
  if n == 1: print("ready", flush=True)`;
    const env = { ...process.env, [MARK]: leader.directory };
    const child = spawn("python3", ["-c", script], { cwd: leader.directory, env });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    const counterOf = (disk: Disk, name: string) =>
      new Float64Array(new Uint8Array(fs.readFileSync(disk.at(`data/${name}`))).buffer)[0];
    for (let round = 0; round < 10; round += 1) {
      const before = counterOf(leader, "first");
      await leader.commit();
      await follower.drain();
      const [first, second] = ["first", "second"].map((name) => counterOf(follower, name));
      expect([first >= before, [0, 1].includes(first - second)]).toEqual([true, true]);
    }
  });

  it(
    "FS-4 a cut has a write through a mapping that is new, or gone",
    requires("python"),
    async () => {
      limit({ mappingsMs: 3_600_000, racyMs: -1_000 });
      const { leader, follower } = await leading();
      for (const name of ["first", "second", "third"]) leader.write(`data/${name}`, "0");
      await leader.commit();
      const script = `import mmap, sys
def write(name, text):
  file = open("data/" + name, "r+b")
  mapping = mmap.mmap(file.fileno(), 0)
  mapping[:] = text
  return file, mapping
for line in sys.stdin:
  exec(line)
  print("done", flush=True)`;
      const env = { ...process.env, [MARK]: leader.directory };
      const child = spawn("python3", ["-c", script], { cwd: leader.directory, env });
      onTestFinished(() => void child.kill("SIGKILL"));
      for (const line of [
        'first = write("first", b"1")',
        'second = write("second", b"2")',
        "first[1].close(); second[1].close(); second[0].close()",
        "pass",
        'mapping = mmap.mmap(first[0].fileno(), 0); mapping[:] = b"3"; mapping.close()',
        "first[0].close()",
        'third = write("third", b"4")',
      ]) {
        // A file's time has the resolution of the kernel's tick.
        await sleep(20);
        child.stdin.write(`${line}\n`);
        await once(child.stdout, "data");
        await leader.commit();
        await follower.drain();
        expect(follower.tree(), line).toEqual(leader.tree());
      }
    },
  );

  it("a file that an outside process keeps changing is logged, and reported", async () => {
    const { leader } = await leading();
    const script = `const fs = require("fs"), fd = fs.openSync("data/busy", "w");
      fs.writeSync(fd, Buffer.alloc(30e6)); fs.writeSync(1, "ready");
      for (let n = 0; ; n++) fs.writeSync(fd, String(n), 0)`;
    const child = await writer(leader, script, false);
    const faults = async () => (await leader.member.status()).faults;
    leader.write("data/b", "b");
    await leader.commit();
    expect(await leader.logged()).toEqual(["data/a", "data/b", "data/busy"]);
    expect(await faults()).toMatchObject([{ path: "data/busy", cause: /outside/ }]);
    child.kill("SIGKILL");
    await once(child, "exit");
    await leader.commit();
    expect([await faults(), (await leader.logged()).length]).toEqual([[], 3]);
  });
});
