/** How long a snapshot of 300,000 jobs blocks the event loop, compared with `v8.serialize`. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { serialize } from "node:v8";
import { median } from "./support/report.ts";

const JOBS = 300_000;
const ROUNDS = 5;

type State = { jobs: Map<string, object> };

const PLAIN = {
  initial: (): State => ({ jobs: new Map() }),
  apply({ jobs }: State, count: number): void {
    for (let left = count; left > 0; left -= 1) {
      const id = `job-${jobs.size}`;
      const payload = `send mail to user ${jobs.size}`;
      jobs.set(id, { id, payload, state: "queued", attempts: 0, owner: null, untilMs: 1.7e12 });
    }
  },
};
const DEFINITIONS = {
  "plain data": PLAIN,
  "snapshot and restore": {
    ...PLAIN,
    snapshot: ({ jobs }: State): unknown => [...jobs],
    restore: (pairs: unknown): State => ({ jobs: new Map(pairs as [string, object][]) }),
  },
};

export async function run(): Promise<void> {
  const library: typeof import("../../pkg/api/index.ts") = await import(
    resolve("dist/lib/index.js")
  );
  for (const [name, definition] of Object.entries(DEFINITIONS)) {
    const dataDir = mkdtempSync(join(tmpdir(), "snapshot-pause-"));
    const env = { NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "1000000" };
    const node = await library.openStateMachine(definition, { dataDir, env });
    // One command per job also fills the idempotency cache, which is part of the snapshot.
    for (let added = 0; added < JOBS; added += 1_000) {
      await Promise.all(Array.from({ length: 1_000 }, () => node.apply(1)));
    }
    const rounds: number[][] = [];
    for (let round = 0; round <= ROUNDS; round += 1) {
      await node.apply(1);
      const startMs = performance.now();
      await node.read(serialize);
      const serializeMs = performance.now() - startMs;
      const delays = monitorEventLoopDelay({ resolution: 1 });
      delays.enable();
      await sleep(20);
      const before = performance.eventLoopUtilization();
      await node.replicator.compact();
      const { active } = performance.eventLoopUtilization(before);
      delays.disable();
      if (round > 0)
        rounds.push([serializeMs, delays.max / 1e6 / serializeMs, active / serializeMs]);
    }
    const column = (at: number): string => median(rounds.map((row) => row[at] ?? 0)).toFixed(2);
    process.stdout.write(
      `${name}: v8.serialize ${column(0)} ms; longest pause ${column(1)} times that, all pauses ${column(2)}\n`,
    );
    await node.close();
    rmSync(dataDir, { recursive: true });
  }
}
