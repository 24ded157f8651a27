import { type NodeId, unreachable } from "../../../base/index.ts";
import { onApplyRefused } from "../../core/applying.ts";
import { beginTurn, finishTurn, inSeconds, note } from "../../core/turn.ts";
import type { RaftMessage } from "../messages.ts";
import { onBootstrap } from "./bootstrap.ts";
import { onApplied, onApplyRetry } from "./commit.ts";
import { onPersisted, onPersistRefused, onRecovered } from "./durability.ts";
import { onRefused } from "./early-election.ts";
import type { RaftInput, RaftStep } from "./effects.ts";
import { onTimeoutNow, onVoteRequest, onVoteResponse } from "./election.ts";
import { onAppend, onDiskRenewed, onHeartbeat } from "./follower.ts";
import { assertRaftInvariants } from "./invariants.ts";
import { isLeaderGone } from "./leader-quorum.ts";
import { onHeartbeatResponse } from "./leadership.ts";
import { onChangeMembers, onMembershipCommitted } from "./membership-changes.ts";
import { checkRaftOptions, type RaftOptions } from "./options.ts";
import { confirmReads, onRead, onReadIndex, onReadIndexResponse, startReadRound } from "./reads.ts";
import { onAppendResponse, onEntriesSent, onSnapshotSent, onUnreachable } from "./replication.ts";
import { detach, onFence } from "./roles.ts";
import { RULES, type Rules } from "./rules.ts";
import { onCompacted, onInstalled, onSnapshotReceived, startInstall } from "./snapshots.ts";
import { copyState, INITIAL_RAFT_STATE, type RaftState } from "./state.ts";
import { onStalled, onTick } from "./tick.ts";
import { advanceTransfer, onStepDown, onTransfer, transferAfterRemoval } from "./transfer.ts";
import { configIndexOf, type Raft, type Turn } from "./turn.ts";
import { type RaftView, viewOf } from "./view.ts";
import { onDisk, onPropose, onStop } from "./writes.ts";

/**
 * Raft as a pure function of state and input. It implements rules RA-1 to RA-28 of
 * `../SPEC.md`.
 */
export interface RaftCore {
  readonly initial: RaftState;
  step(state: RaftState, input: RaftInput): RaftStep<RaftState>;
  view(state: RaftState): RaftView;
  /** @throws InvariantViolation if the state is inconsistent */
  assertInvariants(state: RaftState): void;
}

/** @throws InvariantViolation if the options contradict each other */
export function createRaftCore(options: RaftOptions, rules: Rules = RULES): RaftCore {
  checkRaftOptions(options);
  const deps = { options, rules };
  const random = (options.seed >>> 0) ^ 0x9e3779b9 || 1;
  // Derive ReadIndex ids from the seed, so that responses from before a restart cannot match.
  const initial = {
    ...INITIAL_RAFT_STATE,
    disk: options.disk,
    random,
    forwardId: (options.seed >>> 0) * 2 ** 20,
  };
  return {
    initial,
    step: (state, input) => {
      const turn = beginTurn<Raft>(deps, copyState(state));
      const before = state.hard.commit;
      handle(turn, input);
      afterInput(turn, before);
      return finishTurn(turn);
    },
    view: (state) => viewOf(deps, state),
    assertInvariants: assertRaftInvariants,
  };
}

/**
 * Runs after every input and does the work that it may have unblocked, such as a deferred snapshot
 * install or the leader's handling of newly committed entries.
 */
function afterInput(turn: Turn, commitBefore: number): void {
  const { s } = turn;
  if (s.installing !== null) startInstall(turn);
  if (s.lead === null) return;
  const { readyIndex } = s.lead;
  if (s.hard.commit > commitBefore) {
    if (commitBefore < readyIndex && s.hard.commit >= readyIndex) {
      s.backoffCount = 0;
      const { pausedSince } = s.lead;
      const paused =
        pausedSince === null ? "" : `; writes paused for ${inSeconds(turn, s.now - pausedSince)}`;
      note(turn, "leader_ready", `from entry ${readyIndex} on${paused}`);
    }
    const fresh = commitBefore < readyIndex || configIndexOf(s) > commitBefore;
    if (fresh) onMembershipCommitted(turn);
  }
  startReadRound(turn);
  advanceTransfer(turn);
  const mayBeGone = s.hard.commit > commitBefore || s.lead.transfer !== null;
  if (mayBeGone && isLeaderGone(turn)) transferAfterRemoval(turn);
}

