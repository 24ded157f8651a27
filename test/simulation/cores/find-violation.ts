import { isViolation } from "./violation.ts";

export interface Finding {
  readonly seed: number;
  readonly message: string;
}

export interface Seeds {
  readonly from: number;
  readonly to: number;
}

/** Returns the first seed whose run has a violation, if any. */
export function findViolation(
  { from, to }: Seeds,
  run: (seed: number) => unknown,
): Finding | undefined {
  for (let seed = from; seed <= to; seed += 1) {
    try {
      run(seed);
    } catch (error) {
      if (isViolation(error)) return { seed, message: error.message };
      throw error;
    }
  }
  return undefined;
}
