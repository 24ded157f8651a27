import { invariant } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { isFenced } from "../../../replication/mode/term-fence.ts";
import type { GatedWrite } from "../../../replication/mode/write-gate.ts";
import { notLeading } from "../../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import {
  appendUnexecuted,
  execute,
  isLogApplied,
  onExecuted,
  onResult,
  refuse,
  retireFlights,
  takeGroup,
  toQueued,
} from "./groups.ts";
import { advanceHandovers, planHandover } from "./handover.ts";
import { discard, expire, grant, markActive, passesLock, refuseWaiter } from "./lock.ts";
import { onRequest } from "./requests.ts";
import { leads } from "./rules.ts";
import { abandonCall, clearStall, detectStall, failCall, toleratesStall } from "./stall.ts";
import { type GateInput, type GateStep, IDLE, isIdle, type TimerName } from "./state.ts";

const LOCK_CHECK_MS = 50;

export function stepGate(step: GateStep, input: GateInput): void {
  const { state, view, options, effects } = step;
  if (!options.rules.isCurrentTerm(state.term, view)) {
    state.flights = [];
    if (!isIdle(state)) refuseAll(step, notLeading());
  }
  state.term = view.term;
  handle(step, input);
  if (state.pausedCommit !== undefined) resumeCommit(step, state.pausedCommit);
  if (input.kind === "result" && input.flight.unanswered > 0) return;
  retireFlights(step);
  if (state.handovers.size > 0) advanceHandovers(step);
  const isBusy = step.runningStatement !== undefined;
  if (state.writer.name === "idle" && !isBusy && isLogApplied(step)) startNext(step);
  if (state.lifecycle.name === "draining" && isIdle(state)) stop(step);
  // The end of a local statement causes no input.
  const needsTimer =
    state.holder !== undefined || state.waiters.size > 0 || (isBusy && state.queue.length > 0);
  if (state.hasLockTimer || !needsTimer) return;
  state.hasLockTimer = true;
  effects.push({ kind: "timer", name: "lock", ms: LOCK_CHECK_MS });
}

function handle(step: GateStep, input: GateInput): void {
  switch (input.kind) {
    case "admit":
      admit(step, input.writes);
      break;
    case "request": {
      const response = onRequest(step, input);
      if (response !== undefined)
        step.effects.push({ kind: "respond", ticket: input.ticket, response });
      break;
    }
    case "executed":
      if (isCommitPaused(step)) {
        const untilMs = step.nowMs + SQLITE_LIMITS.pausedCommitMs;
        step.state.pausedCommit = { executed: input.executed, untilMs };
      } else onWriterResponse(step, input);
      break;
    case "served":
    case "writer_failed":
      onWriterResponse(step, input);
      break;
    case "result":
      onResult(step, input.flight, input.at, input.result);
      break;
    case "timer":
      onTimer(step, input.name);
      break;
    case "drain":
      drain(step, input.timeoutMs);
      break;
    case "handover":
      planHandover(step, input.ticket);
      break;
    case "handover_ended":
      step.state.handovers.delete(input.ticket);
      break;
    case "tick":
      onTick(step);
      break;
    case "stepped":
      break;
  }
}

function admit(step: GateStep, writes: readonly GatedWrite[]): void {
  const { state } = step;
  const arrived = writes.map((write) => toQueued(step, write, writes));
  if (!leads(step.view)) {
    appendUnexecuted(step, arrived);
    return;
  }
  if (state.pace === "gathering") state.pace = "normal";
  for (const one of arrived) {
    const endsLock = state.holder !== undefined && one.transaction === state.holder.request.id;
    if (state.lifecycle.name === "running" || endsLock) state.queue.push(one);
    else refuse(step, [one], stopping());
  }
}

/**
 * WG-3: whether the holder's commit would be refused because the primary is renewing its lease. Any
 * other write is then sent and executed again, but the execution of a commit has ended its transaction.
 */
function isCommitPaused({ state, view }: GateStep): boolean {
  return state.holder !== undefined && view.authority === false;
}

