import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { FileImage } from "../../../pkg/files/disk/file-image.ts";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { problemsOf } from "../../../pkg/files/node/problems.ts";
import { encodeLine } from "../../../pkg/files/output/protocol.ts";
import { OutputLinks } from "../../../pkg/files/thread/output-links.ts";
import { OutputState } from "../../../pkg/files/thread/output-state.ts";
import { ReadLeaseGrantor } from "../../../pkg/replication/driver/read-lease.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { connectLocal, listenLocal } from "../../../pkg/runtime/node/local-socket.ts";
import { withConnection } from "../../../pkg/sqlite/file/connection.ts";
import { LoggedFiles } from "../../../pkg/sqlite/file/file-tables.ts";
import { mountAt } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { override } from "../../simulation/accidents/override.ts";
import { Disk, FileLog, pair, reboot } from "../../support/sqlite/file-members.ts";

const MIB = 1024 * 1024;
const LINUX = requires("linux");
const limit = (limits) => onTestFinished(override(FILE_LIMITS, limits));

function open(disk: Disk, name: string, flags: string): number {
  const descriptor = fs.openSync(disk.at(name), flags);
  const { ino } = fs.fstatSync(descriptor);
  onTestFinished(() => {
    if (fs.statSync(`/dev/fd/${descriptor}`, { throwIfNoEntry: false })?.ino === ino)
      fs.closeSync(descriptor);
  });
  return descriptor;
}

/** Compares without printing megabytes. */
async function expectSame(follower: Disk, leader: Disk) {
  const [got, wanted] = [(await follower.follow()).tree(), leader.tree()];
  expect(Object.keys(got)).toEqual(Object.keys(wanted));
  expect(Object.keys(got).filter((name) => got[name] !== wanted[name])).toEqual([]);
  expect(follower.setAside()).toEqual([]);
}

const problemCodes = async (disk: Disk) =>
  problemsOf({ ...(await disk.member.status()), state: "publishing", paths: [] }, {}).map(
    ({ code }) => code,
  );

