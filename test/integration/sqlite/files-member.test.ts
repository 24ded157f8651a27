import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFinished } from "vitest";
import { databaseOf, readContent } from "../../../pkg/files/disk/read-disk.js";
import { FILE_LIMITS } from "../../../pkg/files/limits.js";
import { PowerLoss } from "../../../pkg/files/thread/power-loss.js";
import { FULL, isDiskRefusal } from "../../../pkg/replication/core/disk-conditions.js";
import { ReplicationError } from "../../../pkg/replication/errors.js";
import { seededRandom } from "../../../pkg/simulation/index.js";
import { requires } from "../../harness/prerequisites.js";
import { override } from "../../simulation/accidents/override.js";
import { runsOf } from "../../support/lane-sampling.js";
import { Disk, FileLog } from "../../support/sqlite/file-members.js";

const MIB = 1024 * 1024;
const limit = (limits) => onTestFinished(override(FILE_LIMITS, limits));

async function pair(files = {}, settings = {}) {
  const log = new FileLog();
  const leader = await new Disk(log, files, settings).lead();
  return { log, leader, follower: await new Disk(log, {}, settings).follow() };
}

/** Makes the stopped member's record that of another boot. */
function reboot(disk: Disk, boot = {}): void {
  const record = new Database(disk.at("data/app.db.nornic/replicated-files/record.db"));
  const last = JSON.parse(
    record.prepare("SELECT value FROM state WHERE name = 'boot'").get().value,
  );
  const value = JSON.stringify({ ...last, id: "earlier", ...boot });
  record.prepare("UPDATE state SET value = ? WHERE name = 'boot'").run(value);
  record.close();
}

