/** Members of the replicated files in the test's thread, on real disks and one real writer. */

import fs from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished } from "vitest";
import { FileMember } from "../../../pkg/files/thread/member.ts";
import { LEVEL_FLOOR } from "../../../pkg/replication/ports/format-level.ts";
import { stoppedReplica } from "../../../pkg/sqlite/replica/stopped-replica.ts";
import { Entries } from "../../contract/entries.ts";
import { scratchDirectory } from "./cluster.ts";
import { command, Replica } from "./replica.ts";

export class FileLog {
  readonly replica = new Replica();
  entries = new Entries();
  sentBytes = 0;
  mayBeCorrupt = false;
  /** Runs before each entry is applied, and may throw or wait. */
  beforeSend = (_entry) => {};

  constructor(level = LEVEL_FLOOR) {
    onTestFinished(async () => {
      const findings = await this.scrub().finally(() => this.replica.destroy());
      // A wrong digest in an entry would make every replica of a cluster count as corrupt.
      if (!this.mayBeCorrupt) expect(findings).toEqual([]);
    });
    this.replica.apply([this.entries.level(level)]);
  }

  async scrub(): Promise<readonly string[]> {
    return (await stoppedReplica(this.replica.file).content.check()).other;
  }

  run(one) {
    const [result] = this.replica.apply([this.entries.plain(one)]);
    return result.ok ? JSON.parse(result.value)[1] : result.message;
  }

  async send(entry, bytes) {
    await this.beforeSend(entry);
    this.sentBytes += bytes.length;
    return this.run(command(["files", entry], bytes.length > 0 ? bytes : undefined));
  }
}

export class Disk {
  log: FileLog;
  readonly settings;
  readonly directory = fs.realpathSync(scratchDirectory());
  /** A test of an upgrade sets the class of another release. */
  Member = FileMember;
  member: FileMember | undefined;
  /** Why its instances were ended. */
  readonly failures: string[] = [];
  /** What it has found corrupt, in the replica or on this disk. */
  readonly corruptions: string[] = [];
  /** The test's thread is the application, so a suspension only counts. Other tests spawn `writers`. */
  writers = {
    pids: () => (this.isLeader ? [process.pid] : []),
    mappingsSignature: () => "",
    suspend: () => void this.suspensions++,
  };
  suspensions = 0;
  /** The changes that only a scan has found. A test that causes one must remove it from here. */
  readonly missed: string[] = [];
  isLeader = false;

  constructor(log: FileLog, files: Readonly<Record<string, string>> = {}, settings = {}) {
    this.log = log;
    this.settings = settings;
    for (const [name, text] of Object.entries(files)) this.write(name, text);
    onTestFinished(() => {
      this.stop();
      expect(this.missed).toEqual([]);
    });
  }

  at(name: string): string {
    return path.join(this.directory, name);
  }

  write(name: string, content: string | Buffer): void {
    fs.mkdirSync(path.dirname(this.at(name)), { recursive: true });
    fs.writeFileSync(this.at(name), content);
  }

  open(): FileMember {
    const dataDir = this.at("data/app.db.nornic");
    const setup = {
      ...{ directory: this.directory, listed: ["data"], local: [], ownPaths: [], reserveBytes: 0 },
      ...{ database: this.at("data/app.db"), dataDir, replicationDir: `${dataDir}/replication` },
      replica: this.log.replica.file,
      ...this.settings,
    };
    const send = (entry, bytes) => this.log.send(entry, bytes);
    const host = {
      send,
      async resume(pids) {
        for (const pid of pids) process.kill(pid, "SIGCONT");
      },
      fail: (cause) => this.failures.push(cause),
      restart: () => this.failures.push("restart"),
      reportCorruption: (finding) => this.corruptions.push(finding),
      async whenReadable() {},
      report() {},
      log: (level, event, message) => {
        if (event === "file_corrupt") this.corruptions.push(message);
        if (event === "file_change_missed") this.missed.push(message);
        if (level === "error") throw new Error(message);
      },
    };
    this.member ??= new this.Member(setup, host, this.writers);
    return this.member;
  }

  /** Prepares an instance, as the leader does. */
  async lead(): Promise<this> {
    const member = this.open();
    this.isLeader = false;
    const roots = await member.newRoots();
    if (roots.length > 0) {
      await member.seed(roots, 1);
      await member.markSeeded(roots, 1);
    }
    await member.start(1);
    this.isLeader = true;
    return this;
  }

  async follow(): Promise<this> {
    this.isLeader = false;
    await this.open().idle();
    await this.drain();
    return this;
  }

  drain(): Promise<number> {
    return this.open().drain({ scans: true });
  }

  commit(): Promise<void> {
    return this.open().barrier("commit");
  }

  /** Stops the node without a last cut. */
  kill(): void {
    this.stop(true);
  }

  stop(hasInstance = false): void {
    this.member?.close(hasInstance);
    this.member = undefined;
  }

  async logged(): Promise<string[]> {
    return (await this.open().list()).map((one) => one.path);
  }

  /** The content of each set-aside file, by its former path. */
  setAside(): string[] {
    return this.open()
      .listSetAside()
      .map(({ path, file }) => `${path}: ${fs.readFileSync(file, "utf8")}`);
  }

  /** What is in and below a directory, without the node's own files. */
  tree(name = "data", withAttributes = false): Record<string, string> {
    const stats = fs.lstatSync(this.at(name), { throwIfNoEntry: false });
    if (stats === undefined || /\.nornic/.test(name)) return {};
    if (stats.isSymbolicLink()) return { [name]: `-> ${fs.readlinkSync(this.at(name))}` };
    const attributes = withAttributes ? ` ${stats.mode} ${Math.round(stats.mtimeMs)}` : "";
    if (stats.isFile()) return { [name]: fs.readFileSync(this.at(name), "latin1") + attributes };
    const below = fs
      .readdirSync(this.at(name))
      .map((one) => this.tree(`${name}/${one}`, withAttributes));
    return Object.assign(withAttributes ? { [name]: `directory ${stats.mode}` } : {}, ...below);
  }
}

export async function pair(files = {}, settings = {}) {
  const log = new FileLog();
  const leader = await new Disk(log, files, settings).lead();
  return { log, leader, follower: await new Disk(log, {}, settings).follow() };
}

/** Makes the stopped member's record that of another boot. */
export function reboot(disk: Disk, boot = {}): void {
  const record = new Database(disk.at("data/app.db.nornic/replicated-files/record.db"));
  const last = JSON.parse(
    record.prepare("SELECT value FROM state WHERE name = 'boot'").get().value,
  );
  const value = JSON.stringify({ ...last, id: "earlier", ...boot });
  record.prepare("UPDATE state SET value = ? WHERE name = 'boot'").run(value);
  record.close();
}
