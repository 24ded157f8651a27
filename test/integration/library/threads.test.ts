import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, describe, expect, it } from "vitest";
import { runNode } from "../../harness/run-program.js";

/** How long the other thread is kept continuously busy. */
const BUSY_MS = 5_000;
/**
 * An event loop blocked by the busy thread stalls for all of `BUSY_MS`; ordinary load stalls it for
 * less than half.
 */
const STALL_MS = BUSY_MS / 2;
const application = fileURLToPath(
  new URL("../../harness/workloads/busy-application.mjs", import.meta.url),
);
const folder = mkdtempSync(path.join(tmpdir(), "busy-application-"));
afterAll(() => rmSync(folder, { recursive: true }));

interface Report {
  readonly longestMs: number;
  readonly loopDelay: { readonly maxMs: number };
}

async function run(what: string, threads = "worker"): Promise<Report> {
  const dataDir = path.join(folder, `${what}-${threads}`);
  const ended = await runNode([application, dataDir, what, String(BUSY_MS), threads]);
  if (ended.code !== 0) throw new Error(ended.err);
  return JSON.parse(ended.out) as Report;
}

/** These tests measure the event loop delay of one thread while another is busy. */
describe("the replication thread", () => {
  it("WI-3 is not blocked by a CPU-bound application (FC-178)", async () => {
    const { longestMs, loopDelay } = await run("main");
    expect(longestMs).toBeGreaterThanOrEqual(BUSY_MS);
    expect(loopDelay.maxMs).toBeLessThan(STALL_MS);
  });

  it("WI-3 is not blocked by a long command in the SQLite writer (FC-060, FC-178)", async () => {
    const { longestMs, loopDelay } = await run("writer");
    expect(longestMs).toBeGreaterThanOrEqual(BUSY_MS);
    expect(loopDelay.maxMs).toBeLessThan(STALL_MS);
  });
});

it("replication on the application's thread is not blocked by a long command in the SQLite writer (FC-060)", async () => {
  const { longestMs, loopDelay } = await run("writer", "storage");
  expect(longestMs).toBeGreaterThanOrEqual(BUSY_MS);
  expect(loopDelay.maxMs).toBeLessThan(STALL_MS);
});
