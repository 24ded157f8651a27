import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { loopVolume, memoryVolume } from "../harness/faults/volumes.ts";
import { startNornicd } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { checkPairs, PairWriters, verifyDigest } from "../harness/workloads/pair-writers.ts";
import { ChaosPair } from "./support/ha-pair.ts";
import { sendWrite } from "./support/http-calls.ts";
import type { RaftNode } from "./support/raft-cluster.ts";

const MIB = 1024 * 1024;

async function until(what: string, condition: () => Promise<boolean> | boolean): Promise<void> {
  for (let tries = 0; tries < 600; tries += 1) {
    if (await condition()) return;
    await sleep(100);
  }
  throw new Error(`not within a minute: ${what}`);
}

const stateOf = async (url: string) => {
  const health = (await (await fetch(`${url}/health`)).json()) as {
    replication: { state: string };
  };
  return health.replication.state;
};

describe("a full disk", requires("namespaces"), () => {
  it.each([0, 16])(
    "refuses writes, serves reads, and recovers with a reserve of %i MiB (FC-036, FC-047)",
    async (reserve) => {
      const volume = memoryVolume(160);
      const ballast = path.join(volume.directory, "ballast");
      writeFileSync(ballast, Buffer.alloc(64 * MIB, 1));
      const dataDir = path.join(volume.directory, "data");
      const server = await startNornicd({
        dataDir,
        environment: { NORNICDB_DISK_RESERVE_BYTES: String(reserve * MIB) },
      });
      try {
        const writers = new PairWriters(1);
        const writing = writers.run(server.url, 32);
        await until("writes are refused", () => writers.refused > 50);
        // Truncating SQLite's -wal file frees space, so writes can resume before the disk stays full.
        let refusingSince = 0;
        await until("the node stays read-only", async () => {
          if ((await stateOf(server.url)) !== "read_only") refusingSince = writers.refused;
          return writers.refused > refusingSince + 50;
        });
        const before = writers.acknowledged.length;
        const some = writers.acknowledged.slice(0, 200);
        expect((await checkPairs(server.url, some)).missing).toEqual([]);

        rmSync(ballast);
        await until("writes are taken again", () => writers.acknowledged.length > before + 100);
        writers.stop();
        await writing;
        expect((await checkPairs(server.url, writers.acknowledged)).missing).toEqual([]);
        await verifyDigest(server.url);
        await server.kill("SIGKILL");
        const again = await startNornicd({ dataDir });
        expect((await checkPairs(again.url, writers.acknowledged)).missing).toEqual([]);
        await verifyDigest(again.url);
        await again.kill("SIGTERM");
      } finally {
        server.process.kill("SIGKILL");
        volume.destroy();
      }
    },
  );
});

describe("a hung disk", requires("namespaces", "ext4"), () => {
  it("does not block a metrics scrape, which flags the stall and shows the last known values", async () => {
    const volume = loopVolume("ext4", 200);
    const server = await startNornicd({ dataDir: path.join(volume.directory, "data") });
    const scrape = async () =>
      (await fetch(`${server.url}/metrics`, { signal: AbortSignal.timeout(10_000) })).text();
    const put = (id: string) =>
      fetch(`${server.url}/nodes/${id}`, {
        method: "PUT",
        headers: { "content-type": "application/json" },
        body: "{}",
      });
    const ofTheLog = /^nornicdb_wal_fsync_duration_seconds_count [1-9]/m;
    try {
      await put("before");
      expect(await scrape()).toMatch(ofTheLog);
      volume.freeze();
      let isAnswered = false;
      const hanging = put("meanwhile").then(() => {
        isAnswered = true;
      });
      const isSaid = async () => {
        const text = await scrape();
        return text.includes('nornicdb_ready{check="log"} 0\n') && ofTheLog.test(text);
      };
      try {
        await until("a scrape says so", isSaid);
        expect(isAnswered).toBe(false);
      } finally {
        // A process that waits for a frozen file system cannot be killed.
        volume.thaw();
      }
      await hanging;
    } finally {
      server.process.kill("SIGKILL");
      await server.exited;
      volume.destroy();
    }
  });
});

describe("a failed fsync", requires("strace"), () => {
  it.each([
    { of: "log", file: /\.log$/, failing: 20 },
    { of: "state", file: /graph\.db$/, suffix: "-wal", failing: 1 },
  ])(
    "of the $of stops the process with its cause and loses nothing acknowledged (FC-035)",
    async ({ of, file, suffix = "", failing }) => {
      const dataDir = mkdtempSync(path.join(tmpdir(), "nornic-sync-"));
      const first = await startNornicd({ dataDir });
      await first.kill("SIGTERM");
      const names = readdirSync(dataDir, { recursive: true, encoding: "utf8" });
      const paths = names.filter((name) => file.test(name)).map((name) => path.join(dataDir, name));
      const server = await startNornicd({
        dataDir,
        wrapper: [
          "strace",
          "-f",
          "-qq",
          "-o",
          "/dev/null",
          "-e",
          "trace=fdatasync",
          "-e",
          `inject=fdatasync:error=EIO:when=${failing}+`,
          ...paths.map((found) => `--trace-path=${found}${suffix}`),
        ],
      });
      try {
        const writers = new PairWriters(1);
        const writing = writers.run(server.url, 16);
        const exit = await server.exited;
        await writing;
        expect(exit.code).toBe(70);
        expect(server.log()).toMatch(new RegExp(`node_failed.*a sync of the ${of} failed: EIO`));
        expect(writers.acknowledged.length).toBeGreaterThan(0);
        const again = await startNornicd({ dataDir });
        expect((await checkPairs(again.url, writers.acknowledged)).missing).toEqual([]);
        expect((await checkPairs(again.url, writers.unknown)).half).toBe(0);
        await verifyDigest(again.url);
        await again.kill("SIGTERM");
      } finally {
        rmSync(dataDir, { recursive: true, force: true });
      }
    },
  );
});

describe("a hung fsync", requires("strace"), () => {
  it("HA-43 makes a primary unready and replaces it, and it rejoins afterwards", async () => {
    await using pair = await ChaosPair.open({ arbiter: "witness", syncMode: "semi_sync" });
    const primary = await pair.waitUntilInSync();
    const standby = pair.other(primary);
    const put = ({ pool }: RaftNode, id: string) =>
      sendWrite(pool, { method: "PUT", id, requestId: id, body: {} });
    const calls = "fsync,fdatasync";
    const delay = ["-e", `trace=${calls}`, "-e", `inject=${calls}:delay_enter=600s`];
    const pid = String(primary.server?.process.pid);
    const tracer = spawn("strace", ["-f", "-o", "/dev/null", ...delay, "-p", pid]);
    try {
      expect(String(await once(tracer.stderr, "data"))).toContain("attached");
      await put(primary, "pending");
      await until(
        "the standby is primary",
        async () => (await standby.health())?.role === "primary",
      );
      expect(await put(standby, "during")).toMatchObject({ kind: "done" });
      const ready = await fetch(`${primary.url}/readyz?verbose`);
      expect(ready.status).toBe(503);
      expect(await ready.text()).toContain("has not finished a sync");
    } finally {
      tracer.kill("SIGKILL");
    }
    await pair.streams(primary);
    await until("it is ready again", async () => (await fetch(`${primary.url}/readyz`)).ok);
  });
});