describe("before a commit", () => {
  const OPERATIONS = [
    (at) => fs.writeFileSync(at(), randomBytes(8).toString("hex")),
    (at) => fs.appendFileSync(at(), "more"),
    (at) => fs.mkdirSync(at(), { recursive: true }),
    (at) => fs.rmSync(at(), { recursive: true }),
    (at) => fs.renameSync(at(), at()),
    (at) => fs.symlinkSync("nowhere", at()),
    (at) => fs.chmodSync(at(), 0o750),
    (at) => fs.utimesSync(at(), 1_000, 2_000.5),
  ];

  it("FS-4 any sequence of operations gives the follower the leader's tree", async () => {
    for (let seed = 1; seed <= runsOf(240); seed += 1) {
      const random = seededRandom(seed);
      const { leader, follower } = await pair({ "data/a/b": "first" });
      const names = () => Array.from({ length: 1 + random.below(3) }, () => "ab"[random.below(2)]);
      const at = () => leader.at(`data/${names().join("/")}`);
      for (let round = 0; round < 12; round += 1) {
        for (let count = random.below(12); count >= 0; count -= 1) {
          try {
            OPERATIONS[random.below(OPERATIONS.length)](at);
          } catch {}
        }
        await leader.commit();
        if (random.below(3) === 0) continue;
        await follower.member.drain();
        expect(follower.tree("data", true), `seed ${seed}`).toEqual(leader.tree("data", true));
      }
      expect([...leader.setAside(), ...follower.setAside()], `seed ${seed}`).toEqual([]);
      for (const disk of [leader, follower]) disk.stop();
    }
  });

  it(
    "FS-4 a burst that overflows the kernel's queue is found by a scan",
    requires("linux"),
    async () => {
      const { leader } = await pair({ "data/a": "", "data/b": "" });
      const events = Number(fs.readFileSync("/proc/sys/fs/inotify/max_queued_events", "latin1"));
      for (let count = 0; count <= events; count += 1)
        fs.chmodSync(leader.at(count % 2 ? "data/a" : "data/b"), 0o600);
      leader.write("data/last", "its event is dropped");
      await leader.commit();
      expect(await leader.logged()).toEqual(["data/a", "data/b", "data/last"]);
    },
  );

  it("FS-4 an open or large file delays no commit, and follows", requires("linux"), async () => {
    limit({ awaitedBytesMax: MIB, deferMs: 60_000 });
    const { leader } = await pair();
    const descriptor = fs.openSync(leader.at("data/open"), "w");
    fs.writeSync(descriptor, "half");
    leader.write("data/large", Buffer.alloc(MIB + 1));
    await leader.commit();
    expect(await leader.logged()).toEqual([]);
    expect(await leader.member.status()).toMatchObject({ pending: 2 });
    fs.closeSync(descriptor);
    await leader.commit();
    expect(await leader.logged()).toEqual(["data/open"]);
    await leader.member.drain();
    expect(await leader.logged()).toEqual(["data/large", "data/open"]);
  });

  it("FS-4 a small file passes a large one that is being sent", async () => {
    limit({ awaitedBytesMax: MIB });
    const { log, leader } = await pair();
    leader.write("data/large", randomBytes(8 * MIB));
    let committed: Promise<number> | undefined;
    log.beforeSend = () => {
      if (committed !== undefined) return;
      leader.write("data/small", "x");
      committed = leader.commit().then(() => log.sentBytes);
    };
    await leader.member.drain();
    expect(await committed).toBeLessThan(4 * MIB);
    expect(await leader.logged()).toEqual(["data/large", "data/small"]);
  });

  it("FS-4 a transient failure fails the commit, and an unknown outcome loses no later change", async () => {
    const { log, leader, follower } = await pair();
    leader.write("data/a", "first");
    log.beforeSend = async (entry) => {
      log.beforeSend = () => {};
      await log.send(entry, Buffer.from("first"));
      throw new ReplicationError("COMMIT_UNKNOWN", "no response");
    };
    await expect(leader.commit()).rejects.toMatchObject({ outcome: "not_applied" });
    fs.rmSync(leader.at("data/a"));
    await leader.commit();
    expect([leader.tree(), (await follower.follow()).tree()]).toEqual([{}, {}]);
  });

  it.each(["its own check", "the log"])(
    "FS-4 if %s finds the disk full, commits fail until the file is logged",
    async (finder) => {
      const { log, leader } = await pair();
      const full = new ReplicationError("OVERLOADED", FULL);
      const free =
        finder === "the log"
          ? override(log, { beforeSend: () => Promise.reject(full) })
          : override(FILE_LIMITS, { spaceFactor: 1e15, fullDiskBytes: 1e15 });
      onTestFinished(free);
      leader.write("data/a", "abc");
      for (const _ of ["a commit", "its repetition"])
        expect(await leader.commit().catch(isDiskRefusal)).toBe(true);
      free();
      await leader.commit();
      expect(await leader.logged()).toEqual(["data/a"]);
    },
  );

  it.each([
    ["the number of files", { filesMax: 1 }, /limit of 1 files/],
    ["the total size", { totalBytesMax: 4 }, /exceed the limit/],
    ["the free space", { spaceFactor: 1e15 }, /free space/],
  ])("a file past %s is named, and fails no commit", async (_, limits, cause) => {
    const { leader } = await pair({ "data/a": "abc" });
    limit(limits);
    leader.write("data/b", "abc");
    await leader.commit();
    const { faults, count } = await leader.member.status();
    expect([count, faults]).toEqual([
      1,
      [{ kind: "skipped", path: "data/b", cause: expect.stringMatching(cause) }],
    ]);
  });

  it("sends only the changed chunks of a file, and none for a rename", async () => {
    const { log, leader, follower } = await pair({ "data/a": randomBytes(2 * MIB) });
    const descriptor = fs.openSync(leader.at("data/a"), "r+");
    fs.writeSync(descriptor, "changed", MIB);
    fs.closeSync(descriptor);
    await leader.commit();
    fs.renameSync(leader.at("data/a"), leader.at("data/b"));
    await leader.commit();
    expect(log.sentBytes).toBe(2.25 * MIB);
    expect((await follower.follow()).tree()).toEqual(leader.tree());
  });

  it.each([
    ["a directory with more files than an entry", 12, 10],
    ["a file that no commit awaits", 1, MIB + 1],
  ])("a rename of %s never takes it out of the log", async (_, count, size) => {
    limit({ entryChangesMax: 5, awaitedBytesMax: MIB, deferMs: 60_000 });
    const files = Array.from({ length: count }, (_, at) => [`data/a/${at}`, randomBytes(size)]);
    const { log, leader, follower } = await pair(Object.fromEntries(files));
    await leader.commit();
    const counts: number[] = [];
    log.beforeSend = async () => void counts.push((await leader.logged()).length);
    fs.renameSync(leader.at("data/a"), leader.at("data/b"));
    await leader.commit();
    await leader.member.drain();
    expect([Math.min(...counts), log.sentBytes]).toEqual([count, count * size]);
    expect((await follower.follow()).tree()).toEqual(leader.tree());
  });

  it("replicates a listed file, and a directory that appears later", async () => {
    const { leader, follower } = await pair({}, { listed: ["home/key", "uploads"] });
    for (const text of ["one", "two"]) {
      leader.write("home/key", text);
      leader.write("home/other", text);
      leader.write("uploads/deep/a", text);
      await leader.commit();
      await follower.member.drain();
      expect(follower.tree(".")).toEqual({ "./home/key": text, "./uploads/deep/a": text });
    }
  });

  it("leaves out the database, the node's files, node_modules and local patterns", async () => {
    const names =
      "app.db app.db-wal app.db.original secret node_modules/a lost+found/a logs/a b.log app.db.json";
    const files = Object.fromEntries(names.split(" ").map((name) => [`data/${name}`, "x"]));
    const { leader } = await pair(files, {
      local: ["data/logs", "*.log"],
      ownPaths: ["data/secret"],
    });
    expect(await leader.logged()).toEqual(["data/app.db.json"]);
  });

  it.each([
    [{ listed: ["data/app.db"] }, /never replicated as a file/],
    [{ listed: ["data", "data/a"] }, /which data already includes/],
    [{ listed: ["data/*.png"] }, /takes no patterns/],
    [{ local: ["data"] }, /also listed as local/],
  ])("refuses %j", (settings, message) => {
    expect(() => new Disk(new FileLog(), {}, settings).open()).toThrow(message);
  });
});

