import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, describe, expect, it } from "vitest";
import { runNode } from "../../harness/run-program.ts";

/** How long the other thread is kept busy, in successive attempts. */
const BUSY_MS = [1_000, 4_000, 16_000];
const application = fileURLToPath(
  new URL("../../harness/workloads/busy-application.mjs", import.meta.url),
);
const folder = mkdtempSync(path.join(tmpdir(), "busy-application-"));
afterAll(() => rmSync(folder, { recursive: true }));

interface Report {
  readonly longestMs: number;
  readonly loopDelay: { readonly maxMs: number };
}

/**
 * A blocked event loop stalls for as long as the other thread is busy, however long that is. A stall
 * that the machine's load causes does not grow with it.
 */
async function isBlocked(what: string, threads = "worker"): Promise<boolean> {
  for (const busyMs of BUSY_MS) {
    const dataDir = path.join(folder, `${what}-${threads}-${busyMs}`);
    const ended = await runNode([application, dataDir, what, String(busyMs), threads]);
    if (ended.code !== 0) throw new Error(ended.err);
    const { longestMs, loopDelay } = JSON.parse(ended.out) as Report;
    if (loopDelay.maxMs < longestMs / 2) return false;
  }
  return true;
}

describe("the replication thread", () => {
  it("WI-3 is not blocked by a CPU-bound application (FC-178)", async () => {
    expect(await isBlocked("main")).toBe(false);
  });

  it("WI-3 is not blocked by a long command in the SQLite writer (FC-060, FC-178)", async () => {
    expect(await isBlocked("writer")).toBe(false);
  });
});

it("replication on the application's thread is not blocked by a long command in the SQLite writer (FC-060)", async () => {
  expect(await isBlocked("writer", "storage")).toBe(false);
});
