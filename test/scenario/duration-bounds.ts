import type { Arguments } from "./arguments.js";

/** Bounds on the duration of a command's writes. Null means unbounded. */
export interface Bounds {
  readonly minMs: number | null;
  readonly maxMs: number | null;
  /** Writes per second. */
  readonly minRate: number | null;
}

export function toBounds(args: Arguments): Bounds {
  const optional = (name: string) => {
    const value = args.number(name, -1);
    return value < 0 ? null : value;
  };
  return {
    minMs: optional("min_ms"),
    maxMs: optional("max_ms"),
    minRate: optional("min_rate"),
  };
}

/** Reports only whether each bound holds, so that the output of a passing run is deterministic. */
export function checkBounds(
  { tookMs, count }: { readonly tookMs: number; readonly count: number },
  { minMs, maxMs, minRate }: Bounds,
): readonly string[] {
  const verdicts: string[] = [];
  const took = `${Math.round(tookMs)} ms`;
  const rate = (count / tookMs) * 1_000;
  if (minMs !== null) verdicts.push(tookMs >= minMs ? "min_ms met" : `below min_ms: ${took}`);
  if (maxMs !== null) verdicts.push(tookMs <= maxMs ? "max_ms met" : `above max_ms: ${took}`);
  if (minRate !== null) {
    verdicts.push(
      rate >= minRate ? "min_rate met" : `below min_rate: ${Math.round(rate)} writes/s`,
    );
  }
  return verdicts;
}
