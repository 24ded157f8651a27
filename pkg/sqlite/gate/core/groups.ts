/** SQLite cannot commit a part of a transaction, so the next group forms while one is in flight. */

import { invariant } from "../../../base/index.ts";
import { decodeEnvelope } from "../../../replication/command-envelope.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { WriteResult } from "../../../replication/mode/tickets.ts";
import type { GatedWrite } from "../../../replication/mode/write-gate.ts";
import { NOT_EXECUTED, STALE, withoutEffect } from "../../format/execution.ts";
import {
  lockWaitMs,
  lostTransaction,
  notLeading,
  type WriteClaim,
} from "../../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import type { ExecutedGroup, Flight, GateStep, Queued, WriterPhase } from "./state.ts";

export function toQueued(
  { state, nowMs, options }: GateStep,
  write: GatedWrite,
  batch: Queued["batch"],
): Queued {
  const claim = write.claim as WriteClaim | undefined;
  const waitMs = claim?.waitMs ?? lockWaitMs(claim?.timeoutMs ?? options.commitTimeoutMs);
  state.arrivals += 1;
  if (claim?.files === "awaited") state.awaitedFilesMs = nowMs;
  return {
    ...claim,
    write,
    batch,
    sequence: state.arrivals,
    arrivedMs: nowMs,
    deadlineMs: nowMs + waitMs,
    heardMs: Number.NEGATIVE_INFINITY,
    staleCount: 0,
  };
}

/** Whether it writes the database, and so is executed before it is logged. */
export function isCommand({ write, files }: Queued): boolean {
  return write.kind === undefined && files === undefined;
}

export function refuse(
  { effects }: GateStep,
  writes: readonly Queued[],
  refused: ReplicationError,
): void {
  for (const { write } of writes) effects.push({ kind: "settle", write, result: { refused } });
}

export function retireFlights({ state, options, appliedIndex }: GateStep): void {
  state.flights = state.flights.filter(
    ({ unanswered, mayBeStale, lastIndex }) =>
      unanswered > 0 && options.rules.blocksNextGroup(mayBeStale, appliedIndex >= lastIndex),
  );
}

export function isLogApplied({ state, appliedIndex, lastIndex }: GateStep): boolean {
  return state.flights.length === 0 && appliedIndex >= lastIndex;
}

export function takeGroup({ state, nowMs }: GateStep): Queued[] {
  const countMax = nowMs >= state.ungroupedUntilMs ? SQLITE_LIMITS.groupWritesMax : 1;
  let bytes = 0;
  const end = state.queue.findIndex((one, at) => {
    bytes += one.write.payload.length;
    return at === countMax || bytes > SQLITE_LIMITS.groupBytesMax || !isCommand(one);
  });
  state.pace = end < 0 ? "normal" : "backlogged";
  return state.queue.splice(0, end < 0 ? countMax : Math.max(1, end));
}

export function execute(step: GateStep, group: readonly Queued[]): void {
  const { state, effects, nowMs, lastIndex: base } = step;
  const [first] = group;
  const transaction = state.holder?.request.id;
  invariant(first !== undefined, "a group has a write");
  invariant(state.writer.name === "idle" && isLogApplied(step), "a group runs on the applied log");
  if (!isCommand(first)) {
    const needsTimestamps = first.files !== undefined;
    append(step, group, [first.write.payload], { mayBeStale: false, needsTimestamps });
    return;
  }
  invariant(
    transaction === undefined || (group.length === 1 && first.transaction === transaction),
    "no command but the holder's commit passes the write lock",
  );
  const timeoutMs = Math.max(...group.map((one) => one.timeoutMs ?? 0));
  state.writer = { name: "executing", group, base, sinceMs: nowMs, timeoutMs };
  effects.push({ kind: "execute", group, base, transaction });
}

export function onExecuted(
  step: GateStep,
  { group, base }: WriterPhase & { readonly name: "executing" },
  executed: ExecutedGroup,
): void {
  const { state } = step;
  const { payloads, parts, isLocked } = executed;
  const count = payloads.length - parts;
  invariant(count >= 1 && count <= group.length, "the writer executes a prefix of the group");
  if (!isLocked) state.holder = undefined;
  if (count < group.length) state.pace = "backlogged";
  state.queue.unshift(...group.slice(count));
  const members: (Queued | undefined)[] = group.slice(0, count);
  members.splice(-1, 0, ...new Array<undefined>(parts));
  const mayBeStale = executed.mayBeStale || step.lastIndex !== base;
  append(step, members, payloads, { mayBeStale, needsTimestamps: false });
}

