import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { buildSync } from "esbuild";
import { describe, expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { bundleUrl, ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { runNode } from "../../harness/run-program.ts";

/** Opening a pipe that has no writer blocks the pool's only thread. */
const PRELUDE = `
  import assert from "node:assert/strict";
  import fs from "node:fs";
  const folder = process.env.FOLDER;
  const occupy = () => fs.open(folder + "/pipe", "r", () => {});
  const vacate = () => fs.openSync(folder + "/pipe", "r+");
  function end(outcome) {
    fs.writeSync(1, outcome.stack ?? outcome);
    process.kill(process.pid, "SIGKILL");
  }
  process.on("uncaughtException", end);
  setTimeout(end, 100_000, "a call has waited for the pool");`;

async function run(program: string): Promise<void> {
  const FOLDER = mkdtempSync(path.join(tmpdir(), "occupied-pool-"));
  onTestFinished(() => rmSync(FOLDER, { recursive: true }));
  execFileSync("mkfifo", [path.join(FOLDER, "pipe")]);
  const outfile = path.join(FOLDER, "program.mjs");
  const stdin = { contents: `${PRELUDE} ${program}; end("done");`, resolveDir: ROOT };
  buildSync({
    stdin,
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    external: ["file:*"],
  });
  const { out, err } = await runNode([outfile], { FOLDER, UV_THREADPOOL_SIZE: "1" });
  expect(out, err).toBe("done");
}

describe("while libuv's pool is occupied", requires("linux"), () => {
  it("a cluster writes, changes its leader and installs a snapshot (FC-183)", async () =>
    run(`
      import { openSqlite } from "${bundleUrl("sqlite")}";
      const environments = ${JSON.stringify(await clusterEnvironments("raft"))};
      const nodes = await Promise.all(environments.map((env) => openSqlite({ env })));
      for (const db of nodes) await db.ready({});
      await nodes[0].execute("CREATE TABLE t (v)");
      occupy();
      for (const db of nodes) await db.execute("INSERT INTO t VALUES (1)");
      const [heir, other] = nodes.filter((db) => !db.replicator.isLeader());
      await heir.replicator.transferLeadership({ to: heir.replicator.nodeId() });
      await heir.execute("INSERT INTO t VALUES (1)");
      const { ino } = fs.statSync(other.path);
      await heir.replicator.reseed(other.replicator.nodeId());
      assert.notEqual(fs.statSync(other.path).ino, ino);
      assert.equal((await other.query("SELECT * FROM t")).length, 4)`));

  it("a graph and a state machine write, and save their state", () =>
    run(`
      import { openGraph, openStateMachine } from "${bundleUrl("index")}";
      const graph = await openGraph({ dataDir: folder + "/graph" });
      const definition = { initial: () => ({ n: 0 }), apply: (state) => ++state.n };
      const counter = await openStateMachine(definition, { dataDir: folder + "/counter" });
      occupy();
      await Promise.all([graph.put("a", {}), counter.apply(1)]);
      for (const { replicator } of [graph, counter]) await replicator.compact()`));

  it("no error of a sync is lost, and a known name is resolved", () =>
    run(`
      import { syncBuiltinESMExports } from "node:module";
      import { promisify } from "node:util";
      import { sharedLookup } from "./pkg/runtime/node/shared-lookup.ts";
      import { SyncedDescriptor } from "./pkg/runtime/node/synced-descriptor.ts";
      const lookUp = () => promisify(sharedLookup)("localhost", {});
      const { fdatasync } = fs;
      const failed = new Promise((resolve) => {
        fs.fdatasync = (fd, done) => fdatasync(fd, () => resolve(done(new Error("late"))));
      });
      syncBuiltinESMExports();
      const address = await lookUp();
      occupy();
      const file = new SyncedDescriptor(folder + "/file", "wx+", "r+");
      await file.sync("fdatasync");
      assert.equal(await lookUp(), address);
      const device = new SyncedDescriptor("/dev/null", "r+", "r+");
      await assert.rejects(device.sync("fsync"), { code: "EINVAL", errno: -22 });
      vacate();
      await failed;
      await assert.rejects(file.sync("fdatasync"), /late/)`));
});
