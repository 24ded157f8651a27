import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { twoContainersLoop } from "../harness/faults/containers.ts";
import { requires } from "../harness/prerequisites.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 100);
const dataDir = mkdtempSync(path.join(tmpdir(), "nornic-owner-"));
afterAll(() => rmSync(dataDir, { recursive: true, force: true }));

describe("two containers on one volume", requires("namespaces"), () => {
  it(`never both serve over ${ROUNDS} starts and kills, and the log stays valid (FC-041)`, async () => {
    const report = await twoContainersLoop({ dataDir, rounds: ROUNDS, log: console.log });
    expect(report.wrong).toEqual([]);
    expect(report.lost).toEqual([]);
    expect(report.acknowledged).toBeGreaterThan(ROUNDS);
  });
});
