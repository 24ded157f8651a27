import { type RegionId, unreachable } from "../../../base/index.ts";
import type { RegionInput, RegionStep } from "./effects.ts";
import { assertRegionInvariants } from "./invariants.ts";
import { lagOf, type RegionLag } from "./lag.ts";
import { checkRegionOptions, type RegionCoreOptions } from "./options.ts";
import { endReceiving, onProposed, onRequest } from "./receiving.ts";
import { STREAM_RULES, type StreamRules } from "./rules.ts";
import {
  advanceSender,
  onLoaded,
  onNotKept,
  onPeerChanged,
  onReply,
  onUnreachable,
} from "./sending.ts";
import { INITIAL_REGION_STATE, type RegionState, type RegionView } from "./state.ts";
import type { Turn } from "./turn.ts";
import { seqOf } from "./vectors.ts";
import { endWaits, onCancelWait, onWait } from "./waits.ts";

/** The cross-region streaming protocol of one node, as a pure function of state and input. */
export interface RegionCore {
  readonly initial: RegionState;
  step(state: RegionState, input: RegionInput): RegionStep<RegionState>;
  /** Returns the replication lag of each other region, as known to this node. */
  lag(state: RegionState): ReadonlyMap<RegionId, RegionLag>;
  /** @throws InvariantViolation when the state breaks a rule */
  assertInvariants(state: RegionState): void;
}

/** @throws InvariantViolation when the options contradict each other */
export function createRegionCore(
  options: RegionCoreOptions,
  rules: StreamRules = STREAM_RULES,
): RegionCore {
  checkRegionOptions(options);
  return {
    initial: INITIAL_REGION_STATE,
    step: (state, input) => {
      const turn: Turn = { options, rules, s: { ...state }, effects: [] };
      handle(turn, input);
      if (turn.s.leading)
        for (const region of turn.s.view.known.keys()) advanceSender(turn, region);
      return { state: turn.s, effects: turn.effects };
    },
    lag: (state) => lagOf(state, options.self),
    assertInvariants: (state) => assertRegionInvariants(state, options),
  };
}

function handle(turn: Turn, input: RegionInput): void {
  switch (input.kind) {
    case "tick":
      turn.s.now += 1;
      return;
    case "role":
      onRole(turn, input.leading, input.leader);
      return;
    case "applied":
      onApplied(turn, input.view);
      return;
    case "peer_changed":
      onPeerChanged(turn, input.region, input.isRecovering);
      return;
    case "loaded":
      onLoaded(turn, input.region, input.ticket, input.run);
      return;
    case "not_kept":
      onNotKept(turn, input.region, input.ticket);
      return;
    case "request":
      onRequest(turn, input.call, input.message);
      return;
    case "reply":
      onReply(turn, input.region, input.ticket, input.answer);
      return;
    case "unreachable":
      onUnreachable(turn, input.region, input.ticket);
      return;
    case "proposed":
      onProposed(turn, input.ticket, input.outcome);
      return;
    case "wait":
      onWait(turn, input.request, input.seq);
      return;
    case "cancel_wait":
      onCancelWait(turn, input.request);
      return;
    default:
      unreachable(input);
  }
}

/**
 * Handles a leadership change. If this node gains or loses leadership, all streams to other regions
 * are reset, so a new leader first queries each region's position.
 */
function onRole(turn: Turn, leading: boolean, leader: string | null): void {
  const { s } = turn;
  s.leader = leader;
  if (s.leading === leading) return;
  s.leading = leading;
  endWaits(turn);
  endReceiving(turn);
  s.senders = new Map();
}

const MARKS_MAX = 1_024;

function onApplied(turn: Turn, view: RegionView): void {
  const { s, options } = turn;
  const before = seqOf(s.view.have, options.self);
  s.view = view;
  const seq = seqOf(view.have, options.self);
  if (seq === before) return;
  if (seq < before) s.marks = [];
  const last = s.marks.at(-1);
  const kept = last?.at === s.now ? s.marks.slice(0, -1) : s.marks;
  const thinned = kept.length < MARKS_MAX ? kept : kept.filter((_, at) => at % 2 === 1);
  s.marks = [...thinned, { seq, at: s.now }];
}
