import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import { stampOf, statOf } from "../../../pkg/files/disk/read-disk.ts";
import { problemsOf } from "../../../pkg/files/node/problems.ts";
import { failureOf } from "../../../pkg/replication/health/verdict.ts";
import { Disk, FileLog } from "../../support/sqlite/file-members.ts";

const FILE = "data/file";
const IN_CHUNK = 270_000;
const IN_BLOCK = 8_200;
const ORIGINAL = ".".repeat(IN_CHUNK).concat("in a chunk").padEnd(300_000, ".");

function writeAt(disk: Disk, offset: number, text: string): void {
  const descriptor = fs.openSync(disk.at(FILE), "r+");
  fs.writeSync(descriptor, text, offset);
  fs.closeSync(descriptor);
}

const textOf = (disk: Disk) => fs.readFileSync(disk.at(FILE), "latin1").replace(/\.+/g, ".");

/** Two members with a replica each, and a file that was patched once. */
async function patchedPair(level: number) {
  const [log, copy] = [new FileLog(level), new FileLog(level)];
  const send = log.send.bind(log);
  const failures: Error[] = [];
  log.send = async (entry, bytes) => {
    await copy.send(entry, bytes).catch((error) => failures.push(error));
    return send(entry, bytes);
  };
  const leader = await new Disk(log, { [FILE]: ORIGINAL }).lead();
  const follower = await new Disk(copy).follow();
  const write = (offset: number, text: string) => {
    writeAt(leader, offset, text);
    return leader.commit();
  };
  await write(IN_BLOCK, "in a block");
  await follower.drain();
  return { log, copy, leader, follower, failures, write };
}

function corruptReplica(disk: Disk, text: string): void {
  const change = `SET bytes = CAST(replace(bytes, '${text}', '${text.slice(0, -1)}#') AS BLOB)`;
  disk.log.mayBeCorrupt = true;
  disk.member?.closeReplica();
  new Database(disk.log.replica.file)
    .exec(`UPDATE _nornic_file_data ${change}; UPDATE _nornic_file_pieces ${change}`)
    .close();
}

/** A failing disk changes no time of the file, so the member's record gets the new stamp. */
function corruptDisk(disk: Disk, text: string): void {
  disk.stop();
  writeAt(disk, fs.readFileSync(disk.at(FILE)).indexOf(text), "#");
  const stamp = stampOf(disk.at(FILE), statOf(disk.at(FILE))).text;
  new Database(disk.at("data/app.db.nornic/replicated-files/record.db"))
    .exec(`UPDATE files SET json = json_set(json, '$.stamp', '${stamp}') WHERE path = 'file'`)
    .close();
}

const CASES = [14, 15].flatMap((level) => [
  [level, "in a block", IN_BLOCK] as const,
  [level, "in a chunk", IN_CHUNK] as const,
]);

it.each(CASES)(
  "FS-13 at level %i, a scrub and a patch find a changed byte %s, and a snapshot repairs it",
  async (level, text, offset) => {
    const { log, copy, leader, follower, failures, write } = await patchedPair(level);
    corruptReplica(follower, text);
    expect([await log.scrub(), await copy.scrub()]).toEqual([
      [],
      [expect.stringMatching(/corrupt/)],
    ]);
    await write(offset + 20, "next");
    expect(failures).toMatchObject([{ code: "STORAGE_DAMAGED" }]);
    await copy.replica.restoreFrom(log.replica);
    follower.member?.closeReplica();
    await follower.drain();
    expect([await copy.scrub(), textOf(follower)]).toEqual([[], textOf(leader)]);
  },
);

