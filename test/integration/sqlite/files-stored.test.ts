import { createHash } from "node:crypto";
import fs from "node:fs";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { withConnection } from "../../../pkg/sqlite/file/connection.ts";
import { LoggedFiles } from "../../../pkg/sqlite/file/file-tables.ts";
import {
  FILE_BLOCK_BYTES as BLOCK,
  FILE_CHUNK_BYTES as CHUNK,
} from "../../../pkg/sqlite/format/files.ts";
import { override } from "../../simulation/accidents/override.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { Disk, FileLog } from "../../support/sqlite/file-members.ts";
import { command } from "../../support/sqlite/replica.ts";

const NAMES = ["a", "b", "c"];
const FIRST = Number(process.env.SIM_SEED ?? 1);
const sumOf = (bytes: Buffer) =>
  `${bytes.length} ${createHash("sha1").update(bytes).digest("hex")}`;

/** Changes the leader's files, and plain buffers in the same way. */
class Writer {
  readonly disk: Disk;
  readonly below: (bound: number) => number;
  readonly buffers = new Map<string, Buffer>();

  constructor(disk: Disk, below: (bound: number) => number) {
    this.disk = disk;
    this.below = below;
  }

  get sums(): Record<string, string> {
    return Object.fromEntries([...this.buffers].map(([name, bytes]) => [name, sumOf(bytes)]));
  }

  change(): void {
    const { buffers, below } = this;
    const [name, other] = [NAMES[below(3)], NAMES[below(3)]];
    const [file, old] = [this.disk.at(`data/${name}`), buffers.get(name)];
    const kind = old === undefined ? 0 : below(16);
    if (kind === 0 || old === undefined) {
      buffers.set(name, this.#bytes(this.#place()));
      fs.writeFileSync(file, buffers.get(name) as Buffer);
    } else if (kind === 1) {
      fs.renameSync(file, this.disk.at(`data/${other}`));
      buffers.delete(name);
      buffers.set(other, old);
    } else if (kind === 2) {
      fs.rmSync(file);
      buffers.delete(name);
    } else if (kind < 6) {
      const size = below(2) ? this.#place() : Math.max(old.length - below(2 * BLOCK), 0);
      fs.truncateSync(file, size);
      buffers.set(name, Buffer.concat([old], size));
    } else {
      const offset = kind < 10 ? old.length : Math.min(this.#place(), old.length);
      const bytes = this.#bytes(1 + below([3, 100, 3 * BLOCK, CHUNK][below(4)]));
      const descriptor = fs.openSync(file, "r+");
      fs.writeSync(descriptor, bytes, 0, bytes.length, offset);
      fs.closeSync(descriptor);
      const now = Buffer.concat([old], Math.max(old.length, offset + bytes.length));
      bytes.copy(now, offset);
      buffers.set(name, now);
    }
  }

  /** Often at the edge of a block or a chunk. */
  #place(): number {
    const { below } = this;
    const inChunk = [0, 0, BLOCK * below(CHUNK / BLOCK), below(CHUNK)][below(4)];
    return Math.max(CHUNK * below(4) + inChunk + [0, 0, 1, -1][below(4)], 0);
  }

  /** Some chunks equal others, in this file or another. */
  #bytes(length: number): Buffer {
    const pattern = Array.from({ length: 251 }, () => this.below(256));
    return this.below(4) ? Buffer.alloc(length, Buffer.from(pattern)) : Buffer.alloc(length);
  }
}

function inLog({ replica }: FileLog): Record<string, string> {
  return withConnection(replica.file, (connection) => {
    const files = new LoggedFiles(connection);
    const sums = NAMES.flatMap((path) => {
      const content = files.get({ root: "data", path })?.content;
      if (content === undefined) return [];
      const read = (_: unknown, number: number) => files.readChunk(content, number);
      const chunks = Array.from({ length: Math.ceil(content.size / CHUNK) }, read);
      return [[path, sumOf(Buffer.concat(chunks))]];
    });
    return Object.fromEntries(sums);
  });
}

function onDisk(disk: Disk): Record<string, string> {
  const names = NAMES.filter((name) => fs.existsSync(disk.at(`data/${name}`)));
  const sumAt = (name: string) => sumOf(fs.readFileSync(disk.at(`data/${name}`)));
  return Object.fromEntries(names.map((name) => [name, sumAt(name)]));
}

