/**
 * The life cycle of one member's instance of the application. A member has at most one instance, and
 * starts the next only when the processes of the previous one are gone and its writes have settled.
 *
 *     idle → running → terminating → settling → idle, backoff, running or stopped
 */

import { invariant } from "../../base/index.js";
import {
  backoffMs,
  deadlineOf,
  type Exit,
  type StopSignal,
  type SupervisorInput,
  type SupervisorStep,
} from "./state.js";
import { onSurvey, onTakeoverEnded } from "./takeover.js";

export function stepSupervisor(step: SupervisorStep, input: SupervisorInput): void {
  if (step.state.phase.name === "stopped") return;
  handle(step, input);
  advance(step);
}

function handle(step: SupervisorStep, input: SupervisorInput): void {
  const { state } = step;
  switch (input.kind) {
    case "granted":
      invariant(state.mandate === undefined, "a mandate is revoked before the next is granted");
      state.mandate = input.mandate;
      state.restartAtMs = step.nowMs;
      state.leaderWithoutCommand = undefined;
      if (state.suspension === undefined) break;
      if (state.suspension.term === input.mandate.term) resume(step);
      else fenceAndTerminate(step);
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
    case "exited":
      onExit(step, input.exit);
      break;
    case "gone":
      invariant(state.phase.name === "terminating", "the first process exits before the last");
      state.phase = { name: "settling" };
      step.effects.push({ kind: "settle" });
      break;
    case "settled":
      invariant(state.phase.name === "settling", "only an ended instance settles");
      state.phase = { name: "idle" };
      break;
    case "stop":
      state.isStopping = true;
      if (state.suspension !== undefined) fenceAndTerminate(step);
      terminate(step, input.signal, step.options.stopTimeoutMs);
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

/** Stops the supervisor or starts an instance, if nothing is left to wait for. */
function advance({ state, options, nowMs, effects }: SupervisorStep): void {
  const { phase, mandate } = state;
  const hasProcesses = phase.name === "running" || phase.name === "terminating";
  // A stop does not wait for unsettled writes, because the node drains them when it closes.
  if (state.isStopping && options.rules.mayClose(hasProcesses)) {
    state.phase = { name: "stopped" };
    effects.push({ kind: "stopped" });
    return;
  }
  if (hasProcesses || phase.name === "settling") return;
  if (mandate === undefined) state.phase = { name: "idle" };
  else if (nowMs < state.restartAtMs) state.phase = { name: "backoff", untilMs: state.restartAtMs };
  else {
    state.phase = { name: "running", untilMs: nowMs + options.limits.stableMs };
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

function resume({ state, effects }: SupervisorStep): void {
  state.suspension = undefined;
  effects.push({ kind: "resume" });
}

/** An exit that the supervisor has requested is neither a success nor a failure. */
function onExit(step: SupervisorStep, exit: Exit): void {
  const { state, options, nowMs, effects } = step;
  if (state.phase.name !== "running") return;
  if (exit.isSuccess) state.isStopping = true;
  else {
    const { restartMsMin, restartMsMax, failuresMax } = options.limits;
    state.failures += 1;
    state.lastFailure = exit.text;
    state.isExcluded ||= state.failures >= failuresMax;
    const restartMs = backoffMs(state.failures, restartMsMin, restartMsMax);
    state.restartAtMs = nowMs + restartMs;
    effects.push({ kind: "failed", exit, restartMs });
  }
  fenceAndTerminate(step);
}

function onTimeout(step: SupervisorStep): void {
  const { state, nowMs } = step;
  if (nowMs < (deadlineOf(state) ?? Number.POSITIVE_INFINITY)) return;
  if (state.suspension !== undefined && nowMs >= state.suspension.untilMs) {
    fenceAndTerminate(step);
    return;
  }
  if (state.phase.name !== "running") {
    kill(step);
    return;
  }
  state.phase = { name: "running", untilMs: undefined };
  state.failures = 0;
  state.lastFailure = undefined;
  state.isExcluded = false;
  state.takeover.attempts = 0;
}

function fenceAndTerminate(step: SupervisorStep): void {
  const { name } = step.state.phase;
  if (name !== "running" && name !== "terminating") return;
  terminate(step, "SIGTERM", step.options.limits.fencedStopMs);
  step.effects.push({ kind: "fence" });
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
}

function kill({ state, effects }: SupervisorStep): void {
  if (state.phase.name !== "terminating" || state.phase.untilMs === undefined) return;
  state.phase = { name: "terminating", untilMs: undefined };
  effects.push({ kind: "signal", signal: "SIGKILL" });
}
