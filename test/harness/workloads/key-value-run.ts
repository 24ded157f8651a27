import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import type { Health } from "../../../pkg/api/index.ts";
import { clusterEnvironments, type Environment } from "../embedded-cluster.ts";
import { ROOT } from "../nornicd.ts";

const PROGRAM = path.join(ROOT, "test/harness/workloads/key-value-load.ts");
/** The pace of the writes that continue until every node has compacted its log. */
const STEP_WRITES = 50;
const STEP_MS = 250;

function startNode(env: Environment) {
  const child = spawn(process.execPath, [PROGRAM], { env, stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const kill = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  onTestFinished(kill);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const request = async <T>(body: object): Promise<T> => {
    child.stdin.write(`${JSON.stringify(body)}\n`);
    return JSON.parse((await lines.next()).value);
  };
  return { kill, request };
}

/**
 * Writes distinct keys through the nodes of a raft cluster in turn, kills all three, restarts them
 * and expects every write exactly once on each.
 * @returns the largest log that any node had between two rounds, and the timings
 */
export async function writeKillAndCount(writes: number, rounds: number, settings: Environment) {
  const environments = await clusterEnvironments("raft", settings);
  const nodes = environments.map(startNode);
  const largest = { logEntries: 0, logBytes: 0 };
  const startMs = performance.now();
  for (let round = 0; round < rounds; round += 1) {
    const [from, to] = [round, round + 1].map((at) => Math.floor((at * writes) / rounds));
    await nodes[round % nodes.length]?.request({ op: "write", from, to });
    for (const node of nodes) {
      const { lastIndex, firstIndex, logBytes } = await node.request<Health>({ op: "health" });
      largest.logEntries = Math.max(largest.logEntries, lastIndex - firstIndex + 1);
      largest.logBytes = Math.max(largest.logBytes, logBytes);
    }
  }
  const writeMs = performance.now() - startMs;
  // The log is kept back to the previous snapshot, so the first segment may outlast two of them.
  let total = writes;
  for (const node of nodes) {
    while ((await node.request<Health>({ op: "health" })).firstIndex === 1) {
      expect(total, "writes without a compaction").toBeLessThan(4 * writes);
      await node.request({ op: "write", from: total, to: total + STEP_WRITES });
      total += STEP_WRITES;
      await sleep(STEP_MS);
    }
  }
  await Promise.all(nodes.map((node) => node.kill()));
  const killedMs = performance.now();
  const counts = environments.map((env) => startNode(env).request({ op: "count", to: total }));
  expect(await Promise.all(counts)).toEqual(nodes.map(() => ({ present: total, revision: total })));
  return { ...largest, writeMs, restartMs: performance.now() - killedMs };
}
