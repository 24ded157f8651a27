/** Prints, as JSON, the work per operation of each workload, summed over a simulated cluster. */

import assert from "node:assert/strict";
import { loadConfig } from "../../../pkg/config/index.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import {
  SimMachine,
  SimNetwork,
  seededRandom,
  VirtualTime,
} from "../../../pkg/simulation/index.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { type ModeName, sitesOf, WITNESS } from "../../../pkg/simulation/topology.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { openStateMachineOn } from "../../../pkg/wiring/open-state-machine.ts";
import { Counters } from "./counters.ts";

const LIMIT = { ticksMax: 1_000_000 };
const ELECTED_BY_MS = 5_000;
/** Workloads are padded to whole seconds, so that the phase of the heartbeats changes no count. */
const PERIOD_MS = 1_000;

const definition = {
  initial: () => ({ values: new Map<number, string>() }),
  apply: (state: { values: Map<number, string> }, command: { key: number; value: string }) =>
    void state.values.set(command.key, command.value),
};

async function startCluster(mode: ModeName, time: VirtualTime, counters: Counters) {
  const random = seededRandom("counted-work");
  const defaults = { delayMsMin: 0, delayMsMax: 0 };
  const network = new SimNetwork({ time, random: random.fork("network"), defaults });
  const world = { time, random, network };
  if (mode === "ha_standby") await time.run(new SimWitness(WITNESS, world).start(), LIMIT);
  const members = sitesOf(mode, "semi_sync").flatMap(({ machines }) => [...machines]);
  const opening = members.map(([name, settings]) => {
    const system = new SimMachine(name, world).spawn();
    system.fileSystem.syncDelayMs = 1;
    counters.observe(system);
    const env = {
      ...settings,
      NORNICDB_DATA_DIR: "/data",
      NORNICDB_CLUSTER_THREADS: "single",
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "24h",
    };
    const { config } = loadConfig({ env });
    return openStateMachineOn(system, definition, config, { logger: silentLogger });
  });
  const nodes = await time.run(Promise.all(opening), LIMIT);
  await time.advance(ELECTED_BY_MS);
  const leader = nodes.find(({ replicator }) => replicator.isLeader());
  const follower = nodes.find((node) => node !== leader);
  assert(leader && follower, "the cluster has a leader and a follower");
  await time.run(leader.apply({ key: 0, value: "" }), LIMIT);
  await time.advance(PERIOD_MS);
  return { leader, follower };
}

const counters = new Counters();
await counters.start();
await preloadModes();
const report = { counts: {}, callsByFile: {} };
for (const mode of ["raft", "ha_standby"] as const) {
  const time = new VirtualTime();
  const { leader, follower } = await startCluster(mode, time, counters);
  const write = (node: typeof leader, bytes: number) => (n: number) =>
    node.apply({ key: n % 100, value: "v".repeat(bytes) });
  const read = () => follower.read((state) => state.values.size, { level: "LEADER" });
  const idle = () => new Promise<void>((done) => time.after(PERIOD_MS, done));
  for (const [name, operation, callers, repeats] of [
    ["idle second", idle, 1, 5],
    ["write", write(leader, 256), 1, 150],
    ["write, 64 in flight", write(leader, 256), 64, 10],
    ["write, 1024 in flight", write(leader, 256), 1024, 1],
    ["write through a follower", write(follower, 256), 1, 100],
    ["follower read", read, 1, 150],
    ["follower read, 64 in flight", read, 64, 10],
    ["write of 64 KiB", write(leader, 65_536), 1, 10],
  ] as const) {
    const startMs = time.monotonicMs();
    const caller = async () => {
      for (let n = 0; n < repeats; n += 1) await operation(n);
    };
    await counters.take();
    await time.run(Promise.all(Array.from({ length: callers }, caller)), LIMIT);
    if (operation !== idle)
      await time.advance(PERIOD_MS - ((time.monotonicMs() - startMs) % PERIOD_MS));
    const { counts, callsByFile } = await counters.take();
    const row = (totals: [string, number][]) => ({
      [`${mode}: ${name}`]: Object.fromEntries(
        totals.map(([key, total]) => [key, Number((total / callers / repeats).toPrecision(4))]),
      ),
    });
    Object.assign(report.counts, row(Object.entries(counts)));
    Object.assign(report.callsByFile, row([...callsByFile].sort()));
  }
}
process.stdout.write(JSON.stringify(report));
