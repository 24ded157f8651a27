import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { bundleUrl, ROOT } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";

/** Messages between all threads, for one write on a standalone node. */
const BUDGET = { defined: 4, graph: 2, sqlite: 8 };
const COUNTER = path.join(ROOT, "test/harness/workloads/count-thread-messages.cjs");

/** Periodic work only adds messages, so the minimum over several rounds does not depend on timing. */
const PROGRAM = `
  import { getEnvironmentData } from "node:worker_threads";
  import { openGraph, openStateMachine } from "${bundleUrl("index")}";
  import { openSqlite } from "${bundleUrl("sqlite")}";

  const counter = getEnvironmentData("messages");
  const counts = {};
  async function count(kind, open, write) {
    const node = await open({ dataDir: process.argv[1] + "/" + kind });
    await node.ready();
    const rounds = [];
    while (rounds.length < 20) {
      Atomics.store(counter, 0, 0);
      for (let n = 0; n < 8; n += 1) await write(node);
      rounds.push(Atomics.load(counter, 0) / 8);
    }
    counts[kind] = Math.round(Math.min(...rounds));
    await node.close();
  }
  const definition = { initial: () => ({ n: 0 }), apply: (state) => ++state.n };
  const migrations = ["CREATE TABLE t (v)"];
  await count("defined", (at) => openStateMachine(definition, at), (node) => node.apply(1));
  await count("graph", openGraph, (node) => node.put("a", {}));
  await count("sqlite", (at) => openSqlite({ ...at, migrations }), (db) => db.execute("INSERT INTO t VALUES (1)"));
  console.log(JSON.stringify(counts));`;

it("a write stays within its budget of messages between threads", async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "thread-messages-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const args = ["--require", COUNTER, "--input-type=module", "--eval", PROGRAM, folder];
  const { code, out, err } = await runNode(args);
  expect(code, err).toBe(0);
  const counts = JSON.parse(out);
  for (const [kind, budget] of Object.entries(BUDGET)) {
    // A request and its response show that the workers count too.
    expect(counts[kind], out).toBeGreaterThanOrEqual(2);
    expect(counts[kind], out).toBeLessThanOrEqual(budget);
  }
});
