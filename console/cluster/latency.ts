import type { ClusterDiagnostics } from "../api/types.js";

export const LATENCY_MINUTES = 30;
const MINUTE_MS = 60_000;

/**
 * The mean latency of each recent minute over all members, oldest first; undefined for a minute
 * without operations.
 */
export function meanLatencies(
  diagnostics: ClusterDiagnostics,
  kind: "write" | "sync",
  nowMs: number,
): readonly (number | undefined)[] {
  const minutes = Object.values(diagnostics).flatMap(({ pace = [] }) => pace);
  const newest = nowMs - (nowMs % MINUTE_MS);
  return Array.from({ length: LATENCY_MINUTES }, (_, index) => {
    const own = minutes.filter(
      ({ at }) => at === newest - (LATENCY_MINUTES - 1 - index) * MINUTE_MS,
    );
    const operations = own.reduce((sum, minute) => sum + minute[`${kind}s`], 0);
    const totalMs = own.reduce((sum, minute) => sum + minute[`${kind}Ms`], 0);
    return operations === 0 ? undefined : totalMs / operations;
  });
}