function handle(turn: Turn, input: RaftInput): void {
  switch (input.kind) {
    case "recovered":
      onRecovered(turn, input);
      break;
    case "bootstrap":
    case "disk_renewed":
    case "fence":
      onOwnMembership(turn, input);
      break;
    case "propose":
      onPropose(turn, input);
      break;
    case "persisted":
      onPersisted(turn, input);
      break;
    case "persist_refused":
      onPersistRefused(turn, input);
      break;
    case "applied":
      onApplied(turn, input);
      break;
    case "apply_refused":
      onApplyRefused(turn, input);
      break;
    case "apply_retry":
      onApplyRetry(turn);
      break;
    case "disk":
      onDisk(turn, input);
      break;
    case "stop":
      onStop(turn);
      break;
    case "tick":
      onTick(turn);
      break;
    case "stalled":
      onStalled(turn, input.missedTicks);
      break;
    case "message":
      if (turn.s.phase !== "starting") onMessage(turn, input.from, input.body);
      break;
    case "sent":
      onEntriesSent(turn, input);
      break;
    case "unreachable":
      onUnreachable(turn, input.peer);
      break;
    case "refused":
      onRefused(turn, input.peer);
      break;
    case "snapshot_sent":
      onSnapshotSent(turn, input);
      break;
    case "snapshot_received":
      onSnapshotReceived(turn, input);
      break;
    case "installed":
      onInstalled(turn, input);
      break;
    case "compacted":
      onCompacted(turn, input);
      break;
    default:
      onRequest(turn, input);
  }
}

/** Dispatches the inputs that change this node's membership without a leader. */
function onOwnMembership(
  turn: Turn,
  input: Extract<RaftInput, { kind: "bootstrap" | "disk_renewed" | "fence" }>,
): void {
  if (input.kind === "bootstrap") onBootstrap(turn, input.membership);
  else if (input.kind === "disk_renewed") onDiskRenewed(turn, input.disk);
  else onFence(turn, input.isFenced);
}

type RequestInput = Extract<
  RaftInput,
  { kind: "read" | "change_members" | "transfer" | "step_down" }
>;

/**
 * Dispatches client and admin requests. Each carries a ticket, a number that identifies the
 * request, and gets exactly one response.
 */
function onRequest(turn: Turn, input: RequestInput): void {
  if (input.kind === "read") onRead(turn, input);
  else if (input.kind === "change_members") onChangeMembers(turn, input);
  else if (input.kind === "transfer") onTransfer(turn, input);
  else onStepDown(turn, input);
}

function onMessage(turn: Turn, from: NodeId, body: RaftMessage): void {
  switch (body.kind) {
    case "vote_request":
      onVoteRequest(turn, from, body);
      break;
    case "vote_response":
      onVoteResponse(turn, from, body);
      break;
    case "append":
      onAppend(turn, from, body);
      break;
    case "append_response":
      onAppendResponse(turn, from, body);
      break;
    case "heartbeat":
      onHeartbeat(turn, from, body);
      break;
    case "heartbeat_response":
      onHeartbeatResponse(turn, from, body);
      confirmReads(turn);
      break;
    case "read_index":
      onReadIndex(turn, from, body);
      break;
    case "read_index_response":
      onReadIndexResponse(turn, from, body);
      break;
    case "timeout_now":
      onTimeoutNow(turn, from, body);
      break;
    case "forget":
      onForget(turn, body.configIndex);
      break;
    default:
      unreachable(body);
  }
}

/**
 * RA-22: handles the leader's notice that the configuration at `configIndex` removed this node. The
 * node stops campaigning until a leader contacts it again. A stale notice is ignored.
 */
function onForget(turn: Turn, configIndex: number): void {
  if (configIndex <= configIndexOf(turn.s)) return;
  detach(turn, "the leader reports that this node is no longer a member");
}
