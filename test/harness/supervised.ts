/** Members that run under `nornic-replication run`, each in an application directory of its own. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished } from "vitest";
import type { Environment } from "../../cmd/testing/launcher/index.ts";
import { scratchDirectory } from "../support/sqlite/cluster.ts";
import { LAUNCHER, ROOT } from "./nornicd.ts";
import { until } from "./until.ts";

export const LEDGER = ["node", "ledger.cjs"];
/** A minute, because three members and their commands start at once. */
export const POLLS = 1_200;

export class Program {
  readonly child: ChildProcess;
  readonly lines: string[] = [];
  /** The exit code or signal, once every process has closed the output. */
  readonly exited: Promise<number | string>;
  err = "";

  constructor([program, ...args]: readonly string[], cwd: string, settings: Environment) {
    const env = { ...process.env, NORNICDB_SQLITE_FILE: "./app.db", ...settings };
    this.child = spawn(program, args, { cwd, env });
    createInterface({ input: this.child.stdout }).on("line", (line) => this.lines.push(line));
    this.child.stderr.on("data", (data) => (this.err += data));
    this.exited = once(this.child, "close").then(([code, signal]) => signal ?? code);
    onTestFinished(async () => void (await this.signal("SIGKILL")));
  }

  signal(signal: NodeJS.Signals): Promise<number | string> {
    this.child.kill(signal);
    return this.exited;
  }

  /** The rest of each line that begins with the word. */
  printed(word: string): string[] {
    return this.lines.flatMap((line) =>
      line.startsWith(`${word} `) ? [line.slice(word.length + 1)] : [],
    );
  }

  /** Waits for a text on standard output or standard error. */
  async prints(text: string): Promise<void> {
    const output = () => `${this.lines.join("\n")}\n${this.err}`;
    await until(text, async () => this.child.exitCode !== null || output().includes(text), POLLS);
    expect(output()).toContain(text);
  }
}

export class Machine {
  readonly settings: Environment;
  readonly wrapper: readonly string[];
  readonly directory = scratchDirectory();
  /** Every `run` of the machine, oldest first. */
  readonly runs: Program[] = [];

  constructor(
    settings: Environment = {},
    files: Readonly<Record<string, string>> = {},
    wrapper: readonly string[] = [],
  ) {
    this.settings = settings;
    this.wrapper = wrapper;
    mkdirSync(this.at("node_modules"));
    for (const name of ["better-sqlite3", "knex"])
      symlinkSync(path.join(ROOT, "node_modules", name), this.at(`node_modules/${name}`));
    const ledger = path.join(ROOT, "test/harness/workloads/ledger-application.cjs");
    copyFileSync(ledger, this.at("ledger.cjs"));
    for (const [name, text] of Object.entries(files)) this.write(name, text);
  }

  /** The latest `run`. */
  get current(): Program {
    return this.runs.at(-1) as Program;
  }

  /** The process id and the start time of the latest instance of the ledger. */
  get instance(): { readonly pid: number; readonly startMs: number } {
    const [pid, startMs] = (this.current.printed("started").at(-1) ?? "").split(" ").map(Number);
    return { pid, startMs };
  }

  at(name: string): string {
    return path.join(this.directory, name);
  }

  write(name: string, text: string): void {
    mkdirSync(path.dirname(this.at(name)), { recursive: true });
    writeFileSync(this.at(name), text);
  }

  node(args: readonly string[], settings: Environment = {}): Program {
    const command = [...this.wrapper, process.execPath, ...args];
    return new Program(command, this.directory, { ...this.settings, ...settings });
  }

  run(command: readonly string[], flags: readonly string[] = []): Program {
    this.runs.push(this.node([LAUNCHER, "run", ...flags, "--", ...command]));
    return this.current;
  }

  once(command: readonly string[]): Program {
    return this.node([LAUNCHER, "run", "--once", "--", ...command]);
  }

  /** The first column of a query's rows, read through `run --once`. */
  async query(sql: string): Promise<string[]> {
    const script = `const db = require("better-sqlite3")("app.db");
      console.log(db.prepare(process.argv[1]).pluck().all().join("\\n"))`;
    const reader = this.once(["node", "-e", script, sql]);
    expect(await reader.exited, reader.err).toBe(0);
    return reader.lines;
  }
}

/** Waits for a new acknowledged write of the ledger, and returns the machine that made it. */
export function nextWriter(machines: readonly Machine[]): Promise<Machine> {
  const before = machines.map(({ current }) => current.lines.length);
  const hasWritten = ({ current }: Machine, at: number) =>
    current.lines.slice(before[at]).some((line) => /^acknowledged .*\d$/.test(line));
  return until("an instance writes", async () => machines.find(hasWritten), POLLS);
}

/** Every acknowledged write is stored once, and none follows a write of a later instance. */
export async function checkLedger(machines: readonly Machine[], reader: Machine): Promise<void> {
  const acknowledged = machines.flatMap(({ runs }) =>
    runs.flatMap((run) => run.printed("acknowledged")),
  );
  const rows = await reader.query("SELECT instance || '/' || id FROM writes ORDER BY n");
  const stored = new Set(rows);
  expect(stored.size).toBe(rows.length);
  expect(acknowledged.length).toBeGreaterThan(0);
  expect(acknowledged.filter((id) => !stored.has(id))).toEqual([]);
  const instances = rows.map((row) => Number.parseInt(row, 10));
  expect(rows.filter((_, at) => instances[at] < instances[at - 1])).toEqual([]);
}

/** Linux sets this flag before it closes the files of a process, and a zombie keeps it. */
const PF_EXITING = 0x4;

/** A process that the kernel is tearing down counts as ended. Needs Linux. */
export function isRunning(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const flags = Number(stat.slice(stat.lastIndexOf(") ") + 2).split(" ")[6]);
    return (flags & PF_EXITING) === 0;
  } catch {
    return false;
  }
}