describe("a cut", () => {
  it("FS-4 takes effect at once, however many entries it needs", async () => {
    limit({ entryChangesMax: 3 });
    const { log, leader, follower } = await pair({ "data/old": "old" });
    leader.write("data/photo.jpg", randomBytes(3 * MIB));
    for (const name of "abcdefg") leader.write(`data/${name}.json`, "photo.jpg");
    fs.rmSync(leader.at("data/old"));
    const seen: string[] = [];
    log.beforeSend = async () => void seen.push((await leader.logged()).join());
    await leader.commit();
    expect([seen.length > 4, new Set(seen)]).toEqual([true, new Set(["data/old"])]);
    await expectSame(follower, leader);
  });

  it("FS-4 reads again what has changed during its transfer, and keeps no unused chunk", async () => {
    limit({ unsentBytesMax: MIB, gatherMs: 0 });
    const { log, leader, follower } = await pair();
    leader.write("data/large", randomBytes(3 * MIB));
    let changes = 3;
    log.beforeSend = () => {
      if (changes-- <= 0) return;
      leader.write("data/next", randomBytes(3 * MIB));
      fs.renameSync(leader.at("data/next"), leader.at("data/large"));
    };
    await leader.commit();
    changes = 0;
    await leader.commit();
    await expectSame(follower, leader);
    const hasGarbage = () =>
      withConnection(log.replica.file, (one) => new LoggedFiles(one).hasUnusedChunks());
    await until("the log has dropped the first versions", async () => !hasGarbage());
  });

  it("FS-4 needs no entry without a change, and one for all who wait", async () => {
    const { log, leader } = await pair({ "data/a": "a" });
    let entries = 0;
    log.beforeSend = () => void entries++;
    await leader.commit();
    expect(entries).toBe(0);
    leader.write("data/a", "b");
    await Promise.all(Array.from({ length: 20 }, () => leader.member.barrier("response")));
    expect(entries).toBe(1);
  });

  it("FS-4 a lost quorum only delays a response, and the lag counts across retries", async () => {
    limit({ behindMs: 300 });
    const { log, leader } = await pair();
    log.beforeSend = () => Promise.reject(new ReplicationError("NO_LEADER", "no quorum"));
    leader.write("data/a", "a");
    const response = leader.member.barrier("response");
    const isBehind = async () => (await problemCodes(leader)).includes("files_behind");
    await until("it is behind", isBehind);
    log.beforeSend = () => {};
    await response;
    expect([await leader.logged(), await isBehind()]).toEqual([["data/a"], false]);
  });

  it("FS-4 has a small file that is still open, also after its rename", LINUX, async () => {
    const { leader, follower } = await pair();
    fs.writeSync(open(leader, "data/tmp", "w"), "synced");
    await leader.commit();
    await expectSame(follower, leader);
    leader.write("data/tmp", "by name");
    fs.renameSync(leader.at("data/tmp"), leader.at("data/upload"));
    await leader.commit();
    await expectSame(follower, leader);
  });

  it.each(["w", "w+", "a"])("FS-4 has all of a large file that is open with %s", async (flags) => {
    limit({ rereadBytesMax: MIB });
    const { log, leader, follower } = await pair({ "data/journal": "rows" });
    const descriptor = open(leader, "data/large", flags);
    fs.writeSync(descriptor, randomBytes(9 * MIB));
    fs.rmSync(leader.at("data/journal"));
    await leader.commit();
    await expectSame(follower, leader);
    // As a writer does that updates its header.
    fs.writeSync(descriptor, "more");
    fs.writeSync(descriptor, "header", 0);
    await leader.commit();
    await expectSame(follower, leader);
    expect(log.sentBytes).toBeLessThan(9.1 * MIB);
  });

  it("sends nothing more for a file that was staged elsewhere", async () => {
    const { log, leader, follower } = await pair({ "data/a": "" });
    leader.write("upload", randomBytes(3 * MIB + 1));
    await leader.member.stage(leader.at("upload"));
    expect(log.sentBytes).toBe(3 * MIB + 1);
    fs.renameSync(leader.at("upload"), leader.at("data/upload"));
    await leader.commit();
    expect(log.sentBytes).toBe(3 * MIB + 1);
    await expectSame(follower, leader);
  });

  it("FS-4 covers a directory that has the inode of a renamed and deleted one", async () => {
    const { leader, follower } = await pair({ "data/site/img/a": "a" });
    fs.renameSync(leader.at("data/site"), leader.at("data/trash"));
    fs.rmSync(leader.at("data/trash"), { recursive: true });
    fs.mkdirSync(leader.at("data/site/img"), { recursive: true });
    await leader.commit();
    leader.write("data/site/img/c", "c");
    await leader.commit();
    await expectSame(follower, leader);
  });

  it("FS-4 a stop finds a change through a hard link elsewhere", async () => {
    const { leader, follower } = await pair({ "data/a": "old" });
    fs.linkSync(leader.at("data/a"), leader.at("elsewhere"));
    await leader.commit();
    leader.write("elsewhere", "new");
    await leader.drain();
    expect((await follower.follow()).tree()).toEqual({ "data/a": "new" });
    expect(leader.missed.splice(0)).toEqual([expect.stringMatching(/data\/a had changed/)]);
  });

  it("FS-4 scans compare every chunk in turn, also of a file whose stamp is unchanged", async () => {
    limit({ racyMs: -1_000, comparedChunksMax: 3 });
    const bytes = randomBytes(MIB);
    const { leader, follower } = await pair({ "data/a": bytes, "data/b": bytes });
    await leader.drain();
    // No call of `fs` leaves the times alone, as a write to a dirty mapped page does.
    const { read } = FileImage.prototype;
    const { ino } = fs.statSync(leader.at("data/a"));
    const changed = Buffer.alloc(MIB / 4, 1);
    const members = {
      read(number, size) {
        return this.stats.ino === ino && number === 3 ? changed : read.call(this, number, size);
      },
    };
    onTestFinished(override(FileImage.prototype, members));
    const counts: number[] = [];
    for (let scans = 0; scans < 6; scans += 1) {
      await leader.drain();
      counts.push((await leader.member.status()).missedChanges);
    }
    expect([counts[0], counts[2], counts[5]]).toEqual([0, 1, 1]);
    expect(leader.missed.splice(0)).toEqual([expect.stringMatching(/data\/a had changed/)]);
    await follower.follow();
    expect(
      fs
        .readFileSync(follower.at("data/a"))
        .subarray(-MIB / 4)
        .equals(changed),
    ).toBe(true);
  });

  it("has the longest names and paths, and files with the names of side files", LINUX, async () => {
    const { leader, follower } = await pair({ "data/trip": "" });
    for (const name of ["trip-journal", "trip-wal", "trip-shm"]) leader.write(`data/${name}`, name);
    for (const length of [252, 255]) leader.write(`data/${"n".repeat(length)}`, "x".repeat(512));
    const room = 4_090 - leader.at("data").length;
    const deep = `${`/${"d".repeat(199)}`.repeat(Math.floor(room / 200) - 1)}/`;
    const last = `${"e".repeat((room - deep.length) / 2)}/${"f".repeat((room - deep.length) / 2)}`;
    leader.write(`data${deep}${last}/x`, "x");
    await leader.commit();
    await expectSame(follower, leader);
  });
});