function resumeCommit(
  step: GateStep,
  { executed, untilMs }: NonNullable<GateStep["state"]["pausedCommit"]>,
): void {
  if (isCommitPaused(step) && step.nowMs < untilMs) return;
  step.state.pausedCommit = undefined;
  onWriterResponse(step, { kind: "executed", executed });
}

function onWriterResponse(
  step: GateStep,
  input: Extract<GateInput, { readonly kind: "executed" | "served" | "writer_failed" }>,
): void {
  const { state, effects } = step;
  const { writer: call } = state;
  invariant(call.name !== "idle", "the writer responds only to a call");
  state.writer = IDLE;
  clearStall(state);
  if (call.name === "abandoned") return;
  if (input.kind === "writer_failed") failCall(step, call, input.error);
  else if (input.kind === "executed") {
    invariant(call.name === "executing", "entries are the response to a group");
    onExecuted(step, call, input.executed);
  } else {
    invariant(call.name === "serving", "a statement's result is the response to the holder");
    effects.push({ kind: "respond", ticket: call.ticket, response: input.response });
    markActive(step);
  }
}

function startNext(step: GateStep): void {
  const { state, nowMs } = step;
  const { holder, queue, lifecycle } = state;
  if (holder !== undefined) {
    const at = queue.findIndex((one) => passesLock(one, holder));
    if (at >= 0) execute(step, queue.splice(at, 1));
    if (at >= 0 || lifecycle.name !== "draining" || nowMs < lifecycle.lockUntilMs) return;
    discard(step, "the leader stopped");
  }
  if (state.waiters.size > 0 && (queue.length === 0 || mayPassQueue(state))) {
    state.turn = "group";
    grant(step);
  } else if (queue.length > 0 && state.pace !== "gathering") {
    state.turn = "lock";
    execute(step, takeGroup(step));
  }
}

/** WG-8: the caller of a fenced write may have gone, and the waiter may be its successor. */
function mayPassQueue({ turn, waiters, queue }: GateStep["state"]): boolean {
  const [waiter] = waiters.values();
  if (turn !== "lock" || waiter === undefined) return false;
  const fenced = queue.find(({ write }) => isFenced(write));
  return fenced === undefined || fenced.arrivedMs > waiter.arrivedMs;
}

function onTimer(step: GateStep, name: TimerName): void {
  const { state } = step;
  if (name === "drain") stop(step);
  else if (name === "lock") {
    state.hasLockTimer = false;
    expire(step);
  } else if (state.pace === "gathering") state.pace = "normal";
}

function onTick(step: GateStep): void {
  const { state, view, nowMs, options } = step;
  detectStall(step);
  // The sender must have the error before the node steps down, or it would forward the write again.
  if (state.stall !== undefined && options.isReplicated && !toleratesStall(step))
    abandonCall(step, notLeading());
  const isOverdue = nowMs - state.appendedMs >= SQLITE_LIMITS.slowStatementMs;
  // The protocol knows why the log does not advance, such as a full disk, and refuses the writes.
  if (isOverdue && !isLogApplied(step) && view.state !== "ready")
    appendUnexecuted(step, state.queue.splice(0));
}

/** WG-7: only another node's transaction can finish, because this node's client has closed. */
function drain(step: GateStep, timeoutMs: number): void {
  const { state, effects, nowMs } = step;
  const lockMs = state.holder?.isRemote ? Math.min(SQLITE_LIMITS.drainLockMs, timeoutMs / 2) : 0;
  state.lifecycle = { name: "draining", lockUntilMs: nowMs + lockMs };
  for (const waiter of state.waiters.values()) refuseWaiter(step, waiter, notLeading());
  effects.push({ kind: "timer", name: "drain", ms: timeoutMs });
}

function stop(step: GateStep): void {
  refuseAll(step, stopping());
  step.state.lifecycle = { name: "stopped" };
  step.effects.push({ kind: "stopped" });
}

function refuseAll(step: GateStep, refused: ReplicationError): void {
  const { state } = step;
  abandonCall(step, refused);
  for (const waiter of state.waiters.values()) refuseWaiter(step, waiter, notLeading());
  if (state.holder !== undefined) discard(step);
  refuse(step, state.queue.splice(0), refused);
}

function stopping(): ReplicationError {
  return new ReplicationError("SHUTTING_DOWN", "the node is stopping");
}
