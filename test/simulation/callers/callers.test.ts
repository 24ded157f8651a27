import { expect, it, onTestFinished } from "vitest";
import { ROUTING_RULES } from "../../../pkg/replication/forwarding/rules.ts";
import { RULES as PAIR_RULES } from "../../../pkg/replication/ha-standby/core/rules.ts";
import { RULES as RAFT_RULES } from "../../../pkg/replication/raft/core/rules.ts";
import { MODES } from "../../../pkg/replication/replicator.ts";
import { repeated, runsOf } from "../../support/lane-sampling.ts";
import { override } from "../accidents/override.ts";
import { findSeed } from "../support/find-seed.ts";
import { CLUSTER_FAULTS, MACHINE_FAULTS } from "./faults.ts";
import { runSeed } from "./run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(8);
/** A change of timing shifts the seed that exposes a planted bug. */
const SEARCH_SEEDS = 400;

const CASES = MODES.flatMap((mode) => {
  const faults = { ...MACHINE_FAULTS, ...(mode !== "standalone" && CLUSTER_FAULTS) };
  const all = Object.keys(faults);
  // A region routes as Raft does, and its store makes a run several times as expensive.
  return (mode === "multi_region" ? repeated(["resets"], all) : all).map((fault) => ({
    mode,
    fault,
  }));
});

it.each(CASES)(
  "DR-40 DR-41 DR-44 $mode keeps its promises to callers: $fault",
  async ({ mode, fault }) => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const command = `npm run slowness -- --callers --trace --seed ${seed} --fault "${fault}" ${mode}`;
      expect((await runSeed(mode, seed, { fault })).violations, command).toEqual([]);
    }
  },
);

it("HA-25 an idle primary delivers its request to take over before it stops", async () => {
  expect((await runSeed("ha_standby", 1_128, { fault: "rolling restart" })).violations).toEqual([]);
});

it.each([1_362, 1_365])("UP-4 a stop right after the first write pauses none: %d", async (seed) => {
  expect((await runSeed("ha_standby", seed)).violations).toEqual([]);
});

it("TR-54 a node that was cut off reconnects to its leader once another member reaches it", async () => {
  expect((await runSeed("raft", 1_503, { fault: "silence" })).violations).toEqual([]);
});

it.each([
  {
    title: "new writes that pass the queue",
    mode: "raft",
    fault: "resets",
    invariant: "call order",
    first: 7,
    plant: () => override(ROUTING_RULES, { maySendNew: () => true }),
  },
  {
    title: "a leader that ignores a refused predecessor",
    mode: "ha_standby",
    fault: "transfer",
    invariant: "call order",
    first: 116,
    plant: () => override(ROUTING_RULES, { continuesChain: () => true, isOvertaken: () => false }),
  },
  {
    title: "reads that are not retried",
    mode: "ha_standby",
    fault: "transfer",
    invariant: "read availability",
    first: 4,
    plant: () => override(ROUTING_RULES, { retriesRead: () => false }),
  },
  {
    title: "writes that ignore their deadline",
    mode: "raft",
    fault: "silence beyond the default timeout",
    invariant: "deadline",
    first: 1,
    plant: () => override(ROUTING_RULES, { waitsUntilMs: (_deadlineMs, defaultMs) => defaultMs }),
  },
  {
    title: "a successor that does not delay its tasks",
    mode: "raft",
    fault: "resets",
    invariant: "leader tasks",
    first: 13,
    plant: () => override(RAFT_RULES, { mayRunTasks: () => true }),
  },
  {
    title: "a primary that waits for a stopped standby",
    mode: "ha_standby",
    fault: "rolling restart",
    invariant: "planned stop",
    first: 11,
    plant: () => override(PAIR_RULES, { isLostAtOnce: () => false }),
  },
] as const)("the callers expose $title", async ({ mode, fault, invariant, first, plant }) => {
  const restore = plant();
  onTestFinished(restore);
  const seed = await findSeed(first, SEARCH_SEEDS, async (seed) => {
    const { violations } = await runSeed(mode, seed, { fault });
    return violations.some((one) => one.invariant === invariant);
  });
  restore();
  expect((await runSeed(mode, seed, { fault })).violations).toEqual([]);
});