/** Repeats entries, at once or later, and checks that no part of a cut takes effect alone. */
function disturb(log: FileLog, below: (bound: number) => number, seen: Set<string>): void {
  const send = log.send.bind(log);
  const sent: Parameters<FileLog["send"]>[] = [];
  log.send = async (entry, bytes) => {
    const isPart = entry.cut?.isLast === false;
    const before = isPart && inLog(log);
    sent.push([entry, bytes]);
    if (below(4) === 0) await send(...sent[below(sent.length)]);
    if (below(4) === 0) await send(entry, bytes);
    const result = await send(entry, bytes);
    if (isPart) seen.add("several parts");
    if (entry.changes.some(({ patch }) => patch?.ranges.length)) seen.add("ranges");
    if (isPart && JSON.stringify(inLog(log)) !== JSON.stringify(before)) seen.add("a visible part");
    return result;
  };
}

function importDatabase(log: FileLog, disks: readonly Disk[], id: string): void {
  const image = new Database(":memory:").exec("CREATE TABLE imported (v)").serialize();
  for (const { member } of disks) member?.closeReplica();
  log.run(command(["stage", id, 0], image));
  expect(log.run(command(["import", id, 1, null]))).toEqual(expect.any(Number));
}

async function run(seed: number, seen: Set<string>): Promise<void> {
  const random = seededRandom(seed);
  const below = (bound: number) => random.below(bound);
  const log = new FileLog(14 + (seed % 2));
  const disks = [await new Disk(log, { "data/kept": "" }).lead(), await new Disk(log).follow()];
  const [leader, follower] = disks;
  const writer = new Writer(leader, below);
  const inodeOf = (name: string) =>
    fs.statSync(follower.at(`data/${name}`), { throwIfNoEntry: false })?.ino;
  disturb(log, below, seen);
  for (let round = 0; round < 24; round += 1) {
    for (let count = below(4); count >= 0; count -= 1) writer.change();
    await leader.commit();
    expect(inLog(log), `seed ${seed}, round ${round}`).toEqual(writer.sums);
    if (round === seed % 24) importDatabase(log, disks, `import${round}`);
    if (below(3) > 0) continue;
    const [inodes, before] = [NAMES.map(inodeOf), onDisk(follower)];
    await follower.drain();
    expect(onDisk(follower), `seed ${seed}, round ${round}`).toEqual(writer.sums);
    for (const [at, name] of NAMES.entries())
      if (inodes[at] === inodeOf(name) && before[name] !== writer.sums[name]) seen.add("in place");
  }
  const late = await new Disk(log).follow();
  expect([onDisk(late), follower.setAside()], `seed ${seed}`).toEqual([writer.sums, []]);
  const findings = [await log.scrub(), ...disks.map(({ corruptions }) => corruptions)];
  expect(findings, `seed ${seed}`).toEqual([[], [], []]);
  for (const name of writer.buffers.keys()) fs.rmSync(leader.at(`data/${name}`));
  await leader.commit();
  // Only a repeated entry can have left a chunk that nothing uses.
  const rows = (from: string) =>
    withConnection(log.replica.file, (one) => one.prepare(`SELECT 1 FROM ${from}`).all().length);
  expect(rows("_nornic_file_chunks WHERE uses != 0"), `seed ${seed}`).toBe(0);
  log.run(command(["files", { source: "sweep", chunks: [], changes: [], sweeps: true }]));
  const tables = ["chunks", "data", "pieces", "parts"].map((name) => `_nornic_file_${name}`);
  expect(tables.map(rows), `seed ${seed}`).toEqual([0, 0, 0, 0]);
  for (const disk of [...disks, late]) disk.stop();
}

it("the replica and a follower have the bytes of any sequence of writes, and keep no others", async () => {
  onTestFinished(override(FILE_LIMITS, { entryBytesMax: 4 * BLOCK, entryChangesMax: 2 }));
  const seen = new Set<string>();
  for (let seed = FIRST; seed < FIRST + runsOf(120); seed += 1) await run(seed, seen);
  expect([...seen].sort()).toEqual(["in place", "ranges", "several parts"]);
});