/**
 * Passes on writes that the replication protocol is expected to refuse, because it knows the cause.
 * If it accepts one after all, that entry is stale.
 */
export function appendUnexecuted(step: GateStep, writes: readonly Queued[]): void {
  if (writes.length === 0) return;
  const payloads = writes.map((one) => {
    const { payload } = one.write;
    if (!isCommand(one)) return payload;
    return withoutEffect(payload, NOT_EXECUTED, decodeEnvelope(payload).data);
  });
  append(step, writes, payloads, { mayBeStale: writes.some(isCommand), needsTimestamps: true });
}

function append(
  { state, effects, nowMs, lastIndex }: GateStep,
  members: Flight["members"],
  payloads: readonly Uint8Array[],
  { mayBeStale, needsTimestamps }: Record<"mayBeStale" | "needsTimestamps", boolean>,
): void {
  const unanswered = members.length;
  const flight = {
    members,
    term: state.term,
    lastIndex: lastIndex + unanswered,
    unanswered,
    mayBeStale,
  };
  state.flights.push(flight);
  if (!needsTimestamps) state.appendedMs = nowMs;
  effects.push({ kind: "append", flight, payloads, needsTimestamps });
}

export function onResult(step: GateStep, flight: Flight, at: number, result: WriteResult): void {
  const isRefused = "refused" in result;
  const isStale = !isRefused && !result.result.ok && result.result.message === STALE.message;
  const member = flight.members[at];
  invariant(flight.unanswered > 0, "each entry has one result");
  flight.unanswered -= 1;
  flight.mayBeStale ||= isRefused || isStale;
  if (member === undefined) return;
  if (member.files === "awaited") step.state.awaitedFilesMs = step.nowMs;
  if (isStale) requeue(step, flight, member);
  else
    step.effects.push({
      kind: "settle",
      write: member.write,
      result: withCause(step, member, result),
    });
  if (isRefused && isCommand(member)) refuseLater(step, member, result.refused);
  if (flight.unanswered === 0) gather(step, flight.members.length);
}

/** The writer rejects the commit of a lost transaction, but only the gate knows why it was lost. */
function withCause({ state }: GateStep, { transaction }: Queued, given: WriteResult): WriteResult {
  const cause = transaction === undefined ? undefined : state.losses.get(transaction);
  if (cause === undefined || "refused" in given || given.result.ok) return given;
  if (given.result.message !== lostTransaction().message) return given;
  return { ...given, result: { ...given.result, message: lostTransaction(cause).message } };
}

/** The sender's node resends a write after these errors, and a queued one must not overtake it. */
export function refuseLater(step: GateStep, { sequence }: Queued, error: ReplicationError): void {
  if (!["NO_LEADER", "NOT_LEADER", "NO_STANDBY"].includes(error.code)) return;
  const { state } = step;
  const isLater = (one: Queued): boolean => one.sequence > sequence && !one.transaction;
  refuse(step, state.queue.filter(isLater), error);
  state.queue = state.queue.filter((one) => !isLater(one));
}

function requeue(step: GateStep, { members, term }: Flight, stale: Queued): void {
  const { state, view, nowMs, options } = step;
  state.ungroupedUntilMs = nowMs + SQLITE_LIMITS.ungroupedMs;
  if (stale === members.find(Boolean)) stale.staleCount += 1;
  if (state.lifecycle.name === "stopped" || !options.rules.isCurrentTerm(term, view))
    refuse(step, [stale], notLeading());
  else if (stale.staleCount > SQLITE_LIMITS.displacedRetriesMax)
    refuse(step, [stale], new ReplicationError("OVERLOADED", `${STALE.message}: retry it`));
  else {
    state.queue.splice(options.rules.requeueAt(state.queue, stale), 0, stale);
    state.pace = "backlogged";
  }
}

/**
 * Callers that are divided between two groups would alternate forever, with twice the commits. The
 * queued writes therefore wait briefly for the next writes of those that were just answered.
 */
function gather({ state, effects }: GateStep, answered: number): void {
  const { gatherMs, gatheredWritesMin, groupWritesMax } = SQLITE_LIMITS;
  const total = answered + state.queue.length;
  if (state.pace !== "normal" || total === answered) return;
  if (total < gatheredWritesMin || total > groupWritesMax) return;
  state.pace = "gathering";
  effects.push({ kind: "timer", name: "gather", ms: gatherMs });
}
