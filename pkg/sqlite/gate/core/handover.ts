/** WG-9: a planned change of leader grants no lock, and waits for the transaction that has it. */

import { HANDOVER_WAIT_MS } from "../../../replication/mode/write-gate.ts";
import { notLeading } from "../../format/gate-protocol.ts";
import { refuseWaiter } from "./lock.ts";
import type { GateStep } from "./state.ts";

export function planHandover({ state, nowMs }: GateStep, ticket: number): void {
  state.handovers.set(ticket, nowMs + HANDOVER_WAIT_MS);
}

export function advanceHandovers(step: GateStep): void {
  const { state, effects, nowMs } = step;
  const { holder, waiters, flights, handovers } = state;
  const isCommitting = flights.some(({ members }) => members.some((one) => one?.transaction));
  const isAwaited = (holder !== undefined || isCommitting) && state.stall === undefined;
  for (const [ticket, untilMs] of handovers) {
    if (untilMs === undefined || (isAwaited && nowMs < untilMs)) continue;
    handovers.set(ticket, undefined);
    effects.push({ kind: "hand_over", ticket });
  }
  // They repeat their request until a leader accepts it, which does not use up their busy timeout.
  if (holder === undefined)
    for (const waiter of waiters.values()) refuseWaiter(step, waiter, notLeading());
}
