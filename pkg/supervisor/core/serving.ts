/**
 * Whether an instance serves, and for how long it has not. The probes, the restart of a hung instance
 * and the other members' view all follow from `notServing`.
 */

import { BLOCKED_MS, blockedText } from "../../replication/client/application-status.ts";
import type { Observation, Progress, SupervisorOptions, SupervisorStep } from "./state.ts";

export interface NotServing {
  readonly kind: "listener" | "blocked" | "check" | "path";
  readonly cause: string;
}

/** @returns undefined if the instance serves */
export function notServing(seen: Observation, { port }: SupervisorOptions): NotServing | undefined {
  if (seen.defect !== undefined)
    return { kind: "path", cause: `the application's path is defective: ${seen.defect.cause}` };
  if (seen.isUnchecked) return { kind: "check", cause: "its output is not yet known to be held" };
  if (port !== undefined && seen.listener !== "own") {
    const other = seen.listener === "other" ? ", which another program holds" : "";
    const cause = `the application does not accept connections on PORT (${port})${other}`;
    return { kind: "listener", cause };
  }
  if (seen.mustListen && seen.listener !== "own")
    return {
      kind: "listener",
      cause: "the application does not listen, as its earlier instances did",
    };
  if (seen.blockedMs >= BLOCKED_MS) return { kind: "blocked", cause: blockedText(seen.blockedMs) };
  return seen.checkFailure === undefined ? undefined : { kind: "check", cause: seen.checkFailure };
}

export function initialProgress(nowMs: number): Progress {
  return {
    seen: undefined,
    seenAtMs: nowMs,
    hasListened: false,
    hasServed: false,
    ageMs: 0,
    servedMs: 0,
    downMs: 0,
    blockedDownMs: 0,
    stalledMs: 0,
    isStable: false,
  };
}

/** RN-9: whether the application is known to be a server, and not a worker. */
export function isServer({ state, options }: SupervisorStep, progress: Progress): boolean {
  return options.needsNoListener ? progress.hasListened : state.hasListened;
}

/** @returns why the instance must be restarted, as the rest of a sentence about the command */
export function recordObservation(
  step: SupervisorStep,
  progress: Progress,
  observation: Observation,
): string | undefined {
  const { state, options, nowMs } = step;
  const seen = { ...observation, mustListen: isServer(step, progress) };
  const { limits, rules } = options;
  // A stall of this process is not the instance's time.
  const elapsedMs = Math.min(nowMs - progress.seenAtMs, 2 * limits.observation.intervalMsMax);
  const reason = notServing(seen, options);
  // The instance may have served until just now, and a timeout must not expire early.
  const wasServing = progress.seen !== undefined && !notServing(progress.seen, options);
  recordStall(step, progress, seen, elapsedMs);
  progress.seen = seen;
  progress.seenAtMs = nowMs;
  progress.ageMs += elapsedMs;
  if (seen.listener === "own") recordListener(step, progress);
  if (reason === undefined) recordService(step, progress, elapsedMs);
  else if (!wasServing && reason.kind !== "path") recordOutage(step, progress, seen, elapsedMs);
  const isWorker = !isServer(step, progress);
  const isProven =
    reason === undefined
      ? progress.servedMs >= limits.stableMs
      : isWorker && progress.ageMs >= limits.startMs;
  if (isProven && !progress.isStable) becomeStable(step, progress);
  const given = progress.hasServed ? options.hangTimeoutMs : options.startTimeoutMs;
  if (given === undefined && !rules.restartsByDefault(!isWorker)) return;
  const limitMs = progress.hasServed
    ? (given ?? limits.hangMs)
    : (given ?? limits.startMs) * 2 ** state.startExpiries;
  const isLost = progress.stalledMs >= limitMs;
  const cause = isLost ? "a statement has stalled the database's writer" : reason?.cause;
  if (cause === undefined || !(isLost || progress.downMs >= limitMs)) return;
  if (!progress.hasServed) state.startExpiries += 1;
  if (isLost) {
    state.isWriterLost = true;
    step.effects.push({ kind: "writer lost" });
  }
  return `did not serve for ${limitMs / 1_000} s (${cause})`;
}

/** RN-9: an event loop that still runs statements has not hung, whatever earlier samples showed. */
function recordOutage(
  { options }: SupervisorStep,
  progress: Progress,
  seen: Observation,
  elapsedMs: number,
): void {
  const isBlocked = seen.blockedMs >= BLOCKED_MS;
  if (options.rules.countsAsDown(seen)) {
    progress.downMs += elapsedMs;
    progress.blockedDownMs = isBlocked ? progress.blockedDownMs + elapsedMs : 0;
    return;
  }
  if (isBlocked) progress.downMs -= progress.blockedDownMs;
  progress.blockedDownMs = 0;
}

/** RN-12: like the hang timeout, a stall counts from its first observation. */
function recordStall(
  { state, options }: SupervisorStep,
  progress: Progress,
  seen: Observation,
  elapsedMs: number,
): void {
  if (seen.stall === undefined) {
    progress.stalledMs = 0;
    state.isWriterLost = false;
  } else if (progress.seen?.stall !== undefined && options.rules.countsAsStalled(seen))
    progress.stalledMs += elapsedMs;
}

export function recordListener(step: SupervisorStep, progress: Progress): void {
  progress.hasListened = true;
  if (!step.options.needsNoListener) rememberServer(step);
}

export function rememberServer({ state, effects }: SupervisorStep): void {
  if (state.hasListened) return;
  state.hasListened = true;
  effects.push({ kind: "remember server" });
}

function recordService(step: SupervisorStep, progress: Progress, elapsedMs: number): void {
  const { state, options } = step;
  const isQuick = progress.downMs < (options.startTimeoutMs ?? options.limits.startMs);
  if (progress.hasServed) progress.servedMs += elapsedMs;
  else if (isQuick) state.startExpiries = 0;
  progress.hasServed = true;
  progress.downMs = 0;
  progress.blockedDownMs = 0;
  state.hasFailedToStart = false;
}

function becomeStable({ state }: SupervisorStep, progress: Progress): void {
  progress.isStable = true;
  state.failures = 0;
  state.lastFailure = undefined;
  state.hasFailedToStart = false;
  state.isExcluded = false;
  state.takeover.attempts = 0;
}
