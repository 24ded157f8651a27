import type { ClusterDiagnostics } from "../api/types.ts";

const MINUTES = 30;
const MINUTE_MS = 60_000;

/** The operations of each recent minute on all members, oldest first, with their mean latency. */
export function recentMinutes(
  diagnostics: ClusterDiagnostics,
  kind: "write" | "sync",
  nowMs: number,
): readonly { readonly operations: number; readonly meanMs: number | undefined }[] {
  const minutes = Object.values(diagnostics).flatMap(({ pace = [] }) => pace);
  const newest = nowMs - (nowMs % MINUTE_MS);
  return Array.from({ length: MINUTES }, (_, index) => {
    const own = minutes.filter(({ at }) => at === newest - (MINUTES - 1 - index) * MINUTE_MS);
    const operations = own.reduce((sum, minute) => sum + minute[`${kind}s`], 0);
    const totalMs = own.reduce((sum, minute) => sum + minute[`${kind}Ms`], 0);
    return { operations, meanMs: operations === 0 ? undefined : totalMs / operations };
  });
}
