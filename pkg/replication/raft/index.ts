/**
 * Raft consensus with pre-vote, leader stickiness, CheckQuorum, joint consensus, learners,
 * leadership transfer, and ReadIndex and lease reads.
 *
 * `core/` is a pure function `step(state, input)` without I/O, so simulations run the production
 * code. `RaftMode` connects it to the log, the transport and the state machine.
 *
 * Invariants: there is at most one leader per term; term, vote and entries are durable before a
 * message depends on them; committed entries are never truncated; and a member counts toward a
 * quorum only with the data directory recorded in the configuration, so not after a wipe.
 *
 * A write is forwarded to the leader, appended to its log and replicated. It commits once it is
 * durable on a quorum, and is acknowledged after it is applied.
 */

export type { LogTerms, TermRun } from "../progress/index.js";
export type {
  MemberChange,
  RaftEffect,
  RaftInput,
  RaftNote,
  RaftStep,
} from "./core/effects.js";
export {
  type ConfigEntry,
  decodeMembership,
  encodeMembership,
  type Learner,
  type Member,
  type Membership,
  toMembership,
} from "./core/membership.js";
export {
  checkRaftOptions,
  DEFAULT_RAFT_LIMITS,
  DEFAULT_TICKS,
  type RaftLimits,
  type RaftOptions,
  type RaftTicks,
} from "./core/options.js";
export { RULES, type Rules } from "./core/rules.js";
export type { RaftState } from "./core/state.js";
export { createRaftCore, type RaftCore } from "./core/step.js";
export type { PeerView, RaftView } from "./core/view.js";
export {
  forceSingleVoter,
  type RecoveryInfo,
  type RecoveryInfoDeps,
  readRecoveryInfo,
} from "./force-recovery.js";
export { MembersFile } from "./membership/members-file.js";
export type { RaftMessage } from "./messages.js";
export { RaftMode, type RaftOwnEffect } from "./mode.js";
export type { OpenRaftDeps, RaftModeDeps, RaftSettings } from "./mode-deps.js";
export { openRaft, recoverRaft } from "./open-raft.js";
