/**
 * SM-24: decides what becomes of a committed command that threw on this node.
 *
 * The node applies nothing further meanwhile. A follower is `waiting` for the leader's decision.
 * The leader is `waiting` until the members have reported and it has the proof below, and then
 * `proposing` an abort entry. The final states are `aborted`, once that entry is committed;
 * `stopped`, if the command may have been acknowledged; and `superseded`, if a snapshot will
 * replace the state anyway.
 *
 * Only the process that appended an entry acknowledges it, after it has applied the log up to
 * there. A retry is a later entry. So the command cannot have been acknowledged if, for each term
 * from the command's to the abort's, the process that led it threw at its first attempt. The leader
 * of any later term reaches the committed abort before an entry of its own.
 */
import type { Position } from "../../base/index.js";

/** How long a leader waits for a member that has not reached the command. */
export const MEMBER_WAIT_MS = 1_000;
/** How long a leader waits for the reports of earlier leaders. */
const PROOF_WAIT_MS = 3_000;

/** What a member tells the others. The field names are a wire format. */
export interface ApplyReport {
  readonly term: number;
  readonly leads: boolean;
  readonly applied: Position;
  readonly last: Position;
  /** The command at which the member waits or has stopped. */
  readonly thrown: Position | null;
  /** The terms whose leader, this process or another, threw at its first attempt of `thrown`. */
  readonly cleared: readonly number[];
  readonly stopped: boolean;
}

/** What the reports about one command have established. */
export interface Findings {
  /** The terms whose leader has not acknowledged the command, and never will. */
  readonly cleared: ReadonlySet<number>;
  /** The members that threw too, or cannot be reached. */
  readonly heard: ReadonlySet<string>;
  /** The last term in which a member had passed the command. */
  readonly passedInTerm?: number;
  /** The end of the log of a leader that had passed it. An abort, if there is one, is not later. */
  readonly decidedBy?: Position;
  readonly stoppedBy?: "leader" | "member";
}

export const NO_FINDINGS: Findings = { cleared: new Set(), heard: new Set() };

/** @param report - undefined if the member cannot be reached */
export function addReport(
  before: Findings,
  command: Position,
  member: string,
  report: ApplyReport | undefined,
): Findings {
  const heard = new Set(before.heard).add(member);
  if (report === undefined) return { ...before, heard };
  const { thrown, applied, leads, last, term, stopped } = report;
  if (thrown?.index === command.index && thrown.term === command.term) {
    const cleared = new Set([...before.cleared, ...report.cleared]);
    const stoppedBy = leads ? "leader" : (before.stoppedBy ?? "member");
    return { ...before, heard, cleared, ...(stopped && { stoppedBy }) };
  }
  if (applied.index < command.index || applied.term < command.term)
    return stopped ? { ...before, heard } : before;
  // The first bound of a term is kept, because a follower may never reach the end of a growing log.
  const isBound = leads && last.term > (before.decidedBy?.term ?? -1);
  return { ...before, passedInTerm: term, ...(isBound && { decidedBy: last }) };
}

/** This node's view of the log and the cluster. */
export interface Situation {
  readonly abort: "none" | "logged" | "committed";
  readonly isSnapshotWaiting: boolean;
  readonly term: number;
  readonly hasLeader: boolean;
  /** For how long this node has led while it waits; undefined on a follower. */
  readonly leadingMs: number | undefined;
  /** The terms of the log from the command on, and the current one. */
  readonly terms: readonly number[];
  readonly hasPeers: boolean;
  /** The members whose report the leader waits for. */
  readonly awaited: readonly string[];
  isCommitted(position: Position): boolean;
}

export type AbortState = "waiting" | "proposing" | "aborted" | "stopped" | "superseded";

/** The safety decision. The simulation replaces it to check that it would notice a mistake. */
export const ABORT_RULES = {
  isUnacknowledged: (terms: readonly number[], cleared: ReadonlySet<number>): boolean =>
    terms.every((term) => cleared.has(term)),
};

export function stateOf(findings: Findings, now: Situation): AbortState {
  if (now.abort === "committed") return "aborted";
  if (now.isSnapshotWaiting) return "superseded";
  if (now.abort === "logged") return "waiting";
  const { cleared, heard, passedInTerm, decidedBy, stoppedBy } = findings;
  if (decidedBy !== undefined && now.isCommitted(decidedBy)) return "stopped";
  if (now.leadingMs === undefined)
    return stoppedBy === "leader" || (stoppedBy && !now.hasLeader) ? "stopped" : "waiting";
  // An abort would still be safe, but that member's readers have seen the command's effect.
  if (passedInTerm === now.term) return "stopped";
  if (!ABORT_RULES.isUnacknowledged(now.terms, cleared))
    return now.hasPeers && now.leadingMs < PROOF_WAIT_MS ? "waiting" : "stopped";
  const isComplete = now.awaited.every((member) => heard.has(member));
  return isComplete || now.leadingMs >= MEMBER_WAIT_MS ? "proposing" : "waiting";
}
