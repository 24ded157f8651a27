import { type Ratio, type SeededRandom, seededRandom } from "../../support/index.ts";
import { mixFaults, randomEnvironment, type WorldSwarm } from "../cores/swarm.ts";

/** The parameters of one run, derived from its seed. Times are in units; a tick is 100 units. */
export interface Swarm extends WorldSwarm {
  readonly voters: number;
  readonly spares: number;
  /** Only the first initial voter has `bootstrap`; otherwise all do. */
  readonly singleBootstrapper: boolean;
  /** The share of client requests that are writes. The rest are reads. */
  readonly writes: Ratio;
  readonly promoteLagEntries: number;
  /** The relative probability of each fault. */
  readonly faults: Readonly<Record<Fault, number>>;
}

const WEIGHT = {
  crash: 6,
  restart: 12,
  cut: 8,
  heal: 12,
  pause: 5,
  slow_disk: 3,
  compact: 10,
  flush: 12,
  members: 8,
  transfer: 4,
  step_down: 2,
  wipe: 2,
  log_full: 2,
  storage_full: 2,
  duel: 10,
} as const;
export type Fault = keyof typeof WEIGHT;

/** Picks a different fault mix per seed, because some bugs appear only without other faults. */
export function swarmOf(seed: number): Swarm {
  const random: SeededRandom = seededRandom(`swarm-${seed}`);
  const faults = mixFaults<Fault>(random, WEIGHT, ["duel", "cut", "crash", "members"]);
  if (faults.crash > 0 || faults.wipe > 0) faults.restart ||= 3;
  if (faults.cut > 0 || faults.duel > 0) faults.heal ||= 3;
  if (faults.compact > 0) faults.flush ||= 3;
  return {
    seed,
    voters: random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 7]),
    spares: random.pick([0, 0, 1, 2]),
    singleBootstrapper: random.chance(1, 4),
    writes: random.pick<Ratio>([
      [3, 5],
      [3, 5],
      [1, 30],
    ]),
    clientGapMax: random.pick([80, 80, 400]),
    ...randomEnvironment(random, [300, 1500, 6000, 20_000]),
    inflightMessagesMax: random.pick([8, 16, 64]),
    promoteLagEntries: random.pick([0, 4, 16]),
    faults,
  };
}
