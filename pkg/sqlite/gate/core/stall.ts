/** A statement cannot be interrupted, and a slow one cannot be told from an endless one. */

import { decodeEnvelope } from "../../../replication/command-envelope.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import { appendUnexecuted, isCommand, refuse, refuseLater } from "./groups.ts";
import { discard } from "./lock.ts";
import type { GateStep, Queued, WriterPhase } from "./state.ts";

export function detectStall(step: GateStep): void {
  const { state, effects, nowMs, options, runningStatement: id } = step;
  if (state.localStatement?.id !== id) {
    if (state.localStatement !== undefined) clearStall(state);
    state.localStatement = id === undefined ? undefined : { id, sinceMs: nowMs };
  }
  if (options.applyTimeoutMs === 0) return;
  detectAbandonment(step);
  const { writer, stall, localStatement } = state;
  const call = writer.name === "idle" ? undefined : writer;
  const sinceMs = (localStatement ?? call)?.sinceMs;
  if (sinceMs === undefined || stall !== undefined) return;
  const limitMs = Math.max(options.applyTimeoutMs, call?.timeoutMs ?? 0);
  if (nowMs - sinceMs < limitMs) return;
  state.stall = `the SQLite writer is stalled: a write that is not in the log has run for ${limitMs / 1_000} s`;
  effects.push({ kind: "stalled" });
}

/** UW-2: nobody can use the result of such a statement, so it gets no time beyond a short grace. */
function detectAbandonment(step: GateStep): void {
  const { state, effects, nowMs } = step;
  if (!isAbandoned(step) || state.abandoned?.isStalled) return;
  state.abandoned ??= { sinceMs: nowMs, isStalled: false };
  if (nowMs - state.abandoned.sinceMs < SQLITE_LIMITS.abandonedQueryMs) return;
  state.abandoned.isStalled = true;
  state.stall =
    "the SQLite writer is stalled: it still runs a query or a write whose transaction has ended, as when its process dies, and cannot be interrupted";
  effects.push({ kind: "stalled" });
}

function isAbandoned({ state, statements }: GateStep): boolean {
  if (state.localStatement !== undefined) return statements?.isAbandoned === true;
  return (
    state.writer.name !== "idle" && state.holder === undefined && statements?.isServing === true
  );
}

export function clearStall(state: GateStep["state"]): void {
  state.stall = undefined;
  state.abandoned = undefined;
}

/**
 * WG-6: a stalled write is lost if the node steps down. It may therefore finish while its caller
 * waits for it or retries it, and, outside a transaction, while it delays no other write.
 */
export function toleratesStall({ state, nowMs, options }: GateStep): boolean {
  const { writer, holder, stall } = state;
  const { applyTimeoutMs, commitTimeoutMs } = options;
  const isAwaited = ({ heardMs }: { readonly heardMs: number }): boolean =>
    nowMs - heardMs < Math.max(commitTimeoutMs, SQLITE_LIMITS.silentMs);
  if (stall === undefined || state.abandoned?.isStalled) return false;
  if (state.localStatement !== undefined)
    return holder?.isLocal === true && !holder.isRemote && isAwaited(holder);
  if (writer.name === "serving") return holder !== undefined && isAwaited(holder);
  if (writer.name !== "executing") return false;
  // Any member may be the slow one, so a caller that waits behind it must not keep it running.
  if (writer.group.every(isAwaited)) return true;
  const idOf = ({ write }: Queued): string => decodeEnvelope(write.payload).requestId;
  const ids = new Set(writer.group.map(idOf).filter(Boolean));
  const waiting = state.queue.filter(isCommand);
  const retries = waiting.filter((one) => ids.has(idOf(one)));
  if (retries.length === waiting.length && state.waiters.size === 0) return true;
  return retries.some(
    ({ arrivedMs, timeoutMs = commitTimeoutMs }) => nowMs - arrivedMs < timeoutMs + applyTimeoutMs,
  );
}

/** Fails the writer's caller. A slow write gets an error that no node forwards to the next leader. */
export function abandonCall(step: GateStep, error: ReplicationError): void {
  const { state, nowMs } = step;
  const { writer, stall } = state;
  if (writer.name === "idle" || writer.name === "abandoned") return;
  const elapsedMs = Math.round(nowMs - writer.sinceMs);
  const message = `the write was not applied: a statement had run for ${elapsedMs / 1_000} s, and its node is stepping down`;
  const hint = "correct an endless statement; for a slow one, raise timeoutMs";
  const code = stall === undefined ? "OVERLOADED" : "CONFLICT";
  const isSlow = stall !== undefined || elapsedMs >= SQLITE_LIMITS.slowStatementMs;
  state.writer = { name: "abandoned", sinceMs: writer.sinceMs, timeoutMs: writer.timeoutMs };
  failCall(step, writer, isSlow ? new ReplicationError(code, message, { hint }) : error);
}

export function failCall(
  step: GateStep,
  call: Extract<WriterPhase, { readonly name: "executing" | "serving" }>,
  error: Error,
): void {
  discard(step, error.message);
  if (call.name === "serving")
    step.effects.push({ kind: "respond", ticket: call.ticket, response: error });
  else if (error instanceof ReplicationError) {
    refuse(step, call.group, error);
    refuseLater(step, call.group[0] as Queued, error);
  } else {
    // The writer has failed. Applying an entry reports that to the node, which repairs or stops.
    appendUnexecuted(step, call.group);
  }
}
