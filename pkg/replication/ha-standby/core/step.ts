import { type LogIndex, type NodeId, type Term, unreachable } from "../../../base/index.ts";
import { onApplyRefused } from "../../core/applying.ts";
import type { Acknowledgeable } from "../../core/state.ts";
import { beginTurn, finishTurn, inSeconds, note } from "../../core/turn.ts";
import { firstOfTerm } from "../../progress/index.ts";
import type { HaMessage } from "../messages.ts";
import {
  acknowledgedOnApply,
  advanceCommit,
  onApplied,
  onApplyRetry,
  releaseDeferredAcks,
} from "./commit.ts";
import { onPersisted, onPersistRefused, onRecovered } from "./durability.ts";
import type { ArbiterOutcome, HaInput, HaStep } from "./effects.ts";
import {
  advanceSwitchover,
  onPromote,
  onPromoteCommand,
  onSwitchover,
  resumeTakeover,
} from "./failover/admin-commands.ts";
import { holdsLease } from "./failover/authority.ts";
import { onFence, onPositionQuery } from "./failover/fencing.ts";
import { updateInSyncSet } from "./failover/in-sync.ts";
import { onLeaseResponse } from "./failover/lease.ts";
import {
  advancePromotion,
  onFenceResponse,
  onPositionResponse,
  onPromotionArbiterResponse,
} from "./failover/promotion.ts";
import { onSuperseded, stepDown, stepDownToReclaim } from "./failover/roles.ts";
import { onHeartbeatResponse, onWalAck } from "./heartbeats.ts";
import { assertHaInvariants } from "./invariants.ts";
import { checkHaOptions, type HaOptions } from "./options.ts";
import { onEntriesSent, onUnreachable } from "./replication.ts";
import { RULES, type Rules } from "./rules.ts";
import {
  onCompacted,
  onInstalled,
  onSalvaged,
  onSnapshotFailed,
  onSnapshotReceived,
  startInstall,
} from "./standby/rejoin.ts";
import { isConnected, stageOf } from "./standby/stage.ts";
import { onEchoed, onHeartbeat, onWalBatch } from "./standby/wal-receiver.ts";
import { copyState, type HaState, INITIAL_HA_STATE } from "./state.ts";
import { onStalled, onTick } from "./tick.ts";
import { type HaCoreTypes, setEpoch, type Turn } from "./turn.ts";
import { type HaView, viewOf } from "./view.ts";
import { onDisk, onPropose, onRead, onStop, servesReadsIn } from "./writes.ts";

/**
 * The replication protocol of one primary and its standbys, as a pure function of state and input.
 */
export interface HaCore {
  readonly initial: HaState;
  step(state: HaState, input: HaInput): HaStep<HaState>;
  view(state: HaState): HaView;
  acknowledgedOnApply(state: HaState, upTo: LogIndex): Acknowledgeable | undefined;
  servesReadsIn(state: HaState, ticks: number): boolean;
  /** @throws InvariantViolation if the state is inconsistent */
  assertInvariants(state: HaState): void;
}

/** @throws InvariantViolation when the options contradict each other */
export function createHaCore(options: HaOptions, rules: Rules = RULES): HaCore {
  checkHaOptions(options);
  const deps = { options, rules };
  // Cache the status view of the latest state: callers request it several times after each step.
  let seen: { readonly state: HaState; readonly view: HaView } | undefined;
  return {
    initial: INITIAL_HA_STATE,
    step: (state, input) => {
      const turn = beginTurn<HaCoreTypes>(deps, copyState(state));
      const stage = stageOf(deps, state);
      handle(turn, input);
      afterInput(turn, state);
      const next = stageOf(deps, turn.s);
      if (next !== stage) note(turn, "stage_changed", `${stage} -> ${next}`);
      if (next !== stage && isConnected(next) && !isConnected(stage))
        note(turn, "primary_back", `epoch ${turn.s.hard.term}`);
      return finishTurn(turn);
    },
    view: (state) => {
      if (seen?.state !== state) seen = { state, view: viewOf(deps, state) };
      return seen.view;
    },
    acknowledgedOnApply: (state, upTo) =>
      acknowledgedOnApply(beginTurn<HaCoreTypes>(deps, state), upTo),
    servesReadsIn: (state, ticks) => servesReadsIn(beginTurn<HaCoreTypes>(deps, state), ticks),
    assertInvariants: assertHaInvariants,
  };
}

/**
 * Runs after every input. Starts any work that the input has unblocked, such as a snapshot install.
 */
function afterInput(turn: Turn, before: HaState): void {
  const { s } = turn;
  if (s.rejoin !== null) startInstall(turn);
  if (s.lead === null) return;
  const { readyIndex, ticket } = s.lead;
  if (before.hard.commit < readyIndex && s.hard.commit >= readyIndex) {
    const { pausedSince } = s.lead;
    const paused =
      pausedSince === null ? "" : `; writes paused for ${inSeconds(turn, s.now - pausedSince)}`;
    note(turn, "primary_ready", `from entry ${firstOfTerm(s.log, readyIndex)} on${paused}`);
    if (ticket !== null) {
      turn.effects.push({ kind: "done", ticket, index: readyIndex, term: s.hard.term });
      s.lead = { ...s.lead, ticket: null };
    }
  }
  if (s.lead.switchover !== null) advanceSwitchover(turn);
}

