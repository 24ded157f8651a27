import type { Ratio, SeededRandom } from "../../support/index.ts";

/** The faults common to all simulations. */
export type SharedFault =
  | "crash"
  | "restart"
  | "cut"
  | "heal"
  | "pause"
  | "slow_disk"
  | "compact"
  | "flush"
  | "log_full"
  | "storage_full";

/** Network, disk and clock parameters of one run. Times are in units; a tick is 100 units. */
export interface WorldSwarm {
  readonly seed: number;
  readonly loss: Ratio;
  readonly duplicate: Ratio;
  readonly spike: Ratio;
  readonly spikeMax: number;
  readonly delayMax: number;
  readonly syncMax: number;
  readonly driftPercent: number;
  readonly appendBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly clientGapMax: number;
}

type Environment = Omit<WorldSwarm, "seed" | "inflightMessagesMax" | "clientGapMax">;

export function randomEnvironment(random: SeededRandom, spikesMax: readonly number[]): Environment {
  return {
    loss: random.pick<Ratio>([
      [0, 1],
      [0, 1],
      [2, 100],
      [10, 100],
      [30, 100],
    ]),
    duplicate: random.pick<Ratio>([
      [0, 1],
      [5, 100],
      [50, 100],
    ]),
    spike: random.pick<Ratio>([
      [0, 1],
      [2, 100],
      [15, 100],
    ]),
    spikeMax: random.pick(spikesMax),
    delayMax: random.pick([20, 60, 100]),
    syncMax: random.pick([10, 40, 150]),
    driftPercent: random.pick([0, 2, 4]),
    appendBytesMax: random.pick([64, 256, 1024]),
  };
}

/**
 * Picks the fault weights of a seed: all faults, a random half, or a focus on one or two. Some bugs
 * appear only without other faults.
 * @param deep - the candidates for a second focus fault; if omitted there is only one
 */
export function mixFaults<Fault extends string>(
  random: SeededRandom,
  weights: Readonly<Record<Fault, number>>,
  deep?: readonly Fault[],
): Record<Fault, number> {
  const all = Object.keys(weights) as Fault[];
  const breadth = random.pick(["all", "half", "half", "focus"] as const);
  const focus = [random.pick(all), ...(deep === undefined ? [] : [random.pick(deep)])];
  return Object.fromEntries(
    all.map((fault) => {
      const half = random.chance(1, 2);
      const chosen = breadth === "focus" ? focus.includes(fault) : breadth === "all" || half;
      return [fault, chosen ? weights[fault] : 0];
    }),
  ) as Record<Fault, number>;
}

/** Repeats each fault by its weight, for weighted random picks. */
export function expandByWeight<Fault extends string>(
  weights: Readonly<Record<Fault, number>>,
): readonly Fault[] {
  return (Object.keys(weights) as Fault[]).flatMap((fault) =>
    new Array<Fault>(weights[fault]).fill(fault),
  );
}
