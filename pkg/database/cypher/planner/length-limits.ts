import { Float, type Value } from "../../../storage/values/index.ts";
import type { LengthLimit } from "./plan.ts";

/** The repetitions that a limit allows; negative if no length satisfies it. */
export function repetitionsWithin({ isStrict, others, factor }: LengthLimit, given: Value): number {
  const value = given instanceof Float ? given.value : given;
  if ((typeof value !== "number" && typeof value !== "bigint") || Number.isNaN(value)) return -1;
  const length = isStrict ? Math.ceil(Number(value)) - 1 : Math.floor(Number(value));
  return Math.floor((length - others) / factor);
}
