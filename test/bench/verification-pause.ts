/**
 * What one verification costs a pair with a million records. Both nodes share this thread, and
 * all figures are its CPU time, so that other processes do not affect them.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { loopbackAddresses, nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import { silentLogger } from "../../pkg/runtime/index.ts";

const RECORDS = Number(process.env.BENCH_RECORDS ?? 1_000_000);
const BATCH = 10_000;
const ROUNDS = 5;
const PATIENT = { timeoutMs: 60_000 };
const IDS = ["a", "b"];

const DEFINITION = {
  initial: (): Map<string, object> => new Map(),
  apply(records: Map<string, object>, count: number): void {
    for (let left = count; left > 0; left -= 1) {
      const id = `object-${records.size}`;
      records.set(id, { id, segment: "s1", offset: records.size, bytes: 4_096, owner: null });
    }
  },
};

function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

export async function run(): Promise<void> {
  const library: typeof import("../../pkg/api/index.ts") = await import(
    resolve("dist/lib/index.js")
  );
  const home = mkdtempSync(join(tmpdir(), "verification-pause-"));
  const addresses = await loopbackAddresses(IDS);
  const open = (id: string) => {
    const topology = { mode: "ha_standby", voters: IDS, members: IDS } as const;
    const env = {
      ...nodeEnvironment(topology, id, join(home, id), (one) => addresses.get(one) as string),
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "24h",
      // A snapshot has a pause of its own.
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_INTERVAL: "24h",
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1000000",
    };
    return library.openStateMachine(DEFINITION, { env }, { logger: silentLogger });
  };
  const [primary, standby] = await Promise.all([open("a"), open("b")]);
  await Promise.all([primary.ready(), standby.ready()]);
  for (let added = 0; added < RECORDS; added += BATCH) await primary.apply(BATCH);
  for (let round = 0; round < ROUNDS; round += 1) {
    await primary.apply(1, PATIENT);
    const startMs = threadCpuMs();
    let lastMs = startMs;
    let longestMs = 0;
    let isDone = false;
    const onTurn = (): void => {
      const nowMs = threadCpuMs();
      longestMs = Math.max(longestMs, nowMs - lastMs);
      lastMs = nowMs;
      if (!isDone) setTimeout(onTurn, 1);
    };
    onTurn();
    await primary.replicator.order("verify", {}, PATIENT);
    isDone = true;
    const perNodeMs = (threadCpuMs() - startMs) / IDS.length;
    process.stdout.write(
      `${perNodeMs.toFixed(0)} ms per node; longest block ${longestMs.toFixed(0)} ms\n`,
    );
  }
  await Promise.allSettled([standby.close(), primary.close()]);
  rmSync(home, { recursive: true });
}