describe("a rename never takes content out of the log", () => {
  async function rotating(files, settings = {}) {
    const { log, leader, follower } = await pair(files, settings);
    const sizes: number[] = [];
    log.sentBytes = 0;
    log.beforeSend = async () => void sizes.push((await leader.member.status()).bytes);
    return { log, leader, follower, sizes };
  }

  it("FS-10 of a directory with more files than an entry, at the limits", async () => {
    const files = Array.from({ length: 12 }, (_, at) => [`data/a/${at}`, randomBytes(10)]);
    const { log, leader, follower, sizes } = await rotating(Object.fromEntries(files));
    limit({ entryChangesMax: 5, filesMax: 12, totalBytesMax: 120, spaceFactor: 1e15 });
    fs.renameSync(leader.at("data/a"), leader.at("data/b"));
    await leader.commit();
    expect([Math.min(...sizes), log.sentBytes]).toEqual([120, 0]);
    await expectSame(follower, leader);
  });

  it("FS-10 of a large log that is open, and is replaced", LINUX, async () => {
    limit({ rereadBytesMax: MIB });
    const { log, leader, follower } = await rotating({ "data/log": randomBytes(3 * MIB) });
    fs.writeSync(open(leader, "data/log", "a"), "last line");
    fs.renameSync(leader.at("data/log"), leader.at("data/log.1"));
    leader.write("data/log", "first line");
    await leader.commit();
    await expectSame(follower, leader);
    expect(log.sentBytes).toBeLessThan(100);
  });
});

describe("only changed bytes travel", () => {
  it("of a file that is changed in place, which a follower patches in place", async () => {
    const { log, leader, follower } = await pair({ "data/a": randomBytes(2 * MIB) });
    const { ino } = fs.statSync(follower.at("data/a"));
    const descriptor = open(leader, "data/a", "r+");
    log.sentBytes = 0;
    for (const offset of [MIB, 4_090, 2 * MIB - 3]) {
      fs.writeSync(descriptor, "changed", offset);
      await leader.commit();
      await expectSame(follower, leader);
    }
    expect([log.sentBytes <= 21, fs.statSync(follower.at("data/a")).ino]).toEqual([true, ino]);
    fs.ftruncateSync(descriptor, MIB + 3);
    await leader.commit();
    await expectSame(follower, leader);
    await expectSame(new Disk(log), leader);
  });

  it("of a log that grows, is changed in place, is truncated, and grows again", LINUX, async () => {
    limit({ rereadBytesMax: MIB });
    const { log, leader, follower } = await pair({ "data/log": randomBytes(MIB + 200_000) });
    const descriptor = open(leader, "data/log", "a");
    log.sentBytes = 0;
    for (let line = 0; line < 20; line += 1) {
      fs.writeSync(descriptor, randomBytes(105));
      await leader.commit();
    }
    expect(log.sentBytes).toBe(20 * 105);
    await expectSame(follower, leader);
    fs.writeFileSync(leader.at("data/log"), "header", { flag: "r+" });
    fs.utimesSync(leader.at("data/log"), 1_000, 1_000);
    await leader.commit();
    await expectSame(follower, leader);
    fs.ftruncateSync(descriptor, 0);
    fs.writeSync(descriptor, randomBytes(2 * MIB));
    await leader.commit();
    await expectSame(follower, leader);
  });
});

