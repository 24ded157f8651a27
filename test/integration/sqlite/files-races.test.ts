/** What happens between two steps of a cut. Each case acts from within such a step. */

import { randomBytes } from "node:crypto";
import fs from "node:fs";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import { SetAside } from "../../../pkg/files/disk/set-aside.ts";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { PathReader } from "../../../pkg/files/thread/leader/path-reader.ts";
import { isRacy } from "../../../pkg/files/thread/shared/record.ts";
import { FULL, isDiskRefusal } from "../../../pkg/replication/core/disk-conditions.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import { FILE_CHUNK_BYTES as CHUNK } from "../../../pkg/sqlite/format/files.ts";
import { requires } from "../../harness/prerequisites.ts";
import { override } from "../../simulation/accidents/override.ts";
import { Disk, FileLog } from "../../support/sqlite/file-members.ts";

const limit = (limits) => onTestFinished(override(FILE_LIMITS, limits));

async function leaderOf(files = {}, settings = {}) {
  const log = new FileLog();
  const leader = await new Disk(log, files, settings).lead();
  const successor = async () => {
    const disk = await new Disk(log, {}, settings).follow();
    disk.stop();
    return disk.tree();
  };
  const faults = async () => (await leader.open().status()).faults.map(({ path }) => path).sort();
  return { log, leader, successor, faults };
}

/** Calls `act` after each reading of a path, until the test ends. */
function afterReading(act: (name: string) => void): void {
  const { read } = PathReader.prototype;
  const members = {
    async read(at, ...rest) {
      const reading = await read.call(this, at, ...rest);
      act(at.path);
      return reading;
    },
  };
  onTestFinished(override(PathReader.prototype, members));
}

it.each([["data"], ["data/a"]])(
  "FS-4 %s is logged although no event of a barrier arrives",
  requires("linux"),
  async (listed) => {
    const log = new FileLog();
    const leader = new Disk(log, { "data/a": "old" }, { listed: [listed] });
    // Its file cannot be created, as its watch cannot at the system's limit.
    fs.mkdirSync(leader.at("data/app.db.nornic/replicated-files/barrier"), { recursive: true });
    await leader.lead();
    leader.write("data/a", "new");
    await leader.commit();
    expect((await leader.open().status()).faults).toEqual([]);
    expect((await new Disk(log, {}, { listed: [listed] }).follow()).tree()).toEqual({
      "data/a": "new",
    });
  },
);

it(
  "FS-4 a file that an outside program touches once is in the cut",
  requires("linux"),
  async () => {
    const { leader, successor, faults } = await leaderOf();
    let touches = 1;
    afterReading((name) => {
      if (name !== "outside") return;
      leader.write("data/outside", randomBytes(8));
      if (leader.suspensions === 3 && touches-- > 0) fs.chmodSync(leader.at("data/own"), 0o600);
    });
    for (const name of ["outside", "own"]) leader.write(`data/${name}`, "acknowledged");
    await leader.commit();
    expect(await faults()).toEqual(["data/outside"]);
    expect(await successor()).toEqual({
      "data/own": "acknowledged",
      "data/outside": expect.any(String),
    });
  },
);

it(
  "FS-4 a busy file is no problem once the outside program has ended",
  requires("linux"),
  async () => {
    const { leader, faults } = await leaderOf();
    let writesUntil = Number.POSITIVE_INFINITY;
    afterReading((name) => {
      if (name === "a" && leader.suspensions <= writesUntil) leader.write("data/a", randomBytes(8));
    });
    leader.write("data/a", "first");
    await leader.commit();
    expect(await faults()).toEqual(["data/a"]);
    // From now on only the application writes, which a suspension stops.
    writesUntil = leader.suspensions;
    await leader.commit();
    expect([await faults(), await leader.logged()]).toEqual([[], ["data/a"]]);
  },
);

it(
  "FS-10 a rotation is in the cut although an outside program keeps touching the file",
  requires("linux"),
  async () => {
    const { leader, successor, faults } = await leaderOf({ "data/log": "first" });
    let isTouched = true;
    afterReading((name) => {
      if (name === "log.1" && isTouched) fs.chmodSync(leader.at("data/log.1"), 0o600);
    });
    fs.renameSync(leader.at("data/log"), leader.at("data/log.1"));
    leader.write("data/log", "second");
    await leader.commit();
    expect(await faults()).toEqual(["data/log.1"]);
    expect(await successor()).toEqual({ "data/log": "second", "data/log.1": "first" });
    isTouched = false;
    await leader.commit();
    expect(await faults()).toEqual([]);
  },
);

