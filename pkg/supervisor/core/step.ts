/**
 * The life cycle of one member's instance of the application. A member has at most one instance, and
 * starts the next only when the processes of the previous one are gone and its writes have settled.
 *
 *     idle → preparing → running → terminating → settling → idle, backoff, preparing or stopped
 */

import { invariant } from "../../base/index.ts";
import { BLOCKED_MS } from "../../replication/client/application-status.ts";
import { initialProgress, isServer, recordListener, recordObservation } from "./serving.ts";
import {
  backoffMs,
  type Exit,
  type Mandate,
  type Observation,
  type StopSignal,
  type SupervisorInput,
  type SupervisorState,
  type SupervisorStep,
} from "./state.ts";
import { onSurvey, onTakeoverEnded } from "./takeover.ts";

export function stepSupervisor(step: SupervisorStep, input: SupervisorInput): void {
  if (step.state.phase.name === "stopped") return;
  handle(step, input);
  advance(step);
}

/** Whether a planned stop or move must still wait for the instance. */
export function isEnding({ phase }: SupervisorState): boolean {
  if (phase.name === "settling") return phase.untilMs !== undefined;
  return phase.name === "running" || phase.name === "terminating";
}

function handle(step: SupervisorStep, input: SupervisorInput): void {
  const { state, options, nowMs } = step;
  switch (input.kind) {
    case "granted":
      onGrant(step, input.mandate);
      break;
    case "lapsed":
      onLapse(step);
      break;
    case "revoked":
      state.mandate = undefined;
      fenceAndTerminate(step);
      break;
    case "imported":
      fenceAndTerminate(step);
      break;
    case "prepared":
      onPrepared(step, input.failure);
      break;
    case "observed":
      onObservation(step, input.observation);
      break;
    case "exited":
      onExit(step, input.exit);
      break;
    case "gone":
      invariant(state.phase.name === "terminating", "the first process exits before the last");
      state.phase = { name: "settling", untilMs: nowMs + options.limits.settleWaitMs };
      step.effects.push({ kind: "settle" });
      break;
    case "progressed":
      if (state.phase.name === "settling" && state.phase.untilMs !== undefined)
        state.phase = { name: "settling", untilMs: nowMs + options.limits.settleWaitMs };
      break;
    case "settled":
      invariant(state.phase.name === "settling", "only an ended instance settles");
      state.phase = { name: "idle" };
      state.move &&= { ...state.move, failure: input.failure };
      break;
    case "stop":
      state.isStopping = true;
      if (state.suspension !== undefined) fenceAndTerminate(step);
      terminate(step, input.signal, options.stopTimeoutMs);
      break;
    case "move":
      onMove(step);
      break;
    case "move failed":
      state.move = undefined;
      break;
    case "kill":
      kill(step);
      break;
    case "timeout":
      onTimeout(step);
      break;
    case "surveyed":
      onSurvey(step, input.survey);
      break;
    case "takeover ended":
      onTakeoverEnded(step);
      break;
  }
}

/** Stops the supervisor or prepares an instance, if nothing is left to wait for. */
function advance({ state, options, nowMs, effects }: SupervisorStep): void {
  const { phase, mandate } = state;
  if (state.isStopping && options.rules.mayClose(isEnding(state))) {
    state.phase = { name: "stopped" };
    effects.push({ kind: "stopped" });
    return;
  }
  if (phase.name !== "idle" && phase.name !== "backoff") return;
  if (mandate === undefined || state.move !== undefined) state.phase = { name: "idle" };
  else if (nowMs < state.restartAtMs) state.phase = { name: "backoff", untilMs: state.restartAtMs };
  else {
    state.phase = { name: "preparing", isCancelled: false };
    effects.push({ kind: "prepare", mandate: { term: options.rules.fenceOf(mandate.term) } });
  }
}

function onGrant(step: SupervisorStep, mandate: Mandate): void {
  const { state } = step;
  invariant(state.mandate === undefined, "a mandate is revoked before the next is granted");
  state.mandate = mandate;
  state.restartAtMs = step.nowMs;
  state.leaderWithoutCommand = undefined;
  state.isWriterLost = false;
  if (state.move?.term !== mandate.term) state.move = undefined;
  if (state.suspension === undefined) return;
  if (state.suspension.term === mandate.term) resume(step);
  else fenceAndTerminate(step);
}

function onPrepared(step: SupervisorStep, failure: string | undefined): void {
  const { state, options, nowMs, effects } = step;
  const { phase, mandate } = state;
  invariant(phase.name === "preparing", "only a preparation ends");
  state.phase = { name: "idle" };
  if (phase.isCancelled) return;
  invariant(mandate !== undefined, "the end of a mandate cancels its preparation");
  if (failure !== undefined) countFailure(step, `could not be started (${failure})`, false);
  else {
    state.phase = { name: "running", progress: initialProgress(nowMs) };
    effects.push({ kind: "start", mandate: { term: options.rules.fenceOf(mandate.term) } });
  }
}

