import type { RegionId } from "../../../base/index.ts";
import type { RegionEffect, RegionNote } from "./effects.ts";
import type { RegionCoreOptions } from "./options.ts";
import type { StreamRules } from "./rules.ts";
import { NEW_RECEIVER, NEW_SENDER, type Receiver, type RegionState, type Sender } from "./state.ts";

type MutableState = { -readonly [Key in keyof RegionState]: RegionState[Key] };

/** One step of the core: a private copy of its state, and the effects emitted so far. */
export interface Turn {
  readonly options: RegionCoreOptions;
  readonly rules: StreamRules;
  /** A shallow copy of the state. Handlers replace its fields and never mutate their values. */
  readonly s: MutableState;
  readonly effects: RegionEffect[];
}

export function takeTicket(turn: Turn): number {
  turn.s.nextTicket += 1;
  return turn.s.nextTicket - 1;
}

export function note(turn: Turn, event: RegionNote, region: RegionId, reason: string): void {
  turn.effects.push({ kind: "note", event, region, reason });
}

export function senderOf(turn: Turn, region: RegionId): Sender {
  return turn.s.senders.get(region) ?? NEW_SENDER;
}

export function setSender(turn: Turn, region: RegionId, change: Partial<Sender>): void {
  const senders = new Map(turn.s.senders);
  turn.s.senders = senders.set(region, { ...senderOf(turn, region), ...change });
}

export function receiverOf(turn: Turn, region: RegionId): Receiver {
  return turn.s.receivers.get(region) ?? NEW_RECEIVER;
}

export function setReceiver(turn: Turn, region: RegionId, change: Partial<Receiver>): void {
  const receivers = new Map(turn.s.receivers);
  turn.s.receivers = receivers.set(region, { ...receiverOf(turn, region), ...change });
}
