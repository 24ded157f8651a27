/** Applications that have installed this package, and run under its preload. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished } from "vitest";
import { ROOT } from "../../harness/nornicd.ts";
import { NODE_SQLITE3 } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "./cluster.ts";

export const PRELOAD = ["--import", "nornic-replication/register"];
export const OPEN = `const db = require("better-sqlite3")("app.db"); db.exec("CREATE TABLE IF NOT EXISTS t (v)");`;
export const PRINT = `console.log("rows", db.prepare("SELECT v FROM t").pluck().all().join());`;
export const SERVE_OPEN = `${PRINT} (globalThis.alive = new MessageChannel()).port1.on("message", () => {});`;
export const SERVE = `${OPEN} ${SERVE_OPEN}`;

/** The directory of an application that has installed this package. */
export function project(files: Record<string, string>, row?: string) {
  const cwd = scratchDirectory();
  const at = (name: string) => path.join(cwd, name);
  fs.mkdirSync(at("node_modules"));
  fs.symlinkSync(ROOT, at("node_modules/nornic-replication"));
  fs.symlinkSync(NODE_SQLITE3, at("node_modules/sqlite3"));
  for (const name of ["better-sqlite3", "knex", "sequelize", "typeorm"])
    fs.symlinkSync(path.join(ROOT, "node_modules", name), at(`node_modules/${name}`));
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(at(name), text);
  if (row) new Database(at("app.db")).exec(`CREATE TABLE t AS SELECT '${row}' AS v`).close();
  const start = (settings = {}, args = [...PRELOAD, Object.keys(files)[0] as string]) => {
    const env = { ...process.env, NORNICDB_SQLITE_FILE: "./app.db", ...settings };
    const child = spawn(process.execPath, args, { cwd, env });
    const output = { out: "", err: "" };
    child.stdout.on("data", (data) => (output.out += data));
    child.stderr.on("data", (data) => (output.err += data));
    const exited = once(child, "close").then(([code, signal]) => ({
      exit: signal ?? code,
      ...output,
    }));
    const stop = (signal?: NodeJS.Signals) => {
      child.kill(signal);
      return exited;
    };
    onTestFinished(async () => void (await stop()));
    const prints = async (text: string) => {
      await until(
        text,
        async () => child.exitCode !== null || (output.out + output.err).includes(text),
      );
      expect(output.out + output.err).toContain(text);
    };
    const signal = (name: NodeJS.Signals) => child.kill(name);
    return { exited, stop, prints, signal, output, stdin: child.stdin };
  };
  return { at, start, run: (...args: Parameters<typeof start>) => start(...args).exited };
}

/** Evaluates each line of its input, and prints the line's number with the result or the error. */
export const SHELL = `${OPEN}
  const rows = () => db.prepare("SELECT v FROM t").pluck().all().join();
  let number = 0;
  require("readline").createInterface({ input: process.stdin }).on("line", async (line) => {
    const at = ++number;
    try { console.log("#" + at, String(await eval(line))); } catch (error) { console.log("#" + at, error.code); }
  });
  console.log("open");`;

export async function shellOf(app: ReturnType<typeof project>, env = {}) {
  const child = app.start(env, [...PRELOAD, "shell.cjs"]);
  await child.prints("open");
  let number = 0;
  const evaluate = async (line: string) => {
    const at = ++number;
    child.stdin.write(`${line}\n`);
    await child.prints(`#${at} `);
    return new RegExp(`#${at} (.*)`).exec(child.output.out)?.[1];
  };
  const exec = (sql: string) => evaluate(`db.exec(${JSON.stringify(sql)}) && "ok"`);
  return { ...child, evaluate, exec };
}
