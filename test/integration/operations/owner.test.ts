import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { startContained, twoContainersLoop } from "../../harness/faults/containers.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { ROOT, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { runNornicd } from "../../harness/run-program.ts";

const folder = mkdtempSync(path.join(tmpdir(), "nornic-owner-"));
const at = (name: string) => path.join(folder, name);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("two containers on one volume", requires("namespaces"), () => {
  it("RT-5 the second is refused, and killing the first releases the lock (FC-041)", async () => {
    const report = await twoContainersLoop({ dataDir: at("shared"), rounds: 2 });
    expect(report.wrong).toEqual([]);
    expect(report.lost).toEqual([]);
    expect(report.acknowledged).toBeGreaterThan(0);
  });
});

it(
  "examples/deploy: serves as PID 1 and the image's user on a read-only root, and exits with 0",
  requires("namespaces"),
  async () => {
    const image = readFileSync(path.join(ROOT, "examples/deploy/Dockerfile"), "utf8");
    const [, user = ""] = /^USER (\d+):\1$/m.exec(image) ?? [];
    const dataDir = at("volume");
    mkdirSync(dataDir);
    chownSync(dataDir, Number(user), Number(user));
    chmodSync(folder, 0o755);
    for (const status of [201, 200]) {
      const server = await startContained({ dataDir }, user);
      expect((await httpRequest(`${server.url}/nodes/a`, "PUT", {})).status).toBe(status);
      expect(await server.kill("SIGTERM")).toEqual({ code: 0, signal: null });
    }
    expect(statSync(path.join(dataDir, "graph.db")).uid).toBe(Number(user));
  },
);

describe("the data directory", () => {
  it("RT-46 files created in a world-readable directory are accessible only to their owner", async () => {
    const dataDir = at("open");
    mkdirSync(dataDir, { mode: 0o755 });
    const server = await startNornicd({ dataDir });
    expect((await httpRequest(`${server.url}/nodes/a`, "PUT", {})).status).toBe(201);
    const entries = readdirSync(dataDir, { recursive: true, withFileTypes: true });
    expect(entries.map(({ name }) => name)).toContain("graph.db-wal");
    for (const entry of entries) {
      const mode = statSync(path.join(entry.parentPath, entry.name)).mode & 0o777;
      expect([entry.name, mode]).toEqual([entry.name, entry.isDirectory() ? 0o700 : 0o600]);
    }
    expect((await server.kill("SIGTERM")).code).toBe(0);
  });

  it(
    "reports a dangling symbolic link and a read-only volume, with the setting",
    requires("namespaces"),
    async () => {
      const start = (dataDir: string) =>
        runNornicd([], { NORNICDB_DATA_DIR: dataDir, NORNICDB_HTTP_ADDR: "127.0.0.1:0" });
      symlinkSync("/nowhere/volume", at("link"));
      const nowhere = await start(at("link/data"));
      expect(nowhere.code).toBe(1);
      expect(nowhere.err).toContain("NORNICDB_DATA_DIR: ");
      expect(nowhere.err).toContain("is a link to /nowhere/volume, which does not exist");

      const volume = memoryVolume(16);
      try {
        volume.makeReadOnly();
        for (const name of [".", "data"]) {
          const readOnly = await start(path.join(volume.directory, name));
          expect(readOnly.err).toMatch(/NORNICDB_DATA_DIR: EROFS: read-only file system/);
        }
      } finally {
        volume.destroy();
      }
    },
  );
});
