import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { ROOT } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";

const folder = mkdtempSync(path.join(tmpdir(), "windows-"));
const at = (name: string) => path.join(folder, name);
afterAll(() => rmSync(folder, { recursive: true }));

function runImitated(args: readonly string[], env: Record<string, string> = {}) {
  const preload = ["--require", path.join(ROOT, "test/harness/faults/as-windows.cjs")];
  const options = { cwd: ROOT, encoding: "utf8", env: { ...process.env, ...env } } as const;
  return spawnSync(process.execPath, [...preload, ...args], options);
}

const APP = `import("nornic-replication").then(async ({ openGraph }) => {
  const graph = await openGraph({ dataDir: process.env.DATA });
  await graph.query("CREATE (:Started)");
  const { records } = await graph.query("MATCH (n:Started) RETURN count(n) AS n");
  await graph.close();
  console.log("starts:", String(records[0].n));
})`;

const INSTALL = `import("nornic-replication/storage").then(async ({ openSqliteStorage }) => {
  const open = (name) => openSqliteStorage({ path: process.env.DATA + "/" + name, threads: "single" });
  const [source, target] = [await open("source.db"), await open("target.db")];
  const snapshot = await source.snapshot();
  await target.restore(snapshot.chunks(), snapshot.position);
  for (const part of [snapshot, source, target]) await part.close();
  console.log("installed");
})`;

describe("with the file rules of Windows imitated", requires("linux"), () => {
  it("a graph is created, reopened, saved and restored", () => {
    const start = (DATA: string, count: number) => {
      const { stdout, stderr } = runImitated(["-e", APP], { DATA });
      expect(stdout, stderr).toContain(`starts: ${count}`);
    };
    const snapshot = (...args: string[]) => {
      const { status, stderr } = runImitated(["dist/cmd/nornicctl/main.js", "snapshot", ...args]);
      expect(status, stderr).toBe(0);
    };
    start(at("a"), 1);
    start(at("a"), 2);
    snapshot("save", "--offline", at("backup"), "--data-dir", at("a"));
    snapshot("restore", at("backup"), "--data-dir", at("b"));
    start(at("b"), 3);
  });

  it("a store installs a snapshot", () => {
    const { stdout, stderr } = runImitated(["-e", INSTALL], { DATA: mkdtempSync(at("stores-")) });
    expect(stdout, stderr).toContain("installed");
  });

  it("a directory that cannot be synced still stops the start on Linux", () => {
    const { status, stderr } = runImitated(["-e", APP], {
      DATA: at("c"),
      IMITATED_PLATFORM: "linux",
    });
    expect(status).toBe(1);
    expect(stderr).toMatch(/does not permit fsync of the directory .*c\b/);
  });
});
