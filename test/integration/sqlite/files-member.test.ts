import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { setImmediate } from "node:timers/promises";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFinished } from "vitest";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { PowerLoss } from "../../../pkg/files/thread/shared/power-loss.ts";
import { Watcher } from "../../../pkg/files/thread/shared/watcher.ts";
import { FULL, isDiskRefusal } from "../../../pkg/replication/core/disk-conditions.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { LoggedFiles } from "../../../pkg/sqlite/file/file-tables.ts";
import { requires } from "../../harness/prerequisites.ts";
import { override } from "../../simulation/accidents/override.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { Disk, FileLog, pair, reboot } from "../../support/sqlite/file-members.ts";

const limit = (limits) => onTestFinished(override(FILE_LIMITS, limits));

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
        await follower.drain();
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

  it(
    "FS-4 so is a change whose event closed watches have displaced",
    requires("linux"),
    async () => {
      const root = scratchDirectory();
      let isReported = false;
      const watcher = new Watcher({
        barrierFile: `${scratchDirectory()}/barrier`,
        onChange: () => (isReported = true),
        onLost: () => (isReported = true),
      });
      onTestFinished(() => watcher.close());
      const events = Number(fs.readFileSync("/proc/sys/fs/inotify/max_queued_events", "latin1"));
      const below = Array.from({ length: events }, (_, at) => `${root}/tree/${at}`);
      const directories = [`${root}/tree`, ...below];
      for (const one of directories) fs.mkdirSync(one);
      for (const one of [root, ...directories]) watcher.watch(one, fs.statSync(one));
      watcher.forget(`${root}/tree`);
      fs.writeFileSync(`${root}/file`, "");
      // The queue has been read by then, so the barrier's own event arrives.
      for (const _ of [1, 2]) await setImmediate();
      await watcher.passBarrier();
      expect(isReported).toBe(true);
    },
  );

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
    "FS-4 if %s finds the disk full, commits and a planned move fail until the file is logged",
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
      expect(await leader.drain().catch(isDiskRefusal)).toBe(true);
      free();
      await leader.commit();
      expect(await leader.logged()).toEqual(["data/a"]);
    },
  );

  it.each([
    ["with its cut", 1, new ReplicationError("TOO_LARGE", "no entry fits")],
    ["before its cut", 9 * 2 ** 20, new Error("no entry fits")],
  ])(
    "FS-12 a permanent error for a file that is sent %s ends the instance",
    async (_, size, error) => {
      limit({ retryMs: 1 });
      const { log, leader } = await pair();
      log.beforeSend = () => Promise.reject(error);
      leader.write("data/a", randomBytes(size));
      await expect(leader.member.barrier("response")).rejects.toThrow("no entry fits");
      expect(leader.failures).toEqual(["the log refuses its files: no entry fits"]);
      await expect(leader.lead()).rejects.toThrow("no entry fits");
    },
  );

  it("replicates a listed file, and a directory that appears later", async () => {
    const { leader, follower } = await pair({}, { listed: ["home/key", "uploads"] });
    for (const text of ["one", "two"]) {
      leader.write("home/key", text);
      leader.write("home/other", text);
      leader.write("uploads/deep/a", text);
      await leader.commit();
      await follower.drain();
      expect(follower.tree(".")).toEqual({ "./home/key": text, "./uploads/deep/a": text });
    }
  });

  it("leaves out the database, the node's files and local patterns", async () => {
    const names =
      "app.db app.db-wal app.db.original secret node_modules/a lost+found/a logs/a b.log app.db.json";
    const files = Object.fromEntries(names.split(" ").map((name) => [`data/${name}`, "x"]));
    const { leader } = await pair(files, {
      local: ["data/logs", "data/*.log"],
      ownPaths: ["data/secret"],
    });
    expect(await leader.logged()).toEqual(["data/app.db.json", "data/node_modules/a"]);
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
    expect(await follower.drain()).toBe(2);
    expect(follower.tree()).toEqual({ "data/config": "old" });
    const [set] = (await follower.member.status()).setAside;
    await expect(follower.member.publish(set, ["data/typo"])).rejects.toThrow(/has no data\/typo/);
    expect(await follower.member.publish(set, ["data/config"])).toEqual(["data/config"]);
    await follower.member.publish(set, []);
    await leader.drain();
    expect(leader.tree()).toEqual({ "data/config": "edited", "data/added": "added" });
    expect(follower.setAside()).toContain("data/config: old");
    expect((await follower.member.status()).setAside).toEqual([]);
  });

  it.each([
    ["is overwritten", () => {}, 0],
    ["is set aside if it was replaced", (file) => fs.writeFileSync(file, "edited"), 1],
    ["is set aside if it was edited", (file) => fs.writeFileSync(file, "x", { flag: "r+" }), 1],
  ])("FS-1 a file whose patch a crash has interrupted %s", async (_, change, count) => {
    const bytes = Buffer.alloc(1_000_000, "a");
    const { leader, follower } = await pair({ "data/a": bytes });
    follower.stop();
    const patch = async (offsets: number[]) => {
      const descriptor = fs.openSync(leader.at("data/a"), "r+");
      for (const offset of offsets) fs.writeSync(descriptor, "changed", offset);
      fs.closeSync(descriptor);
      await leader.commit();
    };
    await patch([0, 5_000, 600_000, bytes.length - 3, bytes.length + 9_000]);
    const { writesSince } = LoggedFiles.prototype;
    const isBegun = () => fs.readFileSync(follower.at("data/a"))[5_000] !== bytes[5_000];
    const restore = override(LoggedFiles.prototype, {
      *writesSince(...args) {
        for (const write of writesSince.apply(this, args)) {
          if (isBegun()) throw new Error("the node crashes");
          yield write;
        }
      },
    });
    await follower.open().idle().finally(restore);
    follower.kill();
    expect([isBegun(), follower.tree()["data/a"][600_000]]).toEqual([true, "a"]);
    change(follower.at("data/a"));
    const left = `data/a: ${follower.tree()["data/a"]}`;
    await patch([300_000]);
    expect((await follower.follow()).tree()["data/a"] === leader.tree()["data/a"]).toBe(true);
    expect(follower.setAside().map((one) => one === left)).toEqual(Array(count).fill(true));
  });

  it("FS-1 a patch that a new replica interrupts at any write is repeated, and sets nothing aside", async () => {
    const { writesSince } = LoggedFiles.prototype;
    for (let [point, passed] = [1, 1]; point <= passed; point += 1) {
      const { leader, follower } = await pair({ "data/a": Buffer.alloc(1_000_000, "a") });
      follower.stop();
      fs.appendFileSync(leader.at("data/a"), "b".repeat(9_000));
      await leader.commit();
      passed = 0;
      const restore = override(LoggedFiles.prototype, {
        *writesSince(...args) {
          for (const write of writesSince.apply(this, args)) {
            yield write;
            if (++passed === point) follower.member.closeReplica();
          }
        },
      });
      await follower.open().idle().finally(restore);
      expect([passed > 1, (await follower.member.status()).faults]).toEqual([true, []]);
      await follower.drain();
      expect(follower.tree()["data/a"] === leader.tree()["data/a"]).toBe(true);
      expect(follower.setAside().length, `write ${point}`).toBe(0);
    }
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
    await leader.drain();
    await follower.follow();
    expect([leader.tree("data", true), follower.tree("data", true)]).toEqual([tree, tree]);
    expect(leader.setAside()).toEqual([]);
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
    const { leader, follower } = await pair({ "data/current/a": "a" }, { local: ["data/*.log"] });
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
