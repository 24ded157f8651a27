/** An instance of an application with several stores, whose tasks make one system call at a time. */

import fs from "node:fs";
import path from "node:path";
import { crc32 } from "node:zlib";
import Database from "better-sqlite3";
import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import { FILE_CHUNK_BYTES } from "../../../pkg/sqlite/format/files.ts";
import type { Machine } from "./machine.ts";
import { inodeOf, raw, type SystemCalls } from "./system-calls.ts";

const PLAIN = ["a", "b", "c", "d/a", "d/b", "volume/a"];
/** These stay open: a store that is written in place, a log, and a mapped file. */
export const [STORE, LOG, MAPPED] = ["store", "log", "mapped"];
/** Only a process outside the application writes it. */
export const FOREIGN = "foreign";
const DATABASE = "main.db";
const DATABASE_FILES = ["", "-wal", "-shm"].map((suffix) => DATABASE + suffix);
/** Two chunks, so that a write can fall inside its reading. */
const STORE_BYTES = FILE_CHUNK_BYTES + 100;

export const isPlain = (name: string): boolean => ![FOREIGN, ...DATABASE_FILES].includes(name);

const checksumOf = (file: string, _inode: number): string =>
  crc32(raw.readFileSync(file)).toString(36);

/**
 * What an application would find in the listed directory, apart from its database.
 * The names are relative to it.
 */
function filesOf(directory: string, sumOf = checksumOf, below = ""): string[] {
  const names = raw.readdirSync(path.join(directory, below));
  return names.flatMap((name) => {
    const relative = path.join(below, name);
    if (name.startsWith(".nornic") || !isPlain(relative)) return [];
    const file = path.join(directory, relative);
    const stats = raw.lstatSync(file);
    return stats.isDirectory()
      ? filesOf(directory, sumOf, relative)
      : `${relative}=${sumOf(file, stats.ino)}`;
  });
}

function rowsOf(database: Database.Database): string {
  const hasTable = database.prepare("SELECT 1 FROM sqlite_schema").get();
  const sum = "SELECT count(*) || '/' || total(n) FROM t";
  return hasTable ? (database.prepare(sum).pluck().get() as string) : "none";
}

/** The state of a disk on which no instance runs, as SQLite and the application would read it. */
export function stateOfDisk(machine: Machine, scratch: string): string {
  const directory = machine.at("data");
  if (!raw.existsSync(directory)) return "rows=none";
  for (const name of DATABASE_FILES) {
    const [from, to] = [directory, scratch].map((one) => path.join(one, name));
    raw.rmSync(to, { force: true });
    if (raw.existsSync(from) && !name.endsWith("-shm")) raw.copyFileSync(from, to);
  }
  const database = new Database(path.join(scratch, DATABASE));
  try {
    const check = database.pragma("integrity_check", { simple: true });
    return [...filesOf(directory).sort(), `rows=${check === "ok" ? rowsOf(database) : check}`].join(
      " ",
    );
  } catch (error) {
    return String(error);
  } finally {
    database.close();
  }
}

type Task = (this: Application) => Iterable<void>;

export class Application {
  readonly #machine: Machine;
  readonly #calls: SystemCalls;
  readonly #random: SeededRandom;
  readonly #hasMapping: boolean;
  readonly #open = new Map<string, number>();
  /** By the times of a file, which each write replaces. */
  readonly #checksums = new WeakMap<object, string>();
  #database: Database.Database | undefined;
  #rows: string | undefined;

  /** @param rows - those of the database that it finds */
  constructor(
    machine: Machine,
    calls: SystemCalls,
    random: SeededRandom,
    rows: string,
    hasMapping: boolean,
  ) {
    this.#hasMapping = hasMapping;
    this.#machine = machine;
    this.#calls = calls;
    this.#random = random;
    this.#rows = rows;
  }

