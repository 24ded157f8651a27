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

export type { LogTerms } from "../progress/index.ts";
export type { MemberChange, RaftEffect, RaftInput } from "./core/effects.ts";
export {
  type ConfigEntry,
  decodeMembership,
  encodeMembership,
  type Member,
  type Membership,
} from "./core/membership.ts";
export type { RaftOptions } from "./core/options.ts";
export { RULES, type Rules } from "./core/rules.ts";
export type { RaftState } from "./core/state.ts";
export { createRaftCore, type RaftCore } from "./core/step.ts";
export { forceSingleVoter } from "./force-recovery.ts";
export { MembersFile } from "./membership/members-file.ts";
export type { RaftMessage } from "./messages.ts";
export { RaftMode } from "./mode.ts";
export type { OpenRaftDeps, RaftModeDeps, RaftSettings } from "./mode-deps.ts";
export { openRaft, recoverRaft } from "./open-raft.ts";