it.each([14, 15])(
  "FS-13 at level %i, a member writes no block from its corrupt replica",
  async (level) => {
    const { log, copy, leader, follower, write } = await patchedPair(level);
    follower.stop();
    await write(100_000, "a later block");
    corruptReplica(follower, "a later block");
    await follower.follow();
    expect(textOf(follower)).toBe(".in a block.in a chunk.");
    expect(follower.corruptions).toContainEqual(expect.stringMatching(/replica .* is corrupt/));
    const [problem] = problemsOf(await follower.open().status(), {});
    expect(failureOf("application", [problem])?.code).toBe("files_unwritable");
    expect(JSON.stringify(problem)).toMatch(/is corrupt.*snapshot/);
    expect(JSON.stringify(problem)).not.toMatch(/space/);
    await expect(follower.lead()).rejects.toThrow(/is corrupt/);

    await follower.follow();
    await copy.replica.restoreFrom(log.replica);
    follower.member?.closeReplica();
    await follower.drain();
    expect([textOf(follower), follower.setAside()]).toEqual([textOf(leader), []]);
    expect((await follower.open().status()).faults).toEqual([]);
  },
);

it("FS-13 a patch does not keep a corrupt block of an idle member's disk", async () => {
  const { leader, follower, write } = await patchedPair(14);
  corruptDisk(follower, "in a block");
  await write(IN_BLOCK + 20, "next");
  await follower.follow();
  expect(follower.corruptions).toEqual([expect.stringMatching(/data\/file .* written again/)]);
  expect([textOf(follower), follower.setAside()]).toEqual([textOf(leader), []]);
});

it("FS-13 a start replaces a patched file that differs from its digest, and does not publish it", async () => {
  const { copy, leader, follower } = await patchedPair(14);
  corruptDisk(follower, "in a chunk");
  await follower.lead();
  const late = await new Disk(copy).follow();
  expect([textOf(follower), textOf(late)]).toEqual([textOf(leader), textOf(leader)]);
  expect(follower.setAside()).toEqual([]);
});

it.each([0, 1])(
  "FS-13 no instance starts on a corrupt block that lacks a checksum, after %i checks of it",
  async (checks) => {
    const { leader } = await patchedPair(14);
    if (checks > 0) await leader.lead();
    leader.stop();
    corruptReplica(leader, "in a block");
    await expect(leader.lead()).rejects.toThrow(/data\/file differs from its digest/);
    expect(leader.corruptions).toHaveLength(1);
  },
);

it.each([
  ["in a block", IN_BLOCK],
  ["in a chunk", IN_CHUNK],
])("FS-13 a leader computes no patch against a changed byte %s", async (text, offset) => {
  const { copy, leader, write, failures } = await patchedPair(15);
  // A new instance has none of the blocks in memory.
  leader.stop();
  await leader.lead();
  corruptReplica(leader, text);
  await expect(write(offset + 20, "next")).rejects.toThrow(/is corrupt/);
  expect([leader.corruptions.length > 0, failures, await copy.scrub()]).toEqual([true, [], []]);
  // The next instance would otherwise acknowledge writes to a file that is not replicated.
  await expect(leader.lead()).rejects.toThrow(/is corrupt/);
});

it("FS-13 an entry with a wrong digest stops no sound replica", async () => {
  const { log, copy, failures, write } = await patchedPair(15);
  const send = log.send;
  for (const one of [log, copy]) one.mayBeCorrupt = true;
  log.send = (entry, bytes) => {
    const changes = entry.changes.map((one) => ({
      ...one,
      content: { ...one.content, digest: "1" },
    }));
    return send({ ...entry, changes }, bytes);
  };
  await write(IN_BLOCK + 20, "next");
  expect([failures, await copy.scrub()]).toEqual([[], [expect.stringMatching(/its digest/)]]);
});

it.each([
  ["nothing", undefined],
  ["an older file", "older"],
])(
  "FS-5 a file is written again if an unmount has left %s in its place at once",
  async (_, text) => {
    const log = new FileLog();
    await new Disk(log, { [FILE]: "logged" }).lead();
    const follower = new Disk(log);
    const { renameSync } = fs;
    const rename = vi.spyOn(fs, "renameSync").mockImplementationOnce((from, to) => {
      renameSync(from, to);
      fs.rmSync(to);
      if (text !== undefined) fs.writeFileSync(to, text);
    });
    onTestFinished(() => {
      rename.mockRestore();
      syncBuiltinESMExports();
    });
    syncBuiltinESMExports();
    await follower.open().idle();
    // A running member also gets an event, which an unmount does not give.
    if (text === undefined) follower.stop();
    await follower.lead();
    expect(follower.tree()).toEqual({ [FILE]: "logged" });
  },
);