it.each([
  ["is read again until it is undisturbed", 10],
  ["ends the instance if it never is", Number.POSITIVE_INFINITY],
])("FS-9 a database that an outside program writes %s", async (_, suspensions) => {
  const { leader, successor } = await leaderOf({ "data/a": "old" });
  const database = new Database(leader.at("data/db"));
  onTestFinished(() => void database.close());
  afterReading((name) => {
    if (name === "db" && leader.suspensions < suspensions)
      database.exec("INSERT INTO t VALUES (1)");
  });
  database.exec("CREATE TABLE t (v)");
  leader.write("data/a", "new");
  const outcome = await leader.commit().catch(({ message }) => message);
  if (suspensions === 10) expect([outcome, await successor()]).toEqual([undefined, leader.tree()]);
  else {
    expect(outcome).toMatch(/data\/db.* cannot be replicated \(a program outside/);
    expect([leader.failures.length, await successor()]).toEqual([1, { "data/a": "old" }]);
  }
});

it("FS-4 an entry that a full disk has left in doubt does not follow a later barrier", async () => {
  limit({ retryMs: 1 });
  const { log, leader } = await leaderOf();
  const send = log.send.bind(log);
  let undecided: Parameters<FileLog["send"]> | undefined;
  const decide = async () => undecided && send(...undecided);
  log.send = async (...entry) => {
    if (undecided) throw new ReplicationError("OVERLOADED", FULL);
    undecided = entry;
    throw new ReplicationError("COMMIT_UNKNOWN", "no quorum");
  };
  leader.write("data/a", "deleted later");
  expect(await leader.open().barrier("response").catch(isDiskRefusal)).toBe(true);
  log.send = (...entry) => decide().then(() => send(...entry));
  fs.rmSync(leader.at("data/a"));
  await leader.commit();
  await decide();
  expect(await leader.logged()).toEqual([]);
});

it("FS-4 the staged chunks of a file do not stand for its next content", async () => {
  const { leader, successor } = await leaderOf();
  leader.write("data/log", randomBytes(2 * CHUNK));
  await leader.open().stage(leader.at("data/log"));
  const next = randomBytes(2 * CHUNK);
  leader.write("data/log", next);
  await leader.commit();
  expect((await successor())["data/log"] === next.toString("latin1")).toBe(true);
});

it("FS-4 a stamp is in doubt also if the file changed late in a long cut", () => {
  const stamp = { text: "8 1 2", changedMs: Date.now() };
  expect(isRacy(stamp, Date.now() - 60_000)).toBe(true);
});

it(
  "a stop resumes the suspended processes before its thread can end",
  requires("linux"),
  async () => {
    const { leader } = await leaderOf();
    const kill = vi.spyOn(process, "kill");
    onTestFinished(() => kill.mockRestore());
    leader.writers.suspend = (stopped) => {
      stopped.add(process.pid);
      leader.suspensions += 1;
    };
    let signals: unknown[] = [];
    afterReading(() => {
      if (leader.member === undefined) return;
      if (leader.suspensions === 0) return leader.write("data/a", randomBytes(8));
      leader.kill();
      signals = [...kill.mock.calls];
    });
    leader.write("data/a", "first");
    await expect(leader.commit()).rejects.toThrow(/no longer leads/);
    expect(signals).toEqual([[process.pid, "SIGCONT"]]);
  },
);

it("FS-1 a member supplies no file that another has supplied meanwhile", async () => {
  limit({ seededFilesMax: 1 });
  const log = new FileLog();
  await new Disk(log, { "data/a": "a" }).open().seed(["data"], undefined);
  const late = new Disk(log, { "data/b": "b", "data/key": "late" });
  log.beforeSend = async () => {
    log.beforeSend = () => {};
    await new Disk(log, { "data/key": "first" }).open().seed(["data"], undefined);
  };
  expect((await late.lead()).tree()).toMatchObject({ "data/b": "b", "data/key": "first" });
  expect(late.setAside()).toEqual(["data/key: late"]);
});

it("FS-1 a publication replaces no version that it has not kept", async () => {
  const { log, leader, successor } = await leaderOf({ "data/a": "old" });
  const follower = await new Disk(log).follow();
  follower.write("data/a", "edited");
  await follower.drain();
  const { keep } = SetAside.prototype;
  const members = {
    async keep(...args) {
      await keep.apply(this, args);
      leader.write("data/a", "acknowledged");
      await leader.commit();
    },
  };
  onTestFinished(override(SetAside.prototype, members));
  const [set] = (await follower.open().status()).setAside;
  await expect(follower.open().publish(set, [])).rejects.toThrow(/changed in the log meanwhile/);
  expect(await successor()).toEqual({ "data/a": "acknowledged" });
});
