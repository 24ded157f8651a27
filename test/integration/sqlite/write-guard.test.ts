/** The preload's refusals, with the policy that a node would give it. */

import { chmodSync, existsSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { describe, expect, it } from "vitest";
import { FILE_LIMITS } from "../../../pkg/files/limits.ts";
import { writePolicy } from "../../../pkg/files/unlisted/policy.ts";
import { POLICY_VARIABLE } from "../../../pkg/files/unlisted/record.ts";
import { FILES_VARIABLE } from "../../../pkg/runtime/node/writer-mark.ts";
import { REGISTER, ROOT } from "../../harness/nornicd.ts";
import { NODE_SQLITE3, requires } from "../../harness/prerequisites.ts";
import { Machine, Program } from "../../harness/supervised.ts";
import { CHANGING, FORMS, UNCHANGING } from "../../harness/workloads/writing-calls.mjs";

const CALLS = path.join(ROOT, "test/harness/workloads/writing-calls.mjs");
const REPORT = `const attempt = async (name, work) =>
  console.log(name, await (async () => work())().then(() => "ok", (error) => error.code));`;

class Guarded extends Machine {
  readonly dataDir = this.at(".nornic");
  readonly policy = writePolicy(
    {
      ...{ directory: this.directory, listed: ["listed", "state/key"], local: ["local"] },
      ...{ dataDir: this.dataDir, replicationDir: this.dataDir, ownPaths: [] },
    },
    { canList: true, mode: "raft" },
  );

  async output(args: string[], variables = {}): Promise<Program> {
    const env = {
      [POLICY_VARIABLE]: JSON.stringify(this.policy),
      NORNIC_NODE_DIR: this.dataDir,
      ...variables,
    };
    const program = new Program(
      [process.execPath, "--require", REGISTER, ...args],
      this.directory,
      env,
    );
    expect(await program.exited, program.err).toBe(0);
    return program;
  }

  async script(code: string): Promise<string[]> {
    return (await this.output(["-e", `${REPORT} (async () => { ${code} })()`])).lines;
  }

  setState(state: object): void {
    this.write(".nornic/local/write-state", JSON.stringify({ ...this.policy.state, ...state }));
  }
}

it("WR-1 each call of fs is refused for an unlisted path, and otherwise unchanged", async () => {
  const machine = new Guarded({}, { source: "source" });
  for (const parent of ["plain", "listed", "local", "unlisted"])
    for (const at of [...CHANGING, ...UNCHANGING].keys())
      for (const form of Object.keys(FORMS)) {
        machine.write(`${parent}/${at}-${form}/file`, "content");
        chmodSync(machine.at(`${parent}/${at}-${form}/file`), 0o644);
        mkdirSync(machine.at(`${parent}/${at}-${form}/empty`));
      }
  const tree = () => readdirSync(machine.at("unlisted"), { recursive: true });
  const before = tree();
  const plain = new Program([process.execPath, CALLS, "plain"], machine.directory, {});
  const guarded = await machine.output([CALLS, "listed", "local", "unlisted"]);
  const worker = `new worker_threads.Worker(${JSON.stringify(CALLS)}, { argv: ["unlisted"], env: {} })`;
  const inWorker = await machine.output(["-e", worker]);
  await plain.exited;
  const outcomes = (program: Program, parent: string): string[] =>
    JSON.parse(program.printed(parent)[0]);
  const expected = outcomes(plain, "plain");
  const refused = expected.map((one) =>
    Number.parseInt(one, 10) < CHANGING.length ? one.replace(/\w+$/, "EROFS") : one,
  );
  expect(expected.slice(0, 3 * CHANGING.length).filter((one) => !one.endsWith("ok"))).toEqual([]);
  expect(outcomes(guarded, "listed")).toEqual(expected);
  expect(outcomes(guarded, "local")).toEqual(expected);
  expect(outcomes(guarded, "unlisted")).toEqual(refused);
  expect(outcomes(inWorker, "unlisted")).toEqual(refused);
  expect(tree()).toEqual(before);
});

it("WR-1 follows links, covers streams, and allows the way to a listed path", async () => {
  const machine = new Guarded({}, { "listed/a": "", "unlisted/a": "" });
  symlinkSync("../unlisted", machine.at("listed/out"));
  symlinkSync("listed", machine.at("in"));
  const lines = await machine.script(`
    await attempt("out", () => fs.writeFileSync("listed/out/a", "x"));
    await attempt("in", () => fs.writeFileSync("in/a", "x"));
    await attempt("link", () => fs.unlinkSync("listed/out"));
    await attempt("stream", () => events.once(fs.createWriteStream("b").end("x"), "finish"));
    await attempt("parent", () => fs.mkdirSync("state"));
    await attempt("side", () => fs.writeFileSync("state/key-wal", ""));
    await attempt("sibling", () => fs.writeFileSync("state/other", ""));
    await attempt("away", () => fs.renameSync("listed/a", "b"));
    await attempt("hither", () => fs.renameSync("unlisted/a", "listed/b"));
    await fs.promises.writeFile("b", "").catch((error) => console.log(error.message));`);
  expect(lines).toEqual([
    ...["out EROFS", "in ok", "link ok", "stream EROFS", "parent ok", "side ok"],
    ...["sibling EROFS", "away EROFS", "hither EROFS"],
    expect.stringMatching(/^EROFS: .* open 'b': .* NORNICDB_FILES, or in NORNICDB_LOCAL_FILES/),
  ]);
});

it("HO-4 the calls that divide a large write have the results of Node.js", async () => {
  const script = `(async () => {
    const { copyFile, writeFile, appendFile } = fs.promises;
    const large = Buffer.alloc(10 * 2 ** 20, "0123456");
    const check = async (name, work) => {
      const file = "listed/" + name;
      const outcome = await work(file).then(() => "ok", (error) => error.code);
      const stats = fs.statSync(file, { throwIfNoEntry: false });
      console.log(name, outcome, stats?.mode, stats && crypto.hash("sha1", fs.readFileSync(file)));
      if (name !== "source") fs.rmSync(file, { force: true });
    };
    const streamed = (file, options, ...chunks) => {
      const stream = fs.createWriteStream(file, options);
      for (const chunk of chunks) stream.write(chunk);
      return events.once(stream.end(), "close");
    };
    await check("source", (file) => writeFile(file, large, { mode: 0o640, flush: true }));
    const descriptors = fs.readdirSync("/dev/fd").length;
    await check("hex", (file) => writeFile(file, large.toString("hex"), "hex"));
    await check("view", (file) => writeFile(file, new Uint16Array(large.buffer, 2, 5e6)));
    await check("iterable", (file) => writeFile(file, ["ü", large, "ü"], "latin1"));
    await check("appended", (file) => writeFile(file, "a").then(() => appendFile(file, large)));
    await check("exclusive", (file) => writeFile(file, "a").then(() => writeFile(file, large, { flag: "wx" })));
    await check("callback", (file) => util.promisify(fs.writeFile)(file, large));
    await check("copy", (file) => writeFile(file, "a").then(() => copyFile("listed/source", file)));
    await check("kept", (file) => writeFile(file, "a").then(() => copyFile("listed/source", file, 1)));
    await check("source", (file) => copyFile(file, file));
    await check("missing/copy", (file) => copyFile("listed/source", file));
    await check("stream", (file) => streamed(file, {}, "a", large, "b"));
    await check("positioned", (file) => streamed(file, { start: 5 }, large));
    const stream = fs.createWriteStream("listed/destroyed");
    stream.write(large, () => stream.destroy());
    await events.once(stream, "close");
    console.log("leaked", fs.readdirSync("/dev/fd").length - descriptors);
  })()`;
  const machine = new Guarded({}, { "listed/a": "" });
  const plain = new Program([process.execPath, "-e", script], machine.directory, {});
  expect(await plain.exited, plain.err).toBe(0);
  const paced = await machine.output(["-e", script], { [FILES_VARIABLE]: "1" });
  expect([paced.lines, plain.lines.length]).toEqual([plain.lines, 14]);
});

it("WR-2 refuses new files and content past a limit, and allows deletions", async () => {
  const machine = new Guarded({}, { "listed/a": "12345", "local/large": "x".repeat(100) });
  machine.setState({ count: FILE_LIMITS.filesMax - 2 });
  const create = (name: string) =>
    `await attempt("${name}", () => fs.writeFileSync("listed/${name}", ""));`;
  expect(await machine.script(["b", "c", "d", "b"].map(create).join(""))).toEqual([
    ...["b ok", "c ok", "d ENOSPC", "b ok"],
  ]);

  machine.setState({ bytes: FILE_LIMITS.totalBytesMax - 10 });
  const lines = await machine.script(`const large = "x".repeat(100);
    await attempt("replace", () => fs.writeFileSync("listed/a", "x".repeat(15)));
    await attempt("append", () => fs.promises.appendFile("listed/a", large));
    await attempt("copy", () => fs.copyFileSync("local/large", "listed/e"));
    await attempt("move", () => fs.renameSync("local/large", "listed/e"));
    await attempt("stream", () => events.once(fs.createWriteStream("listed/b").end(large), "finish"));
    const handle = await fs.promises.open("listed/a", "r+");
    await attempt("handle", () => handle.write(large));
    await attempt("in place", () => handle.write("y", 0).then(() => handle.close()));
    await attempt("local", () => events.once(fs.createWriteStream("local/b").end(large), "finish"));
    await attempt("rename", () => fs.renameSync("listed/a", "listed/f"));
    await attempt("delete", () => fs.rmSync("listed", { recursive: true }));`);
  expect(lines).toEqual([
    "replace ok",
    ...["append", "copy", "move", "stream", "handle"].map((one) => `${one} ENOSPC`),
    ...["in place", "local", "rename", "delete"].map((one) => `${one} ok`),
  ]);
});

it("WR-2 limits the handle of mkstemp in a process that has opened no other", async () => {
  const machine = new Guarded({}, { "listed/a": "" });
  machine.setState({ bytes: FILE_LIMITS.totalBytesMax - 10 });
  const lines = await machine.script(`const { handle } = await fs.promises.mkstemp("listed/t-");
    await attempt("write", () => handle.write("x".repeat(100)));
    await handle.close();`);
  expect(lines).toEqual(["write ENOSPC"]);
});

describe("WR-1 a driver creates no unlisted database, and opens one read-only", () => {
  const blocking = (open: string) => `async (file, sql) => { ${open}.exec(sql) }`;
  const libsql = JSON.stringify(path.join(ROOT, "node_modules/libsql"));
  const sqlite3 = `(file, sql) => new Promise((resolve, reject) => {
    const db = new (require(${JSON.stringify(NODE_SQLITE3)}).Database)(file, (error) =>
      error ? reject(error) : db.exec(sql, (error) => (error ? reject(error) : resolve())));
  })`;

  async function checkDriver(run: string): Promise<void> {
    const machine = new Guarded({}, { "listed/.keep": "", "local/.keep": "" });
    new Database(machine.at("old.db")).exec("CREATE TABLE t (v)").close();
    const lines = await machine.script(
      `const run = ${run};
      const show = (...args) => run(...args).then(() => "ok", (error) => error.message);
      for (const file of ["listed/a.db", "local/a.db", ":memory:", "new.db", "old.db"])
        console.log(await show(file, "CREATE TABLE u (v)"));
      console.log(await show("old.db", "SELECT * FROM t"));`,
    );
    const [refused, readOnly] = [/new\.db is neither.*NORNICDB_FILES/, /readonly database/];
    const failures = [refused, readOnly].map((one) => expect.stringMatching(one));
    expect(lines).toEqual(["ok", "ok", "ok", ...failures, "ok"]);
    expect(existsSync(machine.at("new.db"))).toBe(false);
  }

  it("better-sqlite3", () => checkDriver(blocking(`require("better-sqlite3")(file)`)));
  it("libsql", () => checkDriver(blocking(`new (require(${libsql}))(file)`)));
  it("sqlite3", requires("node-sqlite3"), () => checkDriver(sqlite3));
  it("node:sqlite", () => checkDriver(blocking(`new (require("node:sqlite").DatabaseSync)(file)`)));
});
