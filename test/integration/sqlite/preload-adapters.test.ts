/** `node:sqlite` and `libsql` under the preload. `run-differential.test.ts` compares their statements. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { REGISTER, ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const CASES = path.join(ROOT, "test/harness/workloads/adapter-cases.cjs");

function application() {
  const cwd = scratchDirectory();
  const env = { ...process.env, NORNICDB_SQLITE_FILE: "app.db", NODE_PATH: `${ROOT}/node_modules` };
  const plain = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd, env });
  return { cwd, plain, preloaded: (...args: string[]) => plain("--require", REGISTER, ...args) };
}

function testAdapter(driver: string) {
  it("gives the outcomes of the original, for the replicated file and for another", async () => {
    const { cwd, plain, preloaded } = application();
    const expected = JSON.parse((await plain(CASES, driver, "same", "real.db")).stdout);
    for (const file of ["app.db", "other.db"])
      expect(JSON.parse((await preloaded(CASES, driver, "same", file)).stdout)).toEqual(expected);
    const isDatabase = (name: string) =>
      readFileSync(path.join(cwd, name), "latin1").includes("CREATE TABLE t ");
    expect([isDatabase("app.db/README"), isDatabase("other.db")]).toEqual([false, true]);
  });

  it("refuses by name what cannot be replicated, and changes nothing", async () => {
    const { stdout } = await application().preloaded(CASES, driver, "refused", "app.db");
    const outcomes = Object.entries(JSON.parse(stdout));
    expect(outcomes.length).toBeGreaterThan(3);
    for (const [name, { outcome, rows }] of outcomes) {
      expect(outcome.split(name)[1], outcome).toContain("not supported in a replicated database");
      expect(rows, name).toBe(3);
    }
  });
}

describe("libsql", () => {
  testAdapter("libsql");

  it("keeps no descriptors for the handles that a client drops", requires("linux"), async () => {
    const program = `(async () => {
      const client = require("@libsql/client").createClient({ url: "file:app.db" });
      const first = new (require("libsql"))("app.db");
      first.exec("CREATE TABLE t (v)");
      const count = first.prepare("SELECT count(*) FROM t").raw();
      // They stay reachable, so that no garbage collection closes them.
      const transactions = [], descriptors = [];
      for (let round = 1; round <= 100; round += 1) {
        transactions.push(await client.transaction());
        await transactions.at(-1).execute("INSERT INTO t VALUES (1)");
        await transactions.at(-1).commit();
        if (round % 50 === 0) descriptors.push(require("fs").readdirSync("/proc/self/fd").length);
      }
      console.log(JSON.stringify({ growth: descriptors[1] - descriptors[0], rows: count.get() }));
    })()`;
    const { stdout } = await application().preloaded("-e", program);
    const { growth, rows } = JSON.parse(stdout);
    expect(rows).toEqual([100]);
    expect(growth).toBeLessThan(10);
  });
});

describe("node:sqlite", () => {
  testAdapter("node:sqlite");

  it("gives no experimental warning to a program that does not load it", async () => {
    const { stdout, stderr } = await application().preloaded(
      "-e",
      `process.on("warning", console.log)`,
    );
    expect(stdout + stderr).not.toContain("ExperimentalWarning");
  });

  it("replaces its classes under both of their names", async () => {
    const program = `const { Database, DatabaseSync } = require("node:sqlite");
      new Database("app.db").exec("CREATE TABLE t (v); INSERT INTO t VALUES (7)");
      console.log(new DatabaseSync("app.db").prepare("SELECT v FROM t").get().v)`;
    const { cwd, preloaded } = application();
    expect((await preloaded("-e", program)).stdout).toBe("7\n");
    expect(readFileSync(path.join(cwd, "app.db/README"), "latin1")).not.toContain(
      "CREATE TABLE t ",
    );
  });
});