describe("a change that cannot be logged", () => {
  it.each([
    ["past the number of files", { filesMax: 2 }, "b", /limit of 2 files/],
    ["past the total size", { totalBytesMax: 4 }, "b", /exceed the limit/],
    ["past the free space", { spaceFactor: 1e15 }, "b", /free space/],
    ["with a name in Latin-1", {}, "caf\xe9", /not valid UTF-8/],
  ])(
    "FS-12 a file %s ends the instance, and the next starts on the last cut",
    async (_, limits, name, cause) => {
      const parts = { "data/a": "abc", "data/c": "" };
      const { leader, follower } = await pair(parts);
      limit(limits);
      // As a compaction does, which deletes the files whose content it has merged.
      for (const one of [name, "d"])
        fs.writeFileSync(Buffer.from(leader.at(`data/${one}`), "latin1"), "abcdef");
      fs.rmSync(leader.at("data/a"));
      for (const _ of ["a commit", "any later one"])
        await expect(leader.commit()).rejects.toThrow(cause);
      expect(leader.failures).toEqual([expect.stringMatching(cause)]);
      expect(await problemCodes(leader)).toContain("files_not_replicated");
      await leader.lead();
      await leader.commit();
      expect([leader.tree(), (await follower.follow()).tree()]).toEqual([parts, parts]);
      expect(leader.setAside()).toEqual(Array(2).fill(expect.stringMatching(/: abcdef$/)));
      expect([(await leader.member.status()).faults, leader.failures.length]).toEqual([[], 1]);
    },
  );

  it.each([
    ["its first", "is past a limit", "large", false],
    ["its first", "has a name in Latin-1", "caf\xe9", false],
    ["a later", "is past a limit", "large", true],
    ["a later", "has a name in Latin-1", "caf\xe9", true],
  ])("FS-12 %s start is refused while a file %s", async (_, __, name, hasRun) => {
    const leader = new Disk(new FileLog(), { "data/a": "a" });
    if (hasRun) (await leader.lead()).stop();
    limit({ totalBytesMax: 10 });
    const file = Buffer.from(leader.at(`data/${name}`), "latin1");
    fs.writeFileSync(file, name.repeat(2).padEnd(name === "large" ? 11 : 0));
    leader.write("data/b", "b");
    for (const _ of ["a start", "its repetition"])
      await expect(leader.lead()).rejects.toThrow(/cannot be replicated.*NORNICDB_LOCAL_FILES/);
    expect(await leader.logged()).toEqual(hasRun ? ["data/a"] : []);
    fs.rmSync(file);
    await leader.lead();
    expect([await leader.logged(), leader.setAside()]).toEqual([["data/a", "data/b"], []]);
  });

  it("the limits warn at 80 %", async () => {
    const { leader } = await pair({ "data/a": "12345678" });
    limit({ totalBytesMax: 11 });
    expect(await problemCodes(leader)).toEqual([]);
    limit({ totalBytesMax: 10 });
    expect(await problemCodes(leader)).toEqual(["files_near_limit"]);
  });
});

