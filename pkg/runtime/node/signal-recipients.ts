/** Which processes of a command receive a signal, so that the application gets it exactly once. */

import { hasHandler, kindOf, type ProcessStatus } from "./processes.ts";

/**
 * The application below `pid`, for a signal such as SIGHUP. Shells and package managers die of such a
 * signal instead of forwarding it, and the application's own children must not get it.
 */
export function applicationBelow(
  pid: number,
  processes: readonly ProcessStatus[],
  signal: NodeJS.Signals,
): number[] {
  const kind = kindOf(pid);
  // For an EXIT trap, bash handles every fatal signal, and then exits.
  const isBlanket = kind === "shell" && hasHandler(pid, "SIGVTALRM");
  if (kind !== "package manager" && !isBlanket && hasHandler(pid, signal)) return [pid];
  const isWrapper = kind === "shell" || kind === "package manager";
  const below = processes
    .filter(({ parent }) => parent === pid)
    .flatMap((child) => applicationBelow(child.pid, processes, signal));
  // Any other parent may be a wrapper such as cross-env, or the application itself.
  const handling = below.filter(
    (one) => hasHandler(one, signal) && (isWrapper || kindOf(one) === "node"),
  );
  if (handling.length > 0) return handling;
  return isWrapper && !isBlanket && below.length > 0 ? below : [pid];
}

/** A shell forwards no SIGTERM. Any other parent does, or stops its children in its own way. */
export function isStoppedByParent(
  { parent }: ProcessStatus,
  processes: readonly ProcessStatus[],
): boolean {
  return processes.some(({ pid }) => pid === parent) && kindOf(parent) !== "shell";
}