const HANDLERS: {
  readonly [Kind in HaInput["kind"]]: (turn: Turn, input: Extract<HaInput, { kind: Kind }>) => void;
} = {
  recovered: onRecovered,
  propose: onPropose,
  persisted: onPersisted,
  persist_refused: onPersistRefused,
  applied: onApplied,
  apply_refused: onApplyRefused,
  apply_retry: onApplyRetry,
  disk: onDisk,
  stop: onStop,
  tick: onTick,
  stalled: (turn, { missedTicks }) => onStalled(turn, missedTicks),
  message: (turn, { from, body }) => {
    if (turn.s.phase !== "starting") onMessage(turn, from, body);
  },
  sent: onEntriesSent,
  echoed: (turn, { seq }) => onEchoed(turn, seq),
  unreachable: (turn, { peer }) => onUnreachable(turn, peer),
  gone: (turn, { peer }) => onGone(turn, peer),
  superseded: (turn, { peer }) => onSuperseded(turn, peer),
  arbiter: onArbiter,
  lease_seen: onLeaseSeen,
  salvaged: onSalvaged,
  copy_received: onSnapshotReceived,
  copy_failed: onSnapshotFailed,
  installed: onInstalled,
  compacted: onCompacted,
  read: onRead,
  promote: onPromoteCommand,
  switchover: onSwitchover,
  sync_overdue: ({ s }) => {
    s.isSyncOverdue = s.persists.length > 0;
  },
  pause: ({ s }, { on }) => {
    s.paused = on;
  },
};

function handle(turn: Turn, input: HaInput): void {
  // The compiler cannot correlate `input.kind` with the parameter type of its handler.
  const handler = HANDLERS[input.kind] as (turn: Turn, input: HaInput) => void;
  handler(turn, input);
}

function onMessage(turn: Turn, from: NodeId, body: HaMessage): void {
  switch (body.kind) {
    case "heartbeat":
      onHeartbeat(turn, from, body);
      break;
    case "heartbeat_response":
      if (!isDeposed(turn, from, body.epoch)) onHeartbeatResponse(turn, from, body);
      afterStandbyResponse(turn);
      break;
    case "wal_batch":
      onWalBatch(turn, from, body);
      break;
    case "wal_ack":
      if (!isDeposed(turn, from, body.epoch)) onWalAck(turn, from, body);
      afterStandbyResponse(turn);
      break;
    case "position_query":
      onPositionQuery(turn, from, body);
      break;
    case "position_answer":
      onPositionResponse(turn, from, body);
      break;
    case "fence":
      onFence(turn, from, body);
      break;
    case "fence_response":
      onFenceResponse(turn, from, body);
      break;
    case "promote":
      onPromote(turn, from, body);
      break;
    case "promote_response":
      break;
    default:
      unreachable(body);
  }
}

/**
 * HA-1: returns whether a standby's response carries a newer epoch than this node's. If so, a
 * primary steps down.
 */
function isDeposed(turn: Turn, from: NodeId, epoch: Term): boolean {
  const { s } = turn;
  if (epoch <= s.hard.term) return false;
  s.seen = Math.max(s.seen, epoch) as Term;
  if (s.lead !== null) {
    const reason = `${from} knows epoch ${epoch}`;
    if (holdsLease(turn)) stepDownToReclaim(turn, reason);
    else stepDown(turn, reason);
    setEpoch(turn, epoch, null);
  }
  return true;
}

/**
 * Runs after a standby's response, which may advance the commit index, allow deferred write
 * acknowledgements, or change which standbys are in sync.
 */
function afterStandbyResponse(turn: Turn): void {
  if (turn.s.lead === null) return;
  advanceCommit(turn);
  releaseDeferredAcks(turn);
  updateInSyncSet(turn);
}

/**
 * HA-20: handles the detection that a peer's process is down. If that peer is the primary, this
 * standby skips the failover timeout. It still waits out the period in which it promised the
 * primary not to seek promotion.
 */
function onGone(turn: Turn, peer: NodeId): void {
  const { s } = turn;
  if (s.follow?.primary !== peer || s.lead !== null) return;
  s.follow = { ...s.follow, gone: true };
  advancePromotion(turn);
}

function onArbiter(turn: Turn, outcome: ArbiterOutcome): void {
  if (!onLeaseResponse(turn, outcome)) onPromotionArbiterResponse(turn, outcome);
}

/**
 * Handles a lease record read from the external lease service. If the primary has stopped sending
 * and its lease has expired, this standby skips the rest of the failover timeout.
 */
function onLeaseSeen(turn: Turn, { record }: Extract<HaInput, { kind: "lease_seen" }>): void {
  const { s, options } = turn;
  s.seen = Math.max(s.seen, record.epoch) as Term;
  if (s.follow === null || s.lead !== null || record.held) return;
  const silent = s.now - s.follow.lastContactAt >= options.ticks.contactTicks;
  if (silent && record.holder === s.follow.primary) s.follow = { ...s.follow, gone: true };
  resumeTakeover(turn, record.epoch);
}