describe("no deletion is guessed", () => {
  const UPLOADS = [{ "uploads/media/a": "a" }, { listed: ["uploads"] }] as const;

  it.each([
    ["the listed directory is moved away", "uploads", false],
    ["a link takes the listed directory's place", "uploads", true],
    ["a link takes the place of a directory in it", "uploads/media", true],
  ])("FS-5 if %s, the instance ends, and the next has the files", async (_, name, hasLink) => {
    const { leader } = await pair(...UPLOADS);
    fs.cpSync(leader.at(name), leader.at("copy"), { recursive: true });
    if (hasLink) fs.rmSync(leader.at(name), { recursive: true });
    else fs.renameSync(leader.at(name), leader.at("moved"));
    if (hasLink) fs.symlinkSync(leader.at("copy"), leader.at(name));
    await expect(leader.commit()).rejects.toThrow(/nothing was deleted/);
    expect([leader.failures.length, await leader.logged()]).toEqual([1, ["uploads/media/a"]]);
    expect((await leader.lead()).tree("uploads")).toEqual(UPLOADS[0]);
  });

  it.each(["stop", "kill"])("FS-5 nor by a link that was put there after a %s", async (end) => {
    const { leader } = await pair(...UPLOADS);
    leader[end]();
    fs.renameSync(leader.at("uploads/media"), leader.at("moved"));
    fs.symlinkSync(leader.at("moved"), leader.at("uploads/media"));
    expect((await leader.lead()).tree("uploads")).toEqual(UPLOADS[0]);
    expect(await leader.logged()).toEqual(["uploads/media/a"]);
  });

  /** Each prepares a disk before its start, and returns the fault. */
  const LOSSES = [
    ["a move", {}, (disk: Disk) => () => fs.renameSync(disk.at("uploads"), disk.at("moved"))],
    ["an unmount", requires("namespaces"), (disk: Disk) => mountVolume(disk)],
    ["a mount", requires("namespaces"), (disk: Disk) => () => void mountVolume(disk)],
  ] as const;

  function mountVolume(disk: Disk): () => void {
    fs.mkdirSync(disk.at("uploads/media"), { recursive: true });
    const unmount = mountAt(disk.at("uploads/media"), "-t", "tmpfs", "tmpfs");
    onTestFinished(unmount);
    return unmount;
  }

  async function leadWith(prepare: (disk: Disk) => () => void) {
    const leader = new Disk(new FileLog(), {}, UPLOADS[1]);
    const lose = prepare(leader);
    leader.write("uploads/media/a", "a");
    leader.write("uploads/b", "b");
    return { leader: await leader.lead(), lose };
  }

  for (const [loss, options, prepare] of LOSSES) {
    it(`FS-5 nor by ${loss} that is noticed beside a cut`, options, async () => {
      limit({ unsentBytesMax: MIB });
      const { leader, lose } = await leadWith(prepare);
      leader.write("uploads/large", randomBytes(3 * MIB));
      const noticed = Promise.withResolvers<void>();
      leader.log.beforeSend = () => {
        leader.log.beforeSend = () => {};
        lose();
        noticed.resolve(until("the loss is noticed", async () => leader.failures.length > 0));
        return noticed.promise;
      };
      await expect(leader.commit()).rejects.toThrow(/nothing was deleted/);
      await noticed.promise;
      // The cut continues after the failure. Let it finish, because a start would abort it.
      await sleep(500);
      await leader.lead();
      expect(await leader.logged()).toEqual(["uploads/b", "uploads/media/a"]);
      expect(leader.tree("uploads")).toEqual({ "uploads/b": "b", ...UPLOADS[0] });
    });

    it(`FS-5 nor by ${loss} while a start restores a file`, options, async () => {
      // The start then has no reason to read the other file.
      limit({ racyMs: -1_000 });
      const { leader, lose } = await leadWith(prepare);
      leader.stop();
      fs.rmSync(leader.at("uploads/b"));
      const { pids } = leader.writers;
      // A pass asks for them between its scan and its first write.
      leader.writers.pids = () => {
        leader.writers.pids = pids;
        lose();
        return [];
      };
      await leader.lead();
      expect(await leader.logged()).toEqual(["uploads/b", "uploads/media/a"]);
      expect(leader.tree("uploads")).toEqual({ "uploads/b": "b", ...UPLOADS[0] });
    });
  }

  it("FS-5 nor by an unmount while its first file is sent", requires("namespaces"), async () => {
    const leader = new Disk(new FileLog(), {}, UPLOADS[1]);
    const unmount = mountVolume(leader);
    (await leader.lead()).write("uploads/media/a", "a");
    leader.log.beforeSend = async () => {
      leader.log.beforeSend = () => {};
      unmount();
      await sleep(2 * FILE_LIMITS.tickMs);
    };
    await expect(leader.commit()).rejects.toThrow(/has another mount/);
    await expect.poll(() => leader.logged()).toEqual(["uploads/media/a"]);
    expect((await leader.lead()).tree("uploads")).toEqual(UPLOADS[0]);
  });

  it("FS-5 a mount that hides nothing ends no instance", requires("namespaces"), async () => {
    const { leader } = await pair({ "uploads/b": "b" }, UPLOADS[1]);
    mountVolume(leader);
    await leader.commit();
    leader.write("uploads/media/a", "a");
    await leader.commit();
    expect([leader.failures, await leader.logged()]).toEqual([
      [],
      ["uploads/b", "uploads/media/a"],
    ]);
  });

  it("FS-5 a directory that the application removes and creates again is replicated", async () => {
    const { leader, follower } = await pair(...UPLOADS);
    for (const name of ["uploads/b", "uploads/c"]) {
      fs.rmSync(leader.at("uploads"), { recursive: true });
      if (name.endsWith("c")) await leader.commit();
      leader.write(name, "new");
      await leader.commit();
      expect((await follower.follow()).tree("uploads")).toEqual({ [name]: "new" });
    }
    leader.stop();
    expect((await leader.lead()).tree("uploads")).toEqual({ "uploads/c": "new" });
    expect([leader.failures, leader.setAside()]).toEqual([[], []]);
  });
});

