/**
 * SM-24: decides what becomes of a committed command that threw on this node.
 *
 * Only the process that appended an entry acknowledges it, after it has applied the log up to
 * there. A retry is a later entry. A leader may therefore abort the command once every timeline from
 * the command's on is *cleared*: its writer has not passed the command. Any later leader reaches the
 * committed abort before an entry of its own.
 *
 * The node applies nothing meanwhile, and is in one of these states:
 * - `waiting` for reports, or for the leader's decision;
 * - `proposing` the abort, as leader;
 * - `yielding` leadership to a member that has passed the command;
 * - `undecided`, until a former leader returns or an operator acts.
 *
 * The wait ends with `retry`, which submits the command or its abort again, or with `overruled`, if
 * a snapshot must replace the state.
 */
import type { Position } from "../../base/index.ts";
import type { Timeline } from "../history/history.ts";

/** How long a leader waits for a member that has not reached the command. */
export const MEMBER_WAIT_MS = 1_000;
/** How long the members wait for a former leader's report before they report a problem. */
const PROOF_WAIT_MS = 3_000;

/** Begins a code identity that different programs may share. */
export const UNPROVEN = "?";

/** By timeline, an index after which its writer has acknowledged nothing, and never will. */
export type Bounds = Readonly<Record<string, number>>;

export const keyOf = ({ id, term, first }: Timeline): string => id ?? `${term}.${first}`;

/** What a member sends to the others. This is a wire format. */
export interface ApplyReport {
  readonly term: number;
  readonly leads: boolean;
  readonly applied: Position;
  readonly last: Position;
  /** The command at which the member waits or has stopped. */
  readonly thrown: Position | null;
  /** The terms that are cleared for `thrown`. */
  readonly cleared: readonly number[];
  readonly stopped: boolean;
  /** Whether an earlier process or a leader is known to have passed `thrown`. */
  readonly passed: boolean;
  readonly learner: boolean;
  readonly bounds: Bounds;
}

/**
 * What an exception implies for other nodes. Only a `repeatable` one occurs wherever the code is
 * equal. A `predicted` one occurred in a trial, and an `exhausted` one depends on a resource.
 */
export type ExceptionKind = "repeatable" | "predicted" | "exhausted";

/** This process's failed attempt to apply a command. */
export interface Attempt extends Position {
  readonly kind: ExceptionKind;
  /** The identity of this process's code. */
  readonly codeId: string;
}

/** The protocol's decisions. The simulation replaces them to check that it would notice a mistake. */
export const ABORT_RULES = {
  /** Whether the timeline's writer must have thrown too. */
  threwToo: ({ code }: Timeline, { index, kind, codeId }: Attempt): boolean =>
    kind === "repeatable" &&
    !codeId.startsWith(UNPROVEN) &&
    code?.id === codeId &&
    code.applied < index,
  /** Whether a node that loaded its state at `loaded` has itself executed the aborted command. */
  mustUndo: (index: number, loaded: number, applied: number): boolean =>
    loaded < index && index <= applied,
};

/**
 * Returns the terms that this node can clear. A standalone node has several timelines in one term.
 * @param own - the timelines that this process has written
 */
export function clearedTerms(
  attempt: Attempt,
  timelines: readonly Timeline[],
  own: ReadonlySet<string>,
  bounds: Bounds,
): readonly number[] {
  const terms = new Set(timelines.map(({ term }) => term));
  for (const one of timelines) {
    const isBounded = (bounds[keyOf(one)] ?? Infinity) < attempt.index;
    if (!(isBounded || own.has(keyOf(one)) || ABORT_RULES.threwToo(one, attempt)))
      terms.delete(one.term);
  }
  return [...terms];
}

/** What the reports about one command have established. */
export interface Findings {
  readonly cleared: ReadonlySet<number>;
  /** Where each member stood at its last report. `absent`: it cannot be reached, or has failed. */
  readonly members: ReadonlyMap<string, "threw" | "passed" | "behind" | "absent">;
  /** Whether any process has passed the command. That outweighs every cleared term. */
  readonly wasPassed: boolean;
  /** The end of the log of a leader that had passed it. An abort, if there is one, is not later. */
  readonly decidedBy?: Position;
}

