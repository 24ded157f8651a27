import { invariant, type LogIndex, type NodeId, type Term } from "../../../base/index.ts";
import type * as core from "../../core/turn.ts";
import { lastPosition, truncated } from "../../progress/index.ts";
import type { HaMessage } from "../messages.ts";
import type { ArbiterRequest, HaEffect, HaNote } from "./effects.ts";
import type { HaOptions } from "./options.ts";
import type { Rules } from "./rules.ts";
import type { HaState } from "./state.ts";

/**
 * The types (state, messages, effects, options) with which hot standby mode instantiates the
 * generic protocol code that the replication modes share.
 */
export interface HaCoreTypes {
  readonly state: HaState;
  readonly message: HaMessage;
  readonly effect: HaEffect;
  readonly note: HaNote;
  readonly options: HaOptions;
  readonly rules: Rules;
}

export type CoreDeps = core.SharedCoreDeps<HaCoreTypes>;
export type Turn = core.Turn<HaCoreTypes>;

export function nextRequestId(turn: Turn): number {
  turn.s.nextId += 1;
  return turn.s.nextId;
}

export function requestArbiter(turn: Turn, request: ArbiterRequest): number {
  const id = nextRequestId(turn);
  turn.effects.push({ kind: "ask_arbiter", id, request });
  return id;
}

/**
 * HA-1: sets the current epoch and records this node's vote for `to` as that epoch's primary. The
 * epoch never decreases, and a node votes at most once per epoch.
 */
export function setEpoch(turn: Turn, epoch: Term, to: NodeId | null): void {
  const { hard } = turn.s;
  invariant(epoch >= hard.term, "an epoch never decreases");
  if (epoch === hard.term && hard.votedFor === to) return;
  invariant(epoch > hard.term || hard.votedFor === null, "an epoch is assigned once");
  turn.s.hard = { ...hard, term: epoch, votedFor: to, epoch };
  turn.persist.promise = true;
}

/** The position of the last durable entry. */
export function durablePosition(turn: Turn) {
  const { s } = turn;
  return lastPosition(
    s.durable < s.log.last ? truncated(s.log, (s.durable + 1) as LogIndex) : s.log,
  );
}
