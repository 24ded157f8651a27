import { invalid } from "../../admin/invalid-field.ts";
import { parseDurationMs } from "../../base/index.ts";

/**
 * Parses a timeout such as `250ms`.
 * @returns milliseconds, above 0 and at most `maxMs`
 * @throws ReplicationError `INVALID`, naming `field`
 */
export function parseTimeoutMs(text: string, options: { field: string; maxMs: number }): number {
  const { field, maxMs } = options;
  const ms = parseDurationMs(text);
  if (ms !== undefined && ms > 0 && ms <= maxMs) return ms;
  throw invalid(
    field,
    `must be a duration above 0 and at most ${maxMs / 1_000} s`,
    "include the unit, as in 250ms, 1.5s or 1m",
  );
}