/** @param report - undefined if the member cannot be reached */
export function addReport(
  before: Findings,
  command: Position,
  member: string,
  report: ApplyReport | undefined,
): Findings {
  const members = new Map(before.members);
  if (report === undefined) return { ...before, members: members.set(member, "absent") };
  const { thrown, applied, leads, last, stopped, passed = false, learner } = report;
  if (thrown?.index === command.index && thrown.term === command.term) {
    const cleared = new Set([...before.cleared, ...report.cleared]);
    const wasPassed = before.wasPassed || passed;
    return { ...before, members: members.set(member, "threw"), cleared, wasPassed };
  }
  // A learner cannot take over, so its outcome cannot stand.
  if (learner || applied.index < command.index || applied.term < command.term)
    return { ...before, members: members.set(member, stopped ? "absent" : "behind") };
  members.set(member, stopped ? "absent" : "passed");
  // The first bound of a term is kept, because a follower may never reach the end of a growing log.
  const isBound = leads && !stopped && last.term > (before.decidedBy?.term ?? -1);
  return { ...before, members, wasPassed: true, ...(isBound && { decidedBy: last }) };
}

/** This node's view of the log and the cluster. */
export interface Situation {
  /** Whether the log has an abort of this command, or of one that this node has executed. */
  readonly hasAbort: boolean;
  readonly isSnapshotWaiting: boolean;
  readonly leads: boolean;
  readonly leaderId: string | null;
  /** For how long this node has waited in the current term. Infinite on a standalone node. */
  readonly waitedMs: number;
  /** Whether this process has written the command and all later entries. */
  readonly isOwn: boolean;
  /** Whether all timelines are cleared. A follower disregards that of its leader. */
  readonly isCleared: boolean;
  /** The members whose report the leader waits for. */
  readonly awaited: readonly string[];
  isCommitted(position: Position): boolean;
}

export type AbortState = "waiting" | "proposing" | "yielding" | "undecided" | "retry" | "overruled";

/**
 * The first row that applies gives the state. "May abort" means that every timeline is cleared, and
 * that no process has passed the command.
 *
 * | node     | case                                        | state       | reason                                     |
 * |----------|---------------------------------------------|-------------|--------------------------------------------|
 * | any      | the log has an abort                        | `retry`     | the leader has decided                     |
 * | any      | a snapshot has arrived                      | `overruled` | it is installed only between batches       |
 * | leader   | it wrote the command and all later entries  | `proposing` | no other process can have acknowledged it  |
 * | any      | it threw in a trial, and may not abort      | `retry`     | only the real state yields evidence        |
 * | follower | a leader has passed it, and logged no abort | `overruled` | the leader's outcome stands                |
 * | leader   | a voter has passed it                       | `yielding`  | that voter can continue                    |
 * | follower | the leader may abort, or has not thrown     | `waiting`   | the leader will decide                     |
 * | any      | it may not abort                            | `undecided` | the command may have been acknowledged     |
 * | leader   | it may abort                                | `proposing` | no process has acknowledged the command    |
 *
 * In the last two rows the node is first `waiting`, because a late report can change the case.
 */
export function stateOf({ kind }: Attempt, findings: Findings, now: Situation): AbortState {
  const { members, wasPassed, decidedBy } = findings;
  const isOverruled = decidedBy !== undefined && now.isCommitted(decidedBy);
  const mayAbort = now.isCleared && !wasPassed;
  const isOverdue = now.waitedMs >= MEMBER_WAIT_MS;
  // A follower gives the leader's abort time to arrive, which saves it a rebuild.
  const needsRealState =
    kind === "predicted" && !mayAbort && (now.leads || isOverruled || isOverdue);
  const hasVoterPassed = [...members.values()].includes("passed");
  const hasLeaderThrown = members.get(now.leaderId ?? "") === "threw";
  const haveAllReported = lagging(findings, now.awaited).length === 0;

  if (now.hasAbort) return "retry";
  if (now.isSnapshotWaiting) return "overruled";
  if (now.leads && now.isOwn) return "proposing";
  if (needsRealState) return "retry";
  if (!now.leads && isOverruled) return "overruled";
  if (now.leads && hasVoterPassed) return "yielding";
  if (!now.leads && (mayAbort || !hasLeaderThrown)) return "waiting";
  if (!mayAbort) return now.waitedMs < PROOF_WAIT_MS ? "waiting" : "undecided";
  return isOverdue || haveAllReported ? "proposing" : "waiting";
}

/** The members that have not yet reported on the command. */
export function lagging({ members }: Findings, among: readonly string[]): readonly string[] {
  return among.filter((member) => (members.get(member) ?? "behind") === "behind");
}
