/** Members of the replicated files in the test's thread, on real disks and one real writer. */

import fs from "node:fs";
import path from "node:path";
import { onTestFinished } from "vitest";
import { FileMember } from "../../../pkg/files/thread/member.js";
import { FILES_LEVEL } from "../../../pkg/sqlite/format/files.js";
import { Entries } from "../../contract/entries.js";
import { scratchDirectory } from "./cluster.js";
import { command, Replica } from "./replica.js";

export class FileLog {
  readonly replica = new Replica();
  entries = new Entries();
  sentBytes = 0;
  /** Runs before each entry is applied, and may throw or wait. */
  beforeSend = (_entry) => {};

  constructor() {
    onTestFinished(() => this.replica.destroy());
    this.replica.apply([this.entries.level(FILES_LEVEL)]);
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
  readonly directory = fs.realpathSync(scratchDirectory());
  member: FileMember | undefined;

  constructor(
    public log: FileLog,
    files: Readonly<Record<string, string>> = {},
    readonly settings = {},
  ) {
    for (const [name, text] of Object.entries(files)) this.write(name, text);
    onTestFinished(() => this.stop());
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
    this.member ??= new FileMember(setup, { send, async whenReadable() {}, report() {}, log() {} });
    return this.member;
  }

  /** Prepares an instance, as the leader does. */
  async lead(): Promise<this> {
    const member = this.open();
    const roots = await member.newRoots();
    if (roots.length > 0) {
      await member.seed(roots, 1);
      await member.markSeeded(roots, 1);
    }
    await member.start(1);
    return this;
  }

  async follow(): Promise<this> {
    await this.open().idle();
    await this.open().drain();
    return this;
  }

  commit(): Promise<void> {
    return this.open().barrier([process.pid]);
  }

  stop(): void {
    this.member?.close();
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