  get state(): string {
    const sumOf = (file: string, inode: number): string => {
      const version = file.endsWith(MAPPED) ? undefined : this.#machine.times.get(inode);
      return this.#checksums.getOrInsertComputed(version ?? {}, () => checksumOf(file, inode));
    };
    return [...filesOf(this.#machine.at("data"), sumOf).sort(), `rows=${this.#rows}`].join(" ");
  }

  /** The calls with which it starts. Anything else can happen at each `yield`. */
  *start(): Iterable<void> {
    for (const name of ["d", "volume"])
      yield void fs.mkdirSync(this.#at(name), { recursive: true });
    for (const name of ["volume/kept", STORE, MAPPED])
      if (!fs.existsSync(this.#at(name)))
        yield fs.writeFileSync(this.#at(name), this.#bytes(name === STORE ? STORE_BYTES : 100));
    this.#open.set(STORE, this.#openFile(STORE, "r+"));
    yield void this.#open.set(LOG, this.#openFile(LOG, "a"));
    yield this.#sql(() => {
      this.#database = new Database(this.#at(DATABASE));
      this.#database.exec(`PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 8;
        PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS t (n, filler)`);
    });
  }

  /** The calls of one request. */
  request(): Iterable<void> {
    const tasks: Task[] = [this.#commit, this.#commit, this.#save, this.#upload, this.#checkpoint];
    tasks.push(this.#rotate, this.#merge, this.#moveTree, this.#writeToMemory, this.#append);
    return this.#random.pick(tasks).call(this);
  }

  /** A write of a background task, which no client waits for. */
  writeStore(offset: number): void {
    fs.writeSync(this.#open.get(STORE) as number, this.#bytes(4), 0, 4, offset);
  }

  /** Leaves the files as they are, although SQLite would tidy its own when it is closed. */
  kill(): void {
    const files = DATABASE_FILES.map((name) => this.#at(name)).filter((one) => raw.existsSync(one));
    const kept = this.#database ? files.map((file) => [file, raw.readFileSync(file)] as const) : [];
    for (const [file] of kept) raw.linkSync(file, `${file}.kept`);
    this.#database?.close();
    for (const [file, bytes] of kept) {
      raw.writeFileSync(`${file}.kept`, bytes);
      raw.rmSync(file, { force: true });
      raw.renameSync(`${file}.kept`, file);
    }
    for (const descriptor of this.#machine.descriptors) raw.closeSync(descriptor);
    this.#machine.descriptors.clear();
    this.#machine.mapped.clear();
  }

  #at(name: string): string {
    return this.#machine.at(`data/${name}`);
  }

  #bytes(count: number): Buffer {
    return Buffer.alloc(count, this.#random.bytes(13));
  }

  #openFile(name: string, flags: string): number {
    const descriptor = fs.openSync(this.#at(name), flags);
    this.#machine.descriptors.add(descriptor);
    return descriptor;
  }

  #close(descriptor: number): void {
    this.#machine.descriptors.delete(descriptor);
    raw.closeSync(descriptor);
  }

  #plain(): string {
    return this.#random.pick(PLAIN);
  }

  /** SQLite's own calls are one step. Its index is mapped, and gives no event. */
  #sql(run: () => void): void {
    const look = (name: string) =>
      raw.existsSync(this.#at(name)) ? crc32(raw.readFileSync(this.#at(name))) : undefined;
    const before = DATABASE_FILES.map(look);
    run();
    this.#rows = rowsOf(this.#database as Database.Database);
    for (const [at, name] of DATABASE_FILES.entries()) {
      if (before[at] === undefined) this.#calls.linked(this.#machine, this.#at(name), true);
      if (look(name) !== before[at] && !name.endsWith("-shm"))
        this.#calls.written(this.#machine, this.#at(name));
    }
  }

  *#commit(): Iterable<void> {
    const row = [this.#random.below(1_000), this.#bytes(this.#random.pick([10, 10, 9_000]))];
    yield this.#sql(() => this.#database?.prepare("INSERT INTO t VALUES (?, ?)").run(row));
  }

  *#save(): Iterable<void> {
    const [name, isAtomic] = [this.#plain(), this.#random.chance(1, 2)];
    const temporary = isAtomic ? `${name}.new` : name;
    const descriptor = this.#openFile(temporary, "w");
    yield;
    yield void fs.writeSync(descriptor, this.#bytes(20));
    this.#close(descriptor);
    yield* this.#rename(temporary, name);
  }

  /** A stream, wherever its file has been renamed to. It may end with a row that names the file. */
  *#upload(): Iterable<void> {
    const descriptor = this.#openFile(this.#plain(), "w");
    yield;
    for (let count = this.#random.below(5); count >= 0; count -= 1)
      yield void fs.writeSync(descriptor, this.#bytes(this.#random.pick([3_000, 3_000, 90_000])));
    this.#close(descriptor);
    if (this.#random.chance(1, 2)) yield* this.#commit();
  }

  /** Moves a journal's content into the large open file, as DuckDB does. */
  *#checkpoint(): Iterable<void> {
    const descriptor = this.#open.get(STORE) as number;
    const bytes = this.#bytes(this.#random.pick([10, 10, 5_000, 20_000]));
    yield fs.writeFileSync(this.#at("store.journal"), bytes);
    const offset = this.#random.below(raw.fstatSync(descriptor).size);
    yield void fs.writeSync(descriptor, bytes, 0, bytes.length, offset);
    yield fs.rmSync(this.#at("store.journal"), { force: true });
  }

  *#append(): Iterable<void> {
    const bytes = this.#bytes(this.#random.pick([30, 3_000]));
    yield void fs.writeSync(this.#open.get(LOG) as number, bytes);
  }

  *#rotate(): Iterable<void> {
    const [current, previous] = [this.#plain(), this.#plain()];
    yield* this.#rename(previous, this.#plain());
    yield* this.#rename(current, previous);
  }

  /** Replaces files by one that is larger. */
  *#merge(): Iterable<void> {
    yield fs.writeFileSync(this.#at("merged"), this.#bytes(40_000));
    for (const name of PLAIN.slice(0, 3)) yield fs.rmSync(this.#at(name), { force: true });
  }

  /** Creates more events than a short queue holds. */
  *#moveTree(): Iterable<void> {
    yield fs.rmSync(this.#at("old"), { force: true, recursive: true });
    fs.mkdirSync(this.#at("new"), { recursive: true });
    for (let at = this.#random.below(12); at > 0; at -= 1)
      yield fs.writeFileSync(this.#at(`new/${at}`), this.#bytes(5));
    if (!fs.existsSync(this.#at("old"))) yield* this.#rename("new", "old");
  }

  /** The first request maps the file. Only its write sets the time, and none gives an event. */
  *#writeToMemory(): Iterable<void> {
    if (!this.#hasMapping) return;
    const descriptor = this.#open.getOrInsertComputed(MAPPED, () => this.#openFile(MAPPED, "r+"));
    if (!this.#machine.mapped.has(descriptor)) this.#calls.touched(this.#machine, this.#at(MAPPED));
    this.#machine.mapped.add(descriptor);
    yield void raw.writeSync(descriptor, this.#bytes(8), 0, 8, 0);
  }

  *#rename(from: string, to: string): Iterable<void> {
    if (from !== to && inodeOf(this.#at(from))) fs.renameSync(this.#at(from), this.#at(to));
    yield;
  }
}
