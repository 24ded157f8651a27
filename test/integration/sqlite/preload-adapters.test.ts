/** `node:sqlite` and `libsql` under the preload. `run-differential.test.ts` compares their statements. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { ROOT } from "../../harness/nornicd.js";
import { requires } from "../../harness/prerequisites.js";
import { repeated } from "../../support/lane-sampling.js";
import { scratchDirectory } from "../../support/sqlite/cluster.js";
import {
  NODE_SQLITE_VERSIONS,
  OWN_RUNTIME,
  type Runtime,
  runtimeOf,
} from "../../support/sqlite/runtimes.js";

const CASES = path.join(ROOT, "test/harness/workloads/adapter-cases.cjs");

function applicationOn({ node, preload }: Runtime) {
  const cwd = scratchDirectory();
  const env = { ...process.env, NORNICDB_SQLITE_FILE: "app.db", NODE_PATH: `${ROOT}/node_modules` };
  const plain = (...args: string[]) => promisify(execFile)(node, args, { cwd, env });
  return { cwd, plain, preloaded: (...args: string[]) => plain("--require", preload, ...args) };
}

function testAdapter(driver: string, runtime: () => Runtime) {
  it("gives the outcomes of the original, for the replicated file and for another", async () => {
    const { cwd, plain, preloaded } = applicationOn(runtime());
    const expected = JSON.parse((await plain(CASES, driver, "same", "real.db")).stdout);
    for (const file of ["app.db", "other.db"])
      expect(JSON.parse((await preloaded(CASES, driver, "same", file)).stdout)).toEqual(expected);
    const isDatabase = (name: string) =>
      readFileSync(path.join(cwd, name), "latin1").includes("CREATE TABLE t ");
    expect([isDatabase("app.db"), isDatabase("other.db")]).toEqual([false, true]);
  });

  it("refuses by name what cannot be replicated, and changes nothing", async () => {
    const { stdout } = await applicationOn(runtime()).preloaded(CASES, driver, "refused", "app.db");
    const outcomes = Object.entries(JSON.parse(stdout));
    expect(outcomes.length).toBeGreaterThan(3);
    for (const [name, { outcome, rows }] of outcomes) {
      expect(outcome.split(name)[1], outcome).toContain("not supported in a replicated database");
      expect(rows, name).toBe(3);
    }
  });
}

describe("libsql", () => {
  testAdapter("libsql", () => OWN_RUNTIME);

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
    const { stdout } = await applicationOn(OWN_RUNTIME).preloaded("-e", program);
    const { growth, rows } = JSON.parse(stdout);
    expect(rows).toEqual([100]);
    expect(growth).toBeLessThan(10);
  });
});

for (const version of NODE_SQLITE_VERSIONS.slice(0, repeated(1, 3))) {
  describe(`node:sqlite of Node.js ${version}`, requires(`node-${version}`), () => {
    testAdapter("node:sqlite", () => runtimeOf(version));

    it("gives no experimental warning to a program that does not load it", async () => {
      const program = `process.on("warning", console.log); console.log(process.emitWarning.name)`;
      const { stdout } = await applicationOn(runtimeOf(version)).preloaded("-e", program);
      expect(stdout).toBe("emitWarning\n");
    });
  });
}