describe("a start after an unclean end", () => {
  const LOGGED = { "data/a": "a", "data/b": "b", "data/c": "c" };

  async function killed() {
    const { log, leader, follower } = await pair(LOGGED);
    leader.kill();
    leader.write("data/a", "changed");
    fs.renameSync(leader.at("data/b"), leader.at("data/d"));
    return { log, leader, follower };
  }

  it("FS-11 continues on the disk, with its deletions", async () => {
    const { leader, follower } = await killed();
    await leader.lead();
    expect(leader.tree()).toEqual({ "data/a": "changed", "data/c": "c", "data/d": "b" });
    await expectSame(follower, leader);
    expect(leader.setAside()).toEqual([]);
  });

  it.each([
    [
      "another instance has run, and changed no file",
      async ({ follower }) => (await follower.lead()).stop(),
    ],
    ["the machine has booted", ({ leader }) => reboot(leader)],
    ["the directory is another one", ({ leader }) => fs.rmSync(leader.at("data/.nornic-lock"))],
  ])("FS-11 takes every path from the log if %s", async (_, change) => {
    const members = await killed();
    await change(members);
    expect((await members.leader.lead()).tree()).toEqual(LOGGED);
    expect(members.leader.setAside()).toEqual(["data/a: changed", "data/d: b"]);
  });

  it("FS-11 takes the log if the instance has responded, whatever the volume has lost", async () => {
    limit({ racyMs: -1_000 });
    const { leader, follower } = await pair(LOGGED);
    await leader.member.barrier("response");
    leader.kill();
    fs.rmSync(leader.at("data/a"));
    fs.truncateSync(leader.at("data/b"));
    expect([(await leader.lead()).tree(), (await follower.follow()).tree()]).toEqual([
      LOGGED,
      LOGGED,
    ]);
  });

  it.each([
    ["its node has outlived it", () => {}],
    ["one of its servers was unheld", (leader) => [leader.member.setHeld(false), leader.kill()]],
  ])("FS-11 continues on the disk of an instance that has responded, if %s", async (_, end) => {
    const { leader } = await pair(LOGGED);
    await leader.member.barrier("response");
    end(leader);
    leader.write("data/a", "changed");
    expect((await leader.lead()).tree()).toEqual({ ...LOGGED, "data/a": "changed" });
  });

  it(
    "FS-11 takes the log on another mount of the same volume",
    requires("namespaces"),
    async () => {
      const leader = new Disk(
        new FileLog(),
        { "volume/a": "a", "volume/b": "b" },
        { listed: ["uploads"] },
      );
      fs.mkdirSync(leader.at("uploads"));
      const mount = () =>
        onTestFinished(mountAt(leader.at("uploads"), "--bind", leader.at("volume")));
      mount();
      (await leader.lead()).kill();
      fs.rmSync(leader.at("volume/a"));
      mount();
      expect((await leader.lead()).tree("uploads")).toEqual({ "uploads/a": "a", "uploads/b": "b" });
    },
  );

  it("FS-11 continues an interrupted first publication from the disk", async () => {
    limit({ seededFilesMax: 1 });
    const log = new FileLog();
    const leader = new Disk(log, LOGGED);
    let entries = 0;
    log.beforeSend = () => {
      entries += 1;
      if (entries === 2) leader.kill();
      if (entries === 2) throw new Error("the node has ended");
    };
    await expect(leader.lead()).rejects.toThrow();
    expect((await leader.logged()).length).toBeLessThan(Object.keys(LOGGED).length);
    expect([(await leader.lead()).tree(), leader.setAside()]).toEqual([LOGGED, []]);
    expect((await new Disk(log).follow()).tree()).toEqual(LOGGED);
  });

  it("FS-11 restores a directory that was emptied", async () => {
    const { leader } = await pair({ "uploads/a": "a" }, { listed: ["uploads"] });
    leader.kill();
    fs.rmSync(leader.at("uploads/a"));
    expect((await leader.lead()).tree("uploads")).toEqual({ "uploads/a": "a" });
  });
});

