/** The lock of the one interactive transaction that may write. It exists only on the leader. */

import { invariant } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { decodeMarker, FULL_SUFFIX } from "../../../replication/verification/wire.ts";
import {
  type BeginRequest,
  type LockStatus,
  lockedError,
  lockWaitMs,
  lostTransaction,
  notLeading,
  type StatementRequest,
  yieldWaitMs,
} from "../../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import { isCommand, isLogApplied, refuse } from "./groups.ts";
import type { GateStep, Holder, Queued, Waiter } from "./state.ts";

/** Grants the lock to the oldest waiter. */
export function grant(step: GateStep): void {
  const { state, nowMs } = step;
  const [waiter] = state.waiters.values();
  invariant(waiter !== undefined && state.holder === undefined, "a waiter gets a free lock");
  invariant(isLogApplied(step), "a transaction begins on the applied log");
  state.waiters.delete(waiter.request.id);
  const { ticket, request, isRemote } = waiter;
  const isLocal = request.isLocal === true;
  state.holder = {
    isLocal,
    isYieldable: request.isYieldable === true,
    grantedMs: nowMs,
    writingMs: nowMs,
    activeMs: nowMs,
    statements: 0,
    isContended: false,
    ...waiter,
  };
  state.totals.grants += 1;
  if (isLocal) step.effects.push({ kind: "grant", ticket, isRemote });
  else serve(step, ticket, request);
}

export function serve(
  { state, effects, nowMs }: GateStep,
  ticket: number,
  request: BeginRequest | StatementRequest,
): void {
  const { holder, writer } = state;
  invariant(holder !== undefined && holder.request.id === request.id, "only the holder is served");
  invariant(writer.name === "idle", "the writer serves one call at a time");
  state.writer = { name: "serving", ticket, sinceMs: nowMs, timeoutMs: holder.request.timeoutMs };
  effects.push({ kind: "serve", request });
}

export function markActive({ state, nowMs }: GateStep): void {
  if (state.holder === undefined) return;
  state.holder.activeMs = nowMs;
  state.holder.isContended = state.waiters.size > 0;
}

/** WG-12: the wait behind a reader does not count, so the busy timeouts of the queued writes restart. */
export function markWritten({ nowMs }: GateStep, holder: Holder): void {
  if (holder.isYieldable) holder.writingMs = nowMs;
  holder.isYieldable = false;
}

/** Rolls back whatever the writer has executed and the log does not have, and frees the lock. */
export function discard({ state, effects }: GateStep, cause?: string): void {
  const { holder, losses } = state;
  if (holder !== undefined && cause !== undefined) losses.set(holder.request.id, cause);
  if (losses.size > SQLITE_LIMITS.lossesKept) losses.delete(losses.keys().next().value as string);
  state.holder = undefined;
  effects.push({ kind: "discard", transaction: holder?.request.id });
}

export function refuseWaiter(
  { state, effects }: GateStep,
  { request, ticket }: Waiter,
  response: Error,
): void {
  state.waiters.delete(request.id);
  effects.push({ kind: "respond", ticket, response });
}

export function rollBack(step: GateStep, id: string, isUnused = false): void {
  const { waiters, holder } = step.state;
  const waiter = waiters.get(id);
  if (waiter) refuseWaiter(step, waiter, lostTransaction("its connection was closed"));
  // A commit whose client has timed out may still be queued.
  if (holder?.request.id !== id || hasQueuedCommit(step, holder)) return;
  if (isUnused && holder.isLocal) step.state.holder = undefined;
  else discard(step, "its connection or an administrator ended it");
}

function hasQueuedCommit({ state }: GateStep, { request }: Holder): boolean {
  return state.queue.some((one) => one.transaction === request.id);
}

/**
 * WG-4: to apply a marker, the writer must roll the transaction back and repeat it. Only a repair or
 * a full comparison justifies that; a periodic sample waits like a write. FS-7: the holder's commit
 * may be waiting for its files.
 */
export function passesLock({ write, transaction, files }: Queued, holder: Holder): boolean {
  if (files !== undefined) return true;
  if (write.kind !== "marker") return transaction === holder.request.id;
  const marker = decodeMarker(write.payload);
  return marker?.action !== "compare" || marker.id.endsWith(FULL_SUFFIX);
}

/**
 * WG-12: whether a holder that has not written should release the lock. Only its node knows if it
 * has, so the gate asks, and does not take the lock. Transactions that read and then write must
 * queue, so a plain BEGIN waits longer than a write.
 */
export function mustYield({ state, nowMs }: GateStep, { grantedMs }: Holder): boolean {
  const hasWaited = (arrivedMs: number, limitMs: number): boolean =>
    nowMs - Math.max(arrivedMs, grantedMs) >= limitMs;
  const isWaiterDue = ({ arrivedMs, request }: Waiter): boolean =>
    hasWaited(
      arrivedMs,
      request.isYieldable ? SQLITE_LIMITS.yieldToReaderMs : yieldWaitMs(request.waitMs),
    );
  const isWriteDue = (one: Queued): boolean =>
    isCommand(one) && hasWaited(one.arrivedMs, yieldWaitMs(one.deadlineMs - one.arrivedMs));
  return state.queue.some(isWriteDue) || [...state.waiters.values()].some(isWaiterDue);
}