/**
 * RN-8: a stall of one second can outlast the lease, and a restart takes many applications much
 * longer. A suspended instance does nothing beside a successor that this node does not know of yet.
 */
function onLapse(step: SupervisorStep): void {
  const { state, options, nowMs, effects } = step;
  const { mandate } = state;
  invariant(mandate !== undefined, "only a granted mandate lapses");
  state.mandate = undefined;
  if (state.phase.name === "running") {
    state.suspension = { term: mandate.term, untilMs: nowMs + options.limits.suspensionMsMax };
    effects.push({ kind: "suspend" });
  } else fenceAndTerminate(step);
}

function resume({ state, nowMs, effects }: SupervisorStep): void {
  state.suspension = undefined;
  if (state.phase.name === "running") state.phase.progress.seenAtMs = nowMs;
  effects.push({ kind: "resume" });
}

/** RN-11: each request renews the move, so that the instance returns if the requester has died. */
function onMove(step: SupervisorStep): void {
  const { state, options, nowMs } = step;
  const term = state.mandate?.term;
  if (term === undefined) return;
  state.move = { term, untilMs: nowMs + options.limits.moveMs, failure: state.move?.failure };
  terminate(step, "SIGTERM", options.stopTimeoutMs);
}

function onObservation(step: SupervisorStep, observation: Observation): void {
  const { phase, suspension } = step.state;
  if (phase.name !== "running" || suspension !== undefined) return;
  const expiry = recordObservation(step, phase.progress, observation);
  if (expiry === undefined) return;
  countFailure(step, expiry, phase.progress.hasServed);
  // A blocked event loop cannot handle the signal, and no request can finish without the writer.
  const { stopTimeoutMs, limits } = step.options;
  const isBlocked = observation.blockedMs >= BLOCKED_MS || step.state.isWriterLost;
  terminate(step, "SIGTERM", isBlocked ? limits.fencedStopMs : stopTimeoutMs);
}

/** An exit that the supervisor has requested is neither a success nor a failure. */
function onExit(step: SupervisorStep, exit: Exit): void {
  const { state, effects } = step;
  if (state.phase.name !== "running") return;
  const { progress } = state.phase;
  if (exit.hasListened) recordListener(step, progress);
  if (!exit.isSuccess) countFailure(step, exit.text, progress.hasServed);
  else if (step.options.port !== undefined && isServer(step, progress) && !progress.hasListened)
    countFailure(step, `${exit.text} before it listened on PORT`, false);
  else {
    state.isStopping = true;
    effects.push({ kind: "succeeded" });
  }
  fenceAndTerminate(step);
}

function countFailure(step: SupervisorStep, text: string, hasServed: boolean): void {
  const { state, options, nowMs, effects } = step;
  const { restartMsMin, restartMsMax, failuresMax } = options.limits;
  state.failures += 1;
  state.lastFailure = text;
  state.hasFailedToStart = !hasServed;
  state.isExcluded ||= state.failures >= failuresMax;
  const restartMs = backoffMs(state.failures, restartMsMin, restartMsMax);
  state.restartAtMs = nowMs + restartMs;
  effects.push({ kind: "failed", text, restartMs });
}

function onTimeout(step: SupervisorStep): void {
  const { state, nowMs } = step;
  const isDue = (untilMs: number | undefined): boolean => untilMs !== undefined && nowMs >= untilMs;
  if (isDue(state.move?.untilMs)) state.move = undefined;
  if (isDue(state.suspension?.untilMs)) fenceAndTerminate(step);
  else if ("untilMs" in state.phase && isDue(state.phase.untilMs)) kill(step);
}

function fenceAndTerminate(step: SupervisorStep): void {
  const { name } = step.state.phase;
  terminate(step, "SIGTERM", step.options.limits.fencedStopMs);
  if (name === "running" || name === "terminating") step.effects.push({ kind: "fence" });
  if (step.state.suspension !== undefined) resume(step);
}

/** Signals a running instance once. A later call can only shorten the time that it has left. */
function terminate(step: SupervisorStep, signal: StopSignal, graceMs: number): void {
  const { state, nowMs, effects } = step;
  const { phase } = state;
  if (phase.name === "running") {
    state.phase = { name: "terminating", untilMs: nowMs + graceMs };
    effects.push({ kind: "signal", signal });
  } else if (phase.name === "terminating" && phase.untilMs !== undefined)
    state.phase = { name: "terminating", untilMs: Math.min(phase.untilMs, nowMs + graceMs) };
  else if (phase.name === "preparing" && !phase.isCancelled) {
    state.phase = { name: "preparing", isCancelled: true };
    effects.push({ kind: "cancel preparation" });
  }
}

/** Ends the wait for an instance. The node drains unsettled writes when it closes or hands over. */
function kill({ state, effects }: SupervisorStep): void {
  const { phase } = state;
  if (phase.name === "settling") state.phase = { name: "settling", untilMs: undefined };
  if (phase.name !== "terminating" || phase.untilMs === undefined) return;
  state.phase = { name: "terminating", untilMs: undefined };
  effects.push({ kind: "signal", signal: "SIGKILL" });
}