describe("no file is lost", () => {
  it("FS-1 a new path gets the union, and the first version of a file stays", async () => {
    const log = new FileLog();
    const adopted = new Disk(log, { "data/key": "real", "data/a": "a" });
    await adopted.open().seed(["data"], undefined);
    const leader = await new Disk(log, { "data/key": "new", "data/b": "b" }).lead();
    const union = { "data/key": "real", "data/a": "a", "data/b": "b" };
    expect([leader.tree(), (await adopted.follow()).tree()]).toEqual([union, union]);
    expect(leader.setAside()).toEqual(["data/key: new"]);
  });

  it("FS-1 an edit on a follower is set aside, and can be published", async () => {
    const { leader, follower } = await pair({ "data/config": "old" });
    follower.write("data/config", "edited");
    follower.write("data/added", "added");
    expect(await follower.member.drain()).toBe(2);
    expect(follower.tree()).toEqual({ "data/config": "old" });
    const [set] = (await follower.member.status()).setAside;
    await expect(follower.member.publish(set, ["data/typo"])).rejects.toThrow(/has no data\/typo/);
    expect(await follower.member.publish(set, ["data/config"])).toEqual(["data/config"]);
    await follower.member.publish(set, []);
    await leader.member.drain();
    expect(leader.tree()).toEqual({ "data/config": "edited", "data/added": "added" });
    expect(follower.setAside()).toContain("data/config: old");
    expect((await follower.member.status()).setAside).toEqual([]);
  });

  it("FS-1 a version whose entry a restore has dropped is set aside", async () => {
    const { follower } = await pair({ "data/a": "before the restore", "data/b": "b" });
    follower.stop();
    follower.log = new FileLog();
    await new Disk(follower.log, { "data/a": "restored" }).lead();
    expect((await follower.follow()).tree()).toEqual({ "data/a": "restored" });
    expect(follower.setAside()).toEqual(["data/a: before the restore", "data/b: b"]);
  });

  it("FS-2 FS-3 a start publishes edits, and restores missing files", async () => {
    const { leader, follower } = await pair({ "data/config": "old", "data/deep/a": "a" });
    leader.stop();
    leader.write("data/config", "edited");
    leader.write("data/added", "added");
    fs.rmSync(leader.at("data/deep"), { recursive: true });
    await leader.lead();
    const tree = { "data/config": "edited", "data/added": "added", "data/deep/a": "a" };
    expect([leader.tree(), (await follower.follow()).tree()]).toEqual([tree, tree]);
    expect(leader.setAside()).toEqual(["data/config: old"]);
  });

  it("FS-2 an edit of an outdated version is set aside", async () => {
    const { leader, follower } = await pair({ "data/config": "old" });
    follower.stop();
    follower.write("data/config", "edited");
    leader.write("data/config", "newer");
    await leader.commit();
    leader.stop();
    expect((await follower.lead()).tree()).toEqual({ "data/config": "newer" });
    expect(follower.setAside()).toEqual(["data/config: edited"]);
  });

  it.each([
    [
      "a new container",
      (disk) => {
        fs.rmSync(disk.at("uploads"), { recursive: true });
        disk.write("uploads/a", "other");
      },
    ],
    [
      "a power failure",
      (disk) => {
        disk.write("uploads/a", "other");
        reboot(disk, { stoppedMs: Date.now() + 1_000 });
      },
    ],
    [
      "a power failure, on a machine that booted before the change",
      (disk) => {
        disk.write("uploads/a", "other");
        reboot(disk, { stoppedMs: undefined });
      },
    ],
  ])("FS-3 the log wins after %s", async (_, change) => {
    const { leader } = await pair({ "uploads/a": "logged" }, { listed: ["uploads"] });
    leader.stop();
    change(leader);
    expect((await leader.lead()).tree("uploads")).toEqual({ "uploads/a": "logged" });
    expect(leader.setAside()).toEqual(["uploads/a: other"]);
  });

  it("FS-3 a clean stop lets an edit outlast a reboot, but vouches for no later write", async () => {
    const { leader, follower } = await pair({ "data/a": "old" });
    for (const disk of [leader, follower]) disk.stop();
    leader.write("data/a", "edited");
    reboot(leader, { stoppedMs: Date.now() - 1_000 });
    expect((await leader.lead()).tree()).toEqual({ "data/a": "edited" });
    leader.stop();

    // The power fails while the other member catches up.
    reboot(follower, { stoppedMs: Date.now() - 1_000 });
    const restore = override(PowerLoss.prototype, { settle() {} });
    await follower.follow().finally(restore);
    follower.stop();
    follower.write("data/a", "");
    reboot(follower);
    expect((await follower.lead()).tree()).toEqual({ "data/a": "edited" });
    expect((await follower.member.status()).setAside).toHaveLength(1);
  });

  it("FS-2 a start restores attributes that were changed without the content", async () => {
    const { leader, follower } = await pair({ "data/keys/key": "secret", "data/a": "a" });
    fs.chmodSync(leader.at("data/keys"), 0o700);
    fs.chmodSync(leader.at("data/keys/key"), 0o600);
    await leader.commit();
    const tree = leader.tree("data", true);
    leader.stop();
    fs.chmodSync(leader.at("data/keys"), 0o770);
    fs.chmodSync(leader.at("data/keys/key"), 0o660);
    fs.utimesSync(leader.at("data/a"), 1_000, 1_000);
    await leader.lead();
    await leader.member.drain();
    await follower.follow();
    expect([leader.tree("data", true), follower.tree("data", true)]).toEqual([tree, tree]);
    expect(leader.setAside()).toEqual([]);
  });

  it("FS-5 a directory that disappears is reported, and returns at the next start", async () => {
    const { leader } = await pair({ "uploads/a": "a" }, { listed: ["uploads"] });
    fs.renameSync(leader.at("uploads"), leader.at("unmounted"));
    fs.mkdirSync(leader.at("uploads"));
    await leader.commit();
    await leader.member.drain();
    expect(await leader.logged()).toEqual(["uploads/a"]);
    expect((await leader.member.status()).faults[0].cause).toMatch(/disappeared or was replaced/);
    expect((await leader.lead()).tree("uploads")).toEqual({ "uploads/a": "a" });
    expect((await leader.member.status()).faults).toEqual([]);
  });

  it("FS-6 nothing is written through a link, or outside the listed paths", async () => {
    const { log, leader, follower } = await pair({ "data/deep/a": "a" });
    follower.stop();
    follower.write("outside/a", "outside");
    fs.rmSync(follower.at("data/deep"), { recursive: true });
    fs.symlinkSync("../outside", follower.at("data/deep"));
    fs.symlinkSync("../outside", leader.at("data/link"));
    await leader.commit();
    const content = { kind: "file", mode: 0o6755, mtimeMs: 0, size: 0, data: "" };
    const send = (path, root = "data") =>
      log.send({ source: "s", chunks: [], changes: [{ root, path, base: 0, content }] }, []);
    expect(await send("../outside/b")).toMatch(/not one of openSqlite/);
    for (const path of ["link/b", "app.db", "setuid"]) await send(path);
    await send("b", "outside");
    expect((await follower.follow()).tree(".")).toEqual({
      "./outside/a": "outside",
      "./data/deep/a": "a",
      "./data/link": "-> ../outside",
      "./data/setuid": "",
    });
    expect(fs.statSync(follower.at("data/setuid")).mode & 0o7777).toBe(0o755);
  });

  it("a member that cannot write a file starts no instance", async () => {
    const log = new FileLog();
    const settings = { listed: ["volume/uploads"] };
    await new Disk(log, { "volume/uploads/a": "a" }, settings).lead();
    const blocked = new Disk(log, { volume: "not a directory" }, settings);
    await expect(blocked.lead()).rejects.toThrow(/volume\/uploads cannot be written/);
    fs.rmSync(blocked.at("volume"));
    expect((await blocked.lead()).tree("volume")).toEqual({ "volume/uploads/a": "a" });
  });

  it("FS-1 a directory with local files is set aside if a link takes its place", async () => {
    const { leader, follower } = await pair({ "data/current/a": "a" }, { local: ["*.log"] });
    follower.write("data/current/old.log", "local");
    fs.rmSync(leader.at("data/current"), { recursive: true });
    fs.symlinkSync("elsewhere", leader.at("data/current"));
    await leader.commit();
    leader.stop();
    expect((await follower.lead()).tree()).toEqual({ "data/current": "-> elsewhere" });
    expect(follower.setAside()).toEqual(["data/current/old.log: local"]);
  });

  it("two members cannot share a directory", async () => {
    const { log, leader } = await pair({ "uploads/a": "a" }, { listed: ["uploads"] });
    const other = new Disk(log, {}, { listed: ["uploads"] });
    fs.symlinkSync(leader.at("uploads"), other.at("uploads"));
    expect(() => other.open()).toThrow(/another member uses the same/);
  });

  it("a restart and a failover read no unchanged file", async () => {
    limit({ racyMs: 0 });
    const { log, leader, follower } = await pair({ "data/a": "a" });
    // Only a read could find this.
    for (const disk of [leader, follower]) {
      disk.stop();
      const record = new Database(disk.at("data/app.db.nornic/replicated-files/record.db"));
      record.exec("UPDATE files SET json = json_set(json, '$.content.data', 'x') WHERE path = 'a'");
      record.close();
      (await disk.lead()).stop();
      const reopened = new Database(record.name);
      expect(
        reopened
          .prepare("SELECT json ->> '$.content.data' FROM files WHERE path = 'a'")
          .pluck()
          .get(),
      ).toBe("x");
      reopened.close();
    }
    expect(log.sentBytes).toBe(1);
  });
});