/** Takes the lock from an idle holder, and then ends the waits that have timed out. */
export function expire(step: GateStep): void {
  const { state, nowMs } = step;
  const { holder, totals } = state;
  for (const one of [...(holder ? [holder] : []), ...state.waiters.values()]) {
    const isClosed = one.connectedNode !== undefined && !step.isConnected(one.connectedNode);
    one.closedMs = isClosed ? (one.closedMs ?? nowMs) : undefined;
  }
  const logsFiles = logsAwaitedFiles(step);
  if (logsFiles && holder !== undefined) holder.activeMs = nowMs;
  if (holder !== undefined && state.writer.name === "idle" && !hasQueuedCommit(step, holder)) {
    holder.isContended ||= state.waiters.size > 0 || state.queue.some(isCommand);
    const cause = expiryOf(step, holder);
    if (cause !== undefined) {
      totals.expirations += 1;
      discard(step, cause);
      return;
    }
  }
  const isTaken = !logsFiles && isWriting(step);
  for (const waiter of state.waiters.values()) {
    // WG-12: a plain BEGIN gives up without an error, but a write must outlast a reader.
    const isBlocked = holder?.isYieldable ? waiter.request.isYieldable === true : isTaken;
    if (isBlocked) waiter.blockedMs += nowMs - waiter.checkedMs;
    waiter.checkedMs = nowMs;
    const refusal = refusalOf(step, waiter, isBlocked);
    if (refusal === undefined) continue;
    totals.timeouts += 1;
    refuseWaiter(step, waiter, refusal);
  }
  const isLate = (one: Queued): boolean =>
    holder !== undefined &&
    !logsFiles &&
    !one.transaction &&
    !one.files &&
    deadlineOf(step, one, holder) <= nowMs;
  const writes = state.queue.filter(isLate);
  totals.timeouts += writes.filter(isCommand).length;
  if (writes.length === 0) return;
  state.queue = state.queue.filter((one) => !isLate(one));
  refuse(step, writes, lockedError());
}

/** FS-7: that time is neither idle time of the holder, nor busy time of a waiter. */
function logsAwaitedFiles({ state, nowMs }: GateStep): boolean {
  return nowMs - state.awaitedFilesMs < SQLITE_LIMITS.keepaliveMs;
}

/** Whether a connection would hold the lock of a plain file now. The apply of a marker does not count. */
function isWriting({ state, runningStatement }: GateStep): boolean {
  const { holder, writer, flights } = state;
  if (holder !== undefined || writer.name !== "idle" || runningStatement !== undefined) return true;
  return flights.some(({ members }) => members.some((one) => one !== undefined && isCommand(one)));
}

/**
 * WG-5: the busy timeout counts only the time for which another connection blocks the waiter.
 * @returns undefined while it may wait
 */
function refusalOf(
  { state, nowMs, view, options }: GateStep,
  { request, arrivedMs, blockedMs }: Waiter,
  isBlocked: boolean,
): Error | undefined {
  const { waitMs, timeoutMs } = request;
  if (isBlocked && blockedMs >= waitMs) return lockedError();
  const callMs = Math.max(waitMs, lockWaitMs(timeoutMs || options.commitTimeoutMs));
  if (nowMs - arrivedMs < callMs) return undefined;
  if (timeoutMs === 0) return isBlocked || view.state === "ready" ? undefined : notLeading();
  if (isBlocked || state.holder !== undefined) return lockedError();
  const message =
    "the transaction did not begin, because the leader is still applying its log: retry, or raise timeoutMs";
  return new ReplicationError("OVERLOADED", message);
}

/** WG-5: a caller without a timeout waits behind other statements, so only this holder's time counts. */
function deadlineOf({ options }: GateStep, write: Queued, holder: Holder): number {
  const { deadlineMs, arrivedMs, keepalive, timeoutMs = options.commitTimeoutMs } = write;
  if (keepalive === undefined)
    return holder.isYieldable
      ? Math.max(deadlineMs, arrivedMs + lockWaitMs(timeoutMs))
      : deadlineMs;
  if (holder.isYieldable) return Number.POSITIVE_INFINITY;
  return deadlineMs + Math.max(0, holder.writingMs - arrivedMs);
}

/**
 * WG-5: a contended holder expires before the default wait of a write ends.
 * @returns the cause, if the holder has expired
 */
function expiryOf({ nowMs, options }: GateStep, holder: Holder): string | undefined {
  const { idleMs, contendedIdleMs, silentMs, disconnectedMs } = SQLITE_LIMITS;
  const { isContended, heardMs, closedMs = nowMs, activeMs, request } = holder;
  if (isContended && nowMs - closedMs >= disconnectedMs)
    return "the connection to its node was closed while another write waited";
  if (isContended && nowMs - heardMs >= silentMs)
    return `its node was silent for ${silentMs / 1_000} s while another write waited`;
  const defaultWaitMs = lockWaitMs(options.commitTimeoutMs);
  const isAwaited = isContended && !holder.isYieldable;
  const limitMs = isAwaited ? Math.min(contendedIdleMs, lockWaitMs(defaultWaitMs)) : idleMs;
  const allowedMs = Math.max(limitMs, request.timeoutMs);
  if (nowMs - activeMs < allowedMs) return undefined;
  return `it was idle for ${allowedMs / 1_000} s${isAwaited ? " while another write waited" : ""}`;
}

export function lockStatus({ state, nowMs }: GateStep): LockStatus {
  const { holder, writer, waiters, queue, totals } = state;
  const described = holder && {
    id: holder.request.id,
    ageMs: Math.round(nowMs - holder.grantedMs),
    idleMs: writer.name === "idle" ? Math.round(nowMs - holder.activeMs) : 0,
    statements: holder.statements,
  };
  return {
    holder: described ?? null,
    waiters: waiters.size,
    queuedWrites: queue.length,
    ...totals,
  };
}
