import type { HaOptions } from "../../../pkg/replication/ha-standby/core/index.ts";
import { type Ratio, type SeededRandom, seededRandom } from "../../support/index.ts";
import { mixFaults, randomEnvironment, type WorldSwarm } from "../cores/swarm.ts";

/**
 * The parameters of one run, derived from its seed (swarm testing). Times are in units; one tick is
 * 100.
 */
export interface Swarm extends WorldSwarm {
  readonly nodes: number;
  readonly arbiter: HaOptions["arbiter"];
  readonly policy: HaOptions["policy"];
  readonly syncMode: HaOptions["syncMode"];
  readonly fallbackTicks: number | null;
  readonly autoFailover: boolean;
  /** Probability that a process starts with a random configured role. */
  readonly misconfigured: Ratio;
  readonly wants: Ratio;
  /** Probability that a node reports its pending sync as overdue, however recent it is. */
  readonly overdue?: Ratio;
  readonly inSyncLagMax: number;
  readonly arbiterLoss: Ratio;
  readonly arbiterSpike: Ratio;
  /** Probability that an in-sync set update takes effect much later, without a response. */
  readonly recordStray: Ratio;
  /** The most entries that a log retains for lagging standbys. */
  readonly retainedMax: number;
  /** Relative weights of the faults injected alongside client writes and reads. */
  readonly faults: Readonly<Record<Fault, number>>;
}

const WEIGHT = {
  crash: 6,
  restart: 12,
  cut: 8,
  heal: 12,
  pause: 5,
  slow_disk: 3,
  compact: 8,
  flush: 10,
  arbiter_cut: 6,
  arbiter_restart: 2,
  promote: 3,
  switchover: 4,
  stopped_promote: 2,
  wipe: 2,
  log_full: 2,
  storage_full: 2,
  duel: 10,
  stop: 2,
} as const;
export type Fault = keyof typeof WEIGHT;

/** Configurations with frequent manual role changes, which few random seeds reach. */
export const CORNERS = {
  "no arbiter, consistency": { arbiter: "peer", policy: "consistency" },
  "no arbiter, availability": { arbiter: "peer", policy: "availability", syncMode: "sync" },
  "a witness, semi_sync": { arbiter: "lease", syncMode: "semi_sync" },
  "overdue syncs": { overdue: [1, 2] },
} as const satisfies Record<string, Partial<Swarm>>;

export function cornerOf(seed: number, corner: keyof typeof CORNERS): Swarm {
  const swarm = swarmOf(seed);
  const { promote, switchover } = swarm.faults;
  const often = { promote: promote && 8, switchover: switchover && 10 };
  return { ...swarm, ...CORNERS[corner], faults: { ...swarm.faults, ...often } };
}

/** Some bugs only appear when other faults are absent, so each seed gets its own fault mix. */
export function swarmOf(seed: number): Swarm {
  const random: SeededRandom = seededRandom(`ha-swarm-${seed}`);
  const faults = mixFaults<Fault>(random, WEIGHT, ["duel", "cut", "crash", "pause"]);
  const kills = faults.crash + faults.wipe + faults.stop + faults.stopped_promote;
  if (kills > 0) faults.restart ||= 3;
  if (faults.cut > 0 || faults.duel > 0 || faults.arbiter_cut > 0) faults.heal ||= 3;
  if (faults.compact > 0) faults.flush ||= 3;
  return {
    seed,
    nodes: random.pick([2, 2, 2, 3, 3, 4]),
    arbiter: random.pick(["lease", "lease", "lease", "peer"] as const),
    policy: random.pick(["consistency", "consistency", "availability"] as const),
    syncMode: random.pick(["async", "semi_sync", "sync", "sync"] as const),
    fallbackTicks: random.pick([null, null, null, 20]),
    autoFailover: random.chance(7, 8),
    misconfigured: random.pick<Ratio>([
      [0, 1],
      [1, 4],
      [1, 1],
    ]),
    wants: random.pick<Ratio>([
      [0, 1],
      [1, 5],
    ]),
    clientGapMax: random.pick([60, 60, 300]),
    ...randomEnvironment(random, [300, 1500, 6000]),
    inflightMessagesMax: random.pick([2, 16, 64]),
    inSyncLagMax: random.pick([4, 40, 1000]),
    arbiterLoss: random.pick<Ratio>([
      [0, 1],
      [5, 100],
      [30, 100],
    ]),
    arbiterSpike: random.pick<Ratio>([
      [0, 1],
      [5, 100],
    ]),
    recordStray: random.pick<Ratio>([
      [0, 1],
      [0, 1],
      [1, 2],
    ]),
    retainedMax: random.pick([Number.POSITIVE_INFINITY, 60, 10]),
    faults,
  };
}