describe("a changed list", () => {
  it("keeps the newest files, also when it is reverted", async () => {
    const log = new FileLog();
    const [leader, follower] = [
      new Disk(log, { "data/up/a": "a", "data/up/b": "b" }),
      new Disk(log),
    ];
    const roll = async (listed: string) => {
      for (const disk of [leader, follower]) {
        disk.stop();
        Object.assign(disk.settings, { listed: [listed] });
      }
      await leader.lead();
      await follower.follow();
    };
    await roll("data/up");
    await roll("./data/");
    leader.write("data/up/a", "changed");
    leader.write("data/up/c", "c");
    fs.rmSync(leader.at("data/up/b"));
    await leader.commit();
    leader.write("data/up/d", "d");
    await leader.commit();
    await roll("data/up");
    expect(leader.tree()).toEqual({ "data/up/a": "changed", "data/up/c": "c", "data/up/d": "d" });
    await expectSame(follower, leader);
    expect([leader.setAside(), (await leader.member.status()).count]).toEqual([[], 3]);
  });
});

it("HO-2 a borrowed lease releases output until it is revoked, and nothing does after the fence", async () => {
  const { leader } = await pair();
  let [leads, confirmations, received] = [true, 0, ""];
  const grantor = new ReadLeaseGrantor({
    isReadable: () => leads,
    isLocallyReadable: () => true,
    view: () => ({ term: 1, commitIndex: 1, lastIndex: 1 }),
    applied: () => ({ term: 1, index: 1 }),
  });
  async function confirmLeadership() {
    confirmations += 1;
    if (!leads) return undefined;
    return { memory: grantor.memory, lent: { grant: grantor.grant(), leftMs: 60_000 } };
  }
  const state = new OutputState();
  const links = new OutputLinks(
    { member: leader.member, host: { confirmLeadership } },
    { token: "t", term: 1, memory: state.memory },
  );
  onTestFinished((await listenLocal(leader.at("socket"), (one) => links.accept(one))).close);
  const socket = await connectLocal(leader.at("socket"));
  socket.on("data", (text) => {
    received += text;
  });
  socket.write(encodeLine(["hello", "t"]) + encodeLine(["claim", { link: 7 }]));
  for (const ticket of [1, 2]) {
    socket.write(encodeLine(["barrier", ticket]));
    await once(socket, "data");
  }
  expect([confirmations, await links.takeClaims(), state.waitedMs]).toEqual([1, [{ link: 7 }], 0]);
  leads = false;
  grantor.check();
  socket.write(encodeLine(["barrier", 3]));
  await until("it has asked twice more", async () => confirmations >= 3);
  expect(state.waitedMs).toBeGreaterThan(0);
  state.fence();
  leads = true;
  await until("the barrier has ended", async () => state.waitedMs === 0);
  links.end();
  await once(socket, "close");
  expect(received).toBe(encodeLine(["barrier", 1, null]) + encodeLine(["barrier", 2, null]));
});

it("an idle member pauses while a command runs there", async () => {
  const { leader, follower } = await pair({ "data/a": "old" });
  follower.isLeader = true;
  leader.write("data/a", "new");
  await leader.commit();
  await until("it has noticed", async () => (await follower.member.status()).pending > 0);
  await sleep(FILE_LIMITS.tickMs);
  expect(follower.tree()).toEqual({ "data/a": "old" });
  follower.isLeader = false;
  await until("it continues", async () => follower.tree()["data/a"] === "new");
});
