/** openSqlite against the key-value example and plain better-sqlite3. Each Raft node is a process. */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { loopbackAddresses, nodeEnvironment } from "../../cmd/testing/launcher/index.js";
import { interleave, type Measured, withRatios } from "./support/closed-loop.js";
import { printTable, saveResults } from "./support/report.js";

const VOTERS = ["a", "b", "c"];

async function request<T>(node: ChildProcess, name: string): Promise<T> {
  node.send(name);
  return (await once(node, "message"))[0] as T;
}

async function startCluster(home: string, kind: string): Promise<ChildProcess[]> {
  const addresses = await loopbackAddresses(VOTERS);
  const nodes = VOTERS.map((id) =>
    fork(new URL("./support/sqlite-node.js", import.meta.url), [kind], {
      serialization: "advanced",
      env: nodeEnvironment(
        { mode: "raft", voters: VOTERS },
        id,
        path.join(home, kind, id),
        (one) => addresses.get(one) as string,
      ),
    }),
  );
  await Promise.all(nodes.map((node) => once(node, "message")));
  return nodes;
}

/** Runs a case on the leader. `cpuCores` covers all three nodes. */
async function measure(nodes: readonly ChildProcess[], name: string): Promise<Measured> {
  const ask = <T>(what: string) => Promise.all(nodes.map((node) => request<T>(node, what)));
  const leader = nodes[(await ask("leads")).indexOf(true)] as ChildProcess;
  await ask("cores");
  const measured = await request<Measured>(leader, name);
  return { ...measured, cpuCores: (await ask<number>("cores")).reduce((sum, one) => sum + one) };
}

export async function run(): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const [sqlite, keyValue] = await Promise.all([
    startCluster(home, "sqlite"),
    startCluster(home, "key-value"),
  ]);
  const baselines: Readonly<Record<string, string | undefined>> = {
    "key-value write": undefined,
    "openSqlite write": "key-value write",
    "plain write, synchronous=FULL": "openSqlite write",
    "plain read": undefined,
    "openSqlite read, ONE": "plain read",
    "openSqlite read, LEADER": "plain read",
  };
  try {
    const measured = await interleave(
      Object.keys(baselines).map((name) => ({
        name,
        run: () => measure(name.startsWith("key") ? keyValue : sqlite, name),
      })),
    );
    const rows = withRatios(measured, ({ name }) => baselines[name]);
    printTable("three Raft nodes: 64 writes or 1 read in flight, rows of 100 bytes", rows);
    saveResults("sqlite", rows);
  } finally {
    await Promise.all(
      [...sqlite, ...keyValue].map((node) => node.kill("SIGKILL") && once(node, "exit")),
    );
    rmSync(home, { recursive: true, force: true });
  }
}
