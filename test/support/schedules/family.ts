import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import type { Level, Step } from "./schedule.ts";

/** A class of schedules whose transactions compete for the same data. */
export interface Family {
  readonly name: string;
  /** Defaults to every level of the language. */
  readonly levels?: readonly Level[];
  setup(random: SeededRandom): readonly Step[];
  /** The statements of one transaction. */
  body(random: SeededRandom, transaction: number): readonly Step[];
  /** A write over HTTP. Only families that have one run on the `http` topology. */
  httpWrite?(random: SeededRandom): Step;
  readonly inspection: readonly Step[];
}

/** Values are 0 or 1, so that many writes change nothing. */
export const bit = (random: SeededRandom): number => random.below(2);

/** One of two keys, biased so that transactions often collide. */
export const key = (random: SeededRandom): number => random.pick([1, 1, 2]);

/** Between one and `countMax` statements. */
export const several = (random: SeededRandom, countMax: number, statement: () => Step): Step[] =>
  Array.from({ length: 1 + random.below(countMax) }, statement);
