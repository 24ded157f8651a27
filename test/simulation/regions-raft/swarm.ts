import type { RegionCoreOptions } from "../../../pkg/replication/multi-region/core/index.ts";
import type { StrategyName } from "../../../pkg/storage/crdt/codec/region-settings.ts";
import { type Ratio, type SeededRandom, seededRandom } from "../../support/index.ts";
import { mixFaults } from "../cores/swarm.ts";
import type { Swarm } from "../raft-core/swarm.ts";

const WEIGHT = {
  crash: 5,
  restart: 10,
  cut: 5,
  heal: 9,
  pause: 4,
  slow_disk: 3,
  compact: 6,
  flush: 8,
  transfer: 8,
  clock: 5,
} as const;
export type Fault = keyof typeof WEIGHT;

/** The last region's fate: it survives, is given up temporarily, or is lost. */
export type Fate = "lives" | "given_up" | "lost";

/** The parameters of one run, derived from its seed. Times are in milliseconds. */
export interface RegionSwarm {
  readonly seed: number;
  readonly regions: number;
  readonly strategy: StrategyName;
  /** Duration of the fault phase. */
  readonly spanMs: number;
  readonly clientGapMsMax: number;
  /** The share of writes that wait for another region. */
  readonly waits: Ratio;
  readonly faultGapMsMax: number;
  readonly linkGapMsMax: number;
  readonly linkLoss: Ratio;
  readonly linkDelayMsMax: number;
  readonly linkSpike: Ratio;
  readonly faults: Readonly<Record<Fault, number>>;
  readonly fate: Fate;
  readonly core: Omit<RegionCoreOptions, "self">;
}

export function swarmOf(seed: number): RegionSwarm {
  const random = seededRandom(`regions-${seed}`);
  const spanMs = random.pick([20_000, 40_000, 40_000, 90_000, 240_000]);
  const regions = random.pick([2, 3, 3]);
  const strategy = random.pick(["last_write_wins", "first_write_wins", "manual"] as const);
  return {
    seed,
    regions,
    strategy: seed % 5 === 0 ? "resolver" : strategy,
    spanMs,
    clientGapMsMax: Math.round(spanMs / random.pick([15, 40, 70])),
    waits: random.pick<Ratio>([
      [0, 1],
      [1, 3],
      [1, 1],
    ]),
    faultGapMsMax: random.pick([1_000, 3_000, 10_000]),
    linkGapMsMax: random.pick([2_000, 10_000, 30_000]),
    linkLoss: random.pick<Ratio>([
      [0, 1],
      [1, 20],
      [1, 4],
    ]),
    linkDelayMsMax: random.pick([20, 150, 600]),
    linkSpike: random.pick<Ratio>([
      [0, 1],
      [1, 30],
    ]),
    faults: pickFaults(random),
    fate: random.pick(["lives", "lives", "lives", "given_up", "lost"] as const),
    core: coreOptionsOf(random),
  };
}

function coreOptionsOf(random: SeededRandom): RegionSwarm["core"] {
  const batchChanges = random.pick([1, 3, 20]);
  return {
    batchTicks: random.pick([1, 1, 5]),
    batchChanges,
    messageChangesMax: batchChanges + random.pick([0, 3, 100]),
    messageCharsMax: 100_000,
    windowMax: random.pick([1, 3, 8]),
    proposalsMax: random.pick([1, 2, 8]),
    backoffTicks: 2,
    backoffTicksMax: 16,
    relayTicks: random.pick([4, 12, 40]),
    reportTicks: random.pick([2, 4, 10]),
    waitsMax: random.pick([2, 50]),
    keptChangesMax: 0,
  };
}

function pickFaults(random: SeededRandom): Record<Fault, number> {
  const chosen = mixFaults<Fault>(random, WEIGHT);
  if (chosen.crash > 0) chosen.restart ||= 5;
  if (chosen.cut > 0) chosen.heal ||= 5;
  if (chosen.compact > 0) chosen.flush ||= 5;
  return chosen;
}

/** One region's Raft cluster: three voters and no membership changes. */
export function raftSwarmOf({ seed }: RegionSwarm, region: number): Swarm {
  const random = seededRandom(`raft-${seed}-${region}`);
  return {
    seed: seed * 10 + region,
    voters: 3,
    spares: 0,
    singleBootstrapper: false,
    writes: [1, 1],
    clientGapMax: 100,
    loss: random.pick<Ratio>([
      [0, 1],
      [0, 1],
      [5, 100],
    ]),
    duplicate: random.pick<Ratio>([
      [0, 1],
      [5, 100],
    ]),
    spike: random.pick<Ratio>([
      [0, 1],
      [2, 100],
    ]),
    spikeMax: 1_500,
    delayMax: random.pick([5, 20, 60]),
    syncMax: random.pick([10, 40, 150]),
    driftPercent: random.pick([0, 2]),
    appendBytesMax: 4_096,
    inflightMessagesMax: random.pick([8, 64]),
    promoteLagEntries: 16,
    faults: NO_FAULTS,
  };
}

const NO_FAULTS: Swarm["faults"] = {
  crash: 0,
  restart: 0,
  cut: 0,
  heal: 0,
  pause: 0,
  slow_disk: 0,
  compact: 0,
  flush: 0,
  members: 0,
  transfer: 0,
  step_down: 0,
  wipe: 0,
  log_full: 0,
  storage_full: 0,
  duel: 0,
};
