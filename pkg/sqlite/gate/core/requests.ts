/** The requests that connections send to the gate beside the log. */

import type { JsonValue } from "../../../base/index.ts";
import {
  lockedError,
  lostTransaction,
  notLeading,
  type WriteClaim,
} from "../../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import { lockStatus, markActive, markWritten, mustYield, rollBack, serve } from "./lock.ts";
import { leads } from "./rules.ts";
import type { GateInput, GateStep, Queued, Waiter } from "./state.ts";

/** @returns undefined if a later step responds */
export function onRequest(
  step: GateStep,
  { request, ticket, isRemote, from }: GateInput & { readonly kind: "request" },
): JsonValue | Error | undefined {
  const { state, view, nowMs } = step;
  const { holder, waiters } = state;
  const contact = {
    heardMs: nowMs,
    connectedNode: from !== undefined && step.isConnected(from) ? from : undefined,
    closedMs: undefined,
  };
  if ("sql" in request || request.kind === "open") {
    const isOpen = request.kind === "open";
    const isHolder = holder?.request.id === request.id && holder.isLocal === isOpen;
    if (!isHolder || state.writer.name !== "idle")
      return lostTransaction(state.losses.get(request.id));
    Object.assign(holder, contact, { isLocal: false });
    markWritten(step, holder);
    holder.statements += Number(!isOpen);
    serve(step, ticket, request.kind === "open" ? holder.request : request);
    return undefined;
  }
  switch (request.kind) {
    case "begin":
      if (!leads(view) || state.lifecycle.name !== "running") return notLeading();
      if (waiters.size >= SQLITE_LIMITS.waitingCallsMax) return lockedError();
      waiters.set(request.id, {
        request,
        ticket,
        isRemote,
        arrivedMs: nowMs,
        blockedMs: 0,
        checkedMs: nowMs,
        ...contact,
      });
      if (holder !== undefined) holder.isContended = true;
      return undefined;
    case "rollback": {
      const cause = state.losses.get(request.id) ?? null;
      rollBack(step, request.id, request.isUnused);
      return cause;
    }
    case "status":
      return leads(view) ? lockStatus(step) : notLeading();
    default:
      if (holder?.request.id !== request.id) return keepAlive(step, request.id, contact);
      if (request.isYieldable === false) markWritten(step, holder);
      if (request.statements !== undefined) {
        holder.statements = Math.max(holder.statements, request.statements);
        markActive(step);
      }
      keepAlive(step, request.id, contact);
      return request.isYieldable && mustYield(step, holder) ? "yield" : true;
  }
}

/** @returns whether the transaction or the write can still succeed on this leader */
function keepAlive(
  { state, view, nowMs }: GateStep,
  id: string,
  contact: Partial<Waiter>,
): boolean {
  const { holder, waiters, writer, queue, flights } = state;
  const transaction = holder?.request.id === id ? holder : waiters.get(id);
  if (transaction !== undefined) Object.assign(transaction, contact);
  const lists = [
    writer.name === "executing" ? writer.group : [],
    queue,
    ...flights.map(({ members }) => members),
  ];
  const batches = new Set<Queued["batch"]>();
  for (const write of lists.flat()) {
    if (write !== undefined) batches.add(write.batch);
    if (write?.keepalive === id) write.heardMs = nowMs;
  }
  const isPending = [...batches].some((batch) =>
    batch.some(({ claim }) => (claim as WriteClaim | undefined)?.keepalive === id),
  );
  return transaction !== undefined || (isPending && view.state === "ready");
}
