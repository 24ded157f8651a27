/** Members under `run` with a directory each, whose application commits and times on request. */
import { type ChildProcess, execFile } from "node:child_process";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { send, startApplication, stop } from "../application/example.ts";
import { benchCluster, type Environment } from "../support/processes.ts";

const START_MS_MAX = 900_000;
const APPLICATION = `const db = require("better-sqlite3")("app.db");
db.exec("CREATE TABLE IF NOT EXISTS t (v)");
const insert = db.prepare("INSERT INTO t VALUES (1)");
require("http").createServer((request, response) => {
  const times = Array.from({ length: Number(request.url.slice(1)) }, () => {
    const startMs = performance.now();
    insert.run();
    return performance.now() - startMs;
  });
  response.end(JSON.stringify(times));
}).listen(process.env.PORT, "127.0.0.1");
const fs = require("fs"), { randomBytes } = require("crypto");`;

export interface MemberOptions {
  /** Code that the application runs at its start. It has `fs` and `randomBytes`. */
  readonly workload?: string;
  readonly settings?: Environment;
}

export class Member {
  process: ChildProcess | undefined;
  readonly directory: string;
  readonly #env: Environment;

  constructor(directory: string, env: Environment, workload = "") {
    this.directory = directory;
    this.#env = { ...env, NORNICDB_SQLITE_FILE: "app.db" };
    mkdirSync(path.join(directory, "uploads"), { recursive: true });
    symlinkSync(path.resolve("node_modules"), path.join(directory, "node_modules"));
    writeFileSync(path.join(directory, "app.cjs"), APPLICATION + workload);
  }

  get dataDir(): string {
    return this.#env.NORNICDB_DATA_DIR as string;
  }

  start(): void {
    const program = path.resolve("dist/cmd/nornic-replication/main.js");
    const args = [program, "run", "--", process.execPath, "app.cjs"];
    this.process = startApplication(args, this.directory, this.#env);
  }

  async stop(): Promise<void> {
    if (this.process !== undefined) await stop(this.process, "SIGTERM");
  }

  /** @returns the time of each commit, or undefined if the application does not run here */
  async commit(count: number): Promise<number[] | undefined> {
    const response = await fetch(`http://127.0.0.1:${this.#env.PORT}/${count}`).catch(() => {});
    return response?.json() as Promise<number[]> | undefined;
  }

  async admin<T>(route: string): Promise<T> {
    const port = Number(this.#env.NORNICDB_ADMIN_ADDR?.split(":")[1]);
    return JSON.parse((await send(port, route)) ?? "{}");
  }

  async nornicctl(...args: string[]): Promise<void> {
    const env = { ...process.env, ...this.#env };
    const program = path.resolve("dist/cmd/nornicctl/main.js");
    await promisify(execFile)(process.execPath, [program, ...args], { cwd: this.directory, env });
  }

  /** A number from a file in `/proc` of the node's process. */
  proc(file: string, pattern: RegExp): number {
    return Number(pattern.exec(readFileSync(`/proc/${this.process?.pid}/${file}`, "utf8"))?.[1]);
  }
}

export async function createMembers(
  home: string,
  count: number,
  files = "",
  { workload, settings }: MemberOptions = {},
): Promise<Member[]> {
  const ids = ["a", "b", "c"].slice(0, count);
  const topology =
    count === 1 ? ({ mode: "standalone" } as const) : ({ mode: "raft", voters: ids } as const);
  const cluster = await benchCluster(home, ids, topology, settings);
  const ports = await freePorts(2 * count);
  return ids.map((id, at) => {
    const own = { PORT: `${ports[2 * at]}`, NORNICDB_ADMIN_ADDR: `127.0.0.1:${ports[2 * at + 1]}` };
    const env = { ...cluster.environmentOf(id), ...own, ...(files && { NORNICDB_FILES: files }) };
    return new Member(path.join(home, `${id}.app`), env, workload);
  });
}

export function bytesIn(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const sizeOf = (name: string): number =>
    statSync(path.join(directory, name), { throwIfNoEntry: false })?.size ?? 0;
  return names.reduce((sum, name) => sum + sizeOf(name), 0);
}

export async function activeOf(members: readonly Member[]): Promise<Member> {
  for (const startMs = performance.now(); performance.now() - startMs < START_MS_MAX;) {
    for (const member of members) if (await member.commit(0)) return member;
    await sleep(20);
  }
  throw new Error("the application has not started");
}