describe("another SQLite database", () => {
  it("FS-9 no other process can commit in the middle of its copy", async () => {
    const disk = new Disk(new FileLog(), { "budget.db": "" });
    const file = disk.at("budget.db");
    new Database(file).exec("CREATE TABLE t AS SELECT randomblob(8000000) AS v").close();
    const write = `new (require("better-sqlite3"))(process.argv[1], { timeout: 0 }).exec("DELETE FROM t")`;
    let errors: string | undefined;
    const pause = async () => {
      await nextTurn();
      if (errors !== undefined) return;
      // As for the event of the writer's journal.
      expect(databaseOf(`${file}-journal`)).toBe(file);
      errors = spawnSync(process.execPath, ["-e", write, file], { encoding: "utf8" }).stderr;
    };
    await readContent(file, fs.lstatSync(file), { copy: disk.at("copy"), known: [], pause });
    expect(errors).toContain("SQLITE_BUSY");
  });

  it("FS-9 a WAL file that has outlived its database is not written beside a new one", async () => {
    const { log, leader } = await pair({ "data/cache.db-wal": "orphaned" });
    new Database(leader.at("data/cache.db")).exec("CREATE TABLE t (v)").close();
    await leader.member.drain();
    expect(Object.keys((await new Disk(log).follow()).tree())).toEqual(["data/cache.db"]);
  });

  it.each(["WAL", "DELETE"])("FS-9 in %s mode is copied as one committed state", async (mode) => {
    const { leader, follower } = await pair();
    const budget = new Database(leader.at("data/budget.db"));
    onTestFinished(() => void budget.close());
    budget.exec(`PRAGMA journal_mode = ${mode}; CREATE TABLE t (v); INSERT INTO t VALUES (1)`);
    budget.exec("BEGIN; INSERT INTO t VALUES ('uncommitted')");
    await leader.member.drain();
    await follower.member.drain();
    expect(Object.keys(follower.tree())).toEqual(["data/budget.db"]);
    const rows = () => {
      const copy = new Database(follower.at("data/budget.db"), { readonly: true });
      const values = copy.prepare("SELECT v FROM t").pluck().all();
      copy.close();
      return values;
    };
    expect(rows()).toEqual([1]);
    budget.exec("ROLLBACK; INSERT INTO t VALUES (2)");
    await leader.member.drain();
    await follower.member.drain();
    expect(Object.keys(follower.tree())).toEqual(["data/budget.db"]);
    expect(rows()).toEqual([1, 2]);
    await leader.follow();
    expect([...leader.setAside(), ...follower.setAside()]).toEqual([]);
  });
});
