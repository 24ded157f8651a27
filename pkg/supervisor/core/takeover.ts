/**
 * Moves the leadership away from a leader that cannot run the application. The successor requests
 * the transfer, because such a leader may have no supervisor.
 *
 * The leadership cannot rotate forever. A member whose command has failed repeatedly replaces only a
 * leader without a command, which never takes the leadership back. That exclusion ends when an
 * instance has been stable somewhere.
 */

import { rememberServer } from "./serving.ts";
import {
  backoffMs,
  type NodeView,
  type Report,
  type SupervisorStep,
  type Survey,
} from "./state.ts";

type Reading = Omit<SupervisorStep, "effects">;

export function reportOf(step: Reading, view: NodeView): Report {
  const { state, nowMs } = step;
  const isFree = !state.isStopping && state.mandate === undefined;
  return {
    term: view.term,
    command: commandOf(step),
    isCandidate: view.mayLead && isFree && nowMs >= state.takeover.notBeforeMs,
    isExcluded: state.isExcluded,
    hasListened: state.hasListened,
  };
}

function commandOf({ state, options }: Reading): Report["command"] {
  const { phase, failures, mandate, move, isStopping } = state;
  // RN-12: a restart of the command does not end its statement.
  if (state.isWriterLost && !move && !isStopping) return "failing";
  if (phase.name === "running") {
    const { seen, isStable } = phase.progress;
    return seen?.defect?.isOfMember ? "failing" : isStable ? "stable" : "other";
  }
  // A hung instance can take its whole backoff to end.
  const awaitsRestart = mandate !== undefined && !move && !isStopping && phase.name !== "preparing";
  return awaitsRestart && failures >= options.limits.failuresMax ? "failing" : "other";
}

export function onSurvey(step: SupervisorStep, survey: Survey): void {
  const { state, options, effects } = step;
  const { view, reports } = survey;
  if ([...reports.values()].some((report) => report?.hasListened)) rememberServer(step);
  state.leaderWithoutCommand = undefined;
  if (state.mandate !== undefined || view.leaderId === null || !reports.has(view.leaderId)) return;
  const ofLeader = reports.get(view.leaderId);
  const hasCommand = ofLeader !== undefined;
  if (!hasCommand) state.leaderWithoutCommand = view.leaderId;
  if (ofLeader?.command === "stable") {
    state.isExcluded = false;
    state.takeover.attempts = 0;
  }
  const own = reportOf(step, view);
  if (hasCommand && !(ofLeader.command === "failing" && options.rules.mayTakeOver(own.isExcluded)))
    return;
  if (state.takeover.isPending || !own.isCandidate || mustDefer(survey, own)) return;
  state.takeover.isPending = true;
  effects.push({ kind: "take over", from: view.leaderId, hasCommand });
}

/** Candidates that are not excluded go first, by id. Another term shows that the survey is outdated. */
function mustDefer({ view, reports }: Survey, own: Report): boolean {
  return [...reports].some(([id, report]) => {
    if (report === undefined) return false;
    if (report.term > view.term || (id === view.leaderId && report.term < view.term)) return true;
    const goesFirst = report.isExcluded === own.isExcluded ? id < view.nodeId : own.isExcluded;
    return report.isCandidate && goesFirst;
  });
}

/** A transfer pauses writes even if it fails. During the backoff, the next candidate has its turn. */
export function onTakeoverEnded({ state: { takeover }, options, nowMs }: SupervisorStep): void {
  const { takeoverMsMin, takeoverMsMax } = options.limits;
  takeover.isPending = false;
  takeover.attempts += 1;
  takeover.notBeforeMs = nowMs + backoffMs(takeover.attempts, takeoverMsMin, takeoverMsMax);
}
