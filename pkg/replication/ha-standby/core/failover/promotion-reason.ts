import { formatList, type NodeId, type Position, type Term } from "../../../../base/index.ts";
import { sh } from "../../../../base/shell.ts";
import { PROBLEM_KINDS } from "../../../catalogue.ts";
import type { LeaseRecord } from "../../../ports/index.ts";
import { byCommand, type Diagnosis, type Remedy } from "../../../problem.ts";
import { lastPosition } from "../../../progress/index.ts";
import type { PromotionAttempt, PromotionReason } from "../state.ts";
import type { Turn } from "../turn.ts";
import { needsOperator } from "./authority.ts";
import { hasIntactMember, rolledBackPrimary } from "./rolled-back.ts";

/** The next action of a promotion attempt. */
export type Decision =
  | { readonly kind: "go"; readonly promotionReason: PromotionReason }
  | { readonly kind: "wait" }
  /**
   * The promotion attempt fails. If `yields` is set, this node also delays its next attempt, so as
   * not to interrupt the promotion of a node with a newer log.
   */
  | {
      readonly kind: "fail";
      readonly reason: string;
      /** The operator's next step. */
      readonly hint?: string | undefined;
      readonly yields: boolean;
      /** Set if the failure lasts until an operator acts, so that the node's status shows it. */
      readonly blocked?: Diagnosis | undefined;
    };

export type Failure = Extract<Decision, { kind: "fail" }>;

const WAIT: Decision = { kind: "wait" };
const proceed = (promotionReason: PromotionReason): Decision => ({
  kind: "go",
  promotionReason,
});
const fail = (reason: string, hint?: string, yields = false): Failure => ({
  kind: "fail",
  reason,
  hint,
  yields,
});

const failUntilOperatorActs = (cause: string, remedy: Remedy): Failure => ({
  ...fail(cause, remedy.text),
  blocked: { cause, remedy },
});

const NO_ARBITER = "the arbiter does not answer";
export const ARBITER_UNREACHABLE: Failure = {
  ...fail(NO_ARBITER, "bring the arbiter back, then run the command again; no flag overrides this"),
  blocked: { cause: NO_ARBITER, remedy: { text: PROBLEM_KINDS.arbiter_unreachable.remedy } },
};

export const arbiterRefusal = (error: string): Failure =>
  failUntilOperatorActs(`the arbiter refuses this node: ${error}`, {
    text: "correct the arbiter or this node's access to it; no flag overrides this",
  });

/**
 * HA-33: returns a failure that names the unreachable nodes and the `promote` flags for proceeding
 * without them.
 */
export function failUnreachable(turn: Turn, ids: readonly NodeId[]): Decision {
  const [does, is, have] = ids.length === 1 ? ["does", "is", "it has"] : ["do", "are", "they have"];
  const names = formatList(ids);
  const flags = turn.options.arbiter === "peer" ? ["--force", "--others-stopped"] : "--force";
  return fail(
    `${names} ${does} not answer and may have newer writes`,
    `if ${names} ${is} stopped and you accept the loss of what only ${have}: ${sh`nornicctl promote ${flags}`}`,
  );
}

/** HA-51: no lease limits the reads of such a primary. */
const failMayServeReads = (id: NodeId) =>
  fail(
    `${id} does not answer; if it is running, it would keep serving reads that miss this node's writes`,
    `${id} must be stopped first; then: nornicctl promote --others-stopped`,
  );

const failPrimaryExists = (id: NodeId) =>
  fail(`${id} is primary`, `run nornicctl switchover on ${id}`);

/**
 * HA-19: decides whether a promotion attempt proceeds, waits or fails, from the responses of the
 * peers and the arbiter. A decision to proceed names the rule that makes this node eligible
 * (`PromotionReason`).
 */
export function decidePromotion(turn: Turn, attempt: PromotionAttempt): Decision {
  const { s, options } = turn;
  if (s.lost || s.rejoin?.kind === "installing") {
    return fail("this node lacks data and needs a snapshot from a primary", "promote another node");
  }
  const decision =
    options.arbiter === "lease"
      ? decideWithArbiter(turn, attempt)
      : decideWithoutArbiter(turn, attempt);
  if (decision.kind !== "wait" || !hasTimedOut(turn, attempt, options.ticks.failoverTicks))
    return decision;
  return failUnreachable(turn, unresponsivePeers(turn, attempt));
}

export function hasTimedOut(turn: Turn, attempt: PromotionAttempt, ticks: number): boolean {
  return turn.s.now - attempt.since >= ticks;
}

/**
 * Returns the lease record that decides whether this node is eligible for promotion. Normally that
 * is `record`, the arbiter's current one. If `record` names this node as holder, a failed promotion
 * of this node may have overwritten it, so the copy saved before that promotion is returned, if
 * there is one.
 */
export function basisOf(turn: Turn, record: LeaseRecord): LeaseRecord {
  const { basis } = turn.s;
  return basis !== null && record.holder === turn.options.id ? basis : record;
}

function decideWithArbiter(turn: Turn, attempt: PromotionAttempt): Decision {
  const { s, options, rules } = turn;
  const { record } = attempt;
  if (record === null) {
    return hasTimedOut(turn, attempt, options.ticks.requestTicks) ? ARBITER_UNREACHABLE : WAIT;
  }
  if (record.held && record.holder !== null && record.holder !== options.id) {
    return failPrimaryExists(record.holder);
  }
  if (isRecordLost(turn, attempt)) return decideWithoutRecord(turn, attempt);
  if (record.epoch === 0) return decideBootstrap(turn, attempt);
  const basis = basisOf(turn, record);
  const isLastPrimary = rules.isLastPrimary({
    id: options.id,
    holder: basis.holder,
    epoch: basis.epoch,
    hard: s.hard,
    lastTerm: lastPosition(s.log).term,
    unbroken: s.basis !== null && basis.holder === options.id,
  });
  const isForced = attempt.ticket !== null && attempt.force;
  if (isLastPrimary) {
    const decision = decideResumption(turn, attempt);
    return decision.kind === "fail" && isForced ? proceed("order") : decision;
  }
  const { follow } = s;
  const follows = follow?.primary === basis.holder && follow?.epoch === basis.epoch;
  if (
    follows &&
    rules.isInSyncSet(basis.inSync, options.id) &&
    isReady(turn, attempt) &&
    isAllowed(turn, attempt)
  ) {
    return proceed("follow");
  }
  if (isForced) return proceed("order");
  const decision = decideByNewestLog(turn, attempt);
  if (decision.kind !== "go" || hasIntactMember(turn, attempt, basis)) return decision;
  const reason = `acknowledged writes may be missing: only ${formatList(basis.inSync)} had all of them, and returned with an empty or older disk`;
  return failUntilOperatorActs(reason, ACCEPT_LOSS);
}

const ACCEPT_LOSS = byCommand(
  { name: "promote", args: ["--force"], isConditional: true },
  (line) => `bring the original disk back, or accept the loss: ${line}`,
);

/** HA-49: whether the arbiter has no record of a pair that has had a primary. */
export function isRecordLost({ s }: Turn, { record }: PromotionAttempt): boolean {
  return record?.epoch === 0 && s.hasHadPrimary;
}

/**
 * HA-49: without its record, the arbiter cannot tell who was in sync, or who still relies on a
 * lease. The newest log therefore wins, and a silent node counts as a possible primary.
 */
function decideWithoutRecord(turn: Turn, attempt: PromotionAttempt): Decision {
  const { s, options } = turn;
  const silent = unresponsivePeers(turn, attempt);
  const isForced = attempt.ticket !== null && attempt.force;
  if (isForced && (attempt.othersStopped || silent.length === 0)) return proceed("order");
  if (silent.length > 0) {
    if (!hasTimedOut(turn, attempt, options.ticks.fenceTicks)) return WAIT;
    const names = formatList(silent);
    const [does, is] = silent.length === 1 ? ["does", "is"] : ["do", "are"];
    const remedy = byCommand(
      { name: "promote", args: ["--force", "--others-stopped"], isConditional: true },
      (line) =>
        `start ${names}; or, if ${names} ${is} stopped and this node has the newest data: ${line}`,
    );
    const cause = `the arbiter has lost its record, and ${names} ${does} not answer`;
    return failUntilOperatorActs(cause, remedy);
  }
  // The last primary resumes its role, which is no failover.
  const isLastPrimary = s.hard.votedFor === options.id;
  const decision = decideByNewestLog(turn, attempt, isLastPrimary);
  const rolledBack = isLastPrimary ? undefined : rolledBackPrimary(turn, attempt);
  if (decision.kind !== "go" || rolledBack === undefined) return decision;
  const reason = `acknowledged writes may be missing: the arbiter has lost its record, and ${rolledBack} returned with an empty or older disk`;
  return failUntilOperatorActs(reason, ACCEPT_LOSS);
}

/** HA-41: the last primary resumes its role unless a standby has entries that it lacks. */
function decideResumption(turn: Turn, attempt: PromotionAttempt): Decision {
  const { s, options, rules } = turn;
  if (!rules.mustCompareLogs(s.basis === null)) return proceed("own");
  const isComplete = haveAllResponded(turn, attempt);
  if (!isComplete && !hasTimedOut(turn, attempt, options.ticks.fenceTicks)) return WAIT;
  // A power failure also leaves a standby with the longer log. If that standby cannot take over by
  // itself, only entries that are known to be committed hold this node back.
  const canTakeOver = isComplete && isAutomatic(turn);
  const rivals = [...attempt.answers].filter(
    ([, { commit = 0 }]) => canTakeOver || commit > s.log.last,
  );
  const newer = findNewerLog(turn, rivals);
  if (newer === undefined) return proceed("own");
  return { ...failBehind(turn, newer), blocked: canTakeOver ? undefined : behind(turn, newer) };
}

function decideWithoutArbiter(turn: Turn, attempt: PromotionAttempt): Decision {
  const { s, options, rules } = turn;
  const { policy, ticks } = options;
  const answers = [...attempt.answers];
  const primary = answers.find(([, answer]) => isOtherPrimary(turn, answer.primary))?.[1].primary;
  const isForcedAlone = attempt.ticket !== null && attempt.force && attempt.othersStopped;
  if (primary != null && !isForcedAlone) return failPrimaryExists(primary);
  if (s.hard.term === 0) {
    const older = answers.find(([, { epoch }]) => epoch > 0)?.[0];
    if (older === undefined) return decideBootstrap(turn, attempt);
    return fail(`this node is new, and ${older} has the pair's data`, `promote ${older}`);
  }
  const lastTerm = lastPosition(s.log).term;
  const unbroken = s.basis !== null;
  // A node that was only a candidate in the current epoch was not its primary.
  const led = unbroken || lastTerm === s.hard.term;
  const isLastPrimary = rules.isLastPrimary({
    id: options.id,
    holder: led ? s.hard.votedFor : null,
    epoch: s.hard.term,
    hard: s.hard,
    lastTerm,
    unbroken,
  });
  const isNewest = answers.every(([, { epoch }]) => epoch <= s.hard.term);
  if (isLastPrimary && isNewest && !isForcedAlone && !haveAllResponded(turn, attempt)) {
    const alone = policy === "availability" && hasTimedOut(turn, attempt, ticks.fenceTicks * 2);
    if (alone) return proceed("own");
    if (policy === "availability" || attempt.ticket === null) return WAIT;
  } else if (isLastPrimary && isNewest && attempt.ticket === null) {
    // This node was the last primary it knows of, but another may have been promoted since, so it
    // must also have the newest log.
    return proceedIfNewest(turn, attempt, "own");
  }
  const { follow } = s;
  const automatic = policy === "availability" && isAutomatic(turn);
  const may = automatic || attempt.ticket !== null || follow?.yielded === true;
  if (may && follow !== null && isReady(turn, attempt)) {
    // HA-33: a manual promotion has not waited for the failover timeout, so first give the old
    // primary time to respond in case it is still alive.
    const hasQueried = attempt.ticket === null || isForcedAlone || haveAllResponded(turn, attempt);
    if (!hasQueried && !hasTimedOut(turn, attempt, ticks.fenceTicks)) return WAIT;
    const hasStopped =
      attempt.othersStopped || follow.yielded || attempt.answers.has(follow.primary);
    return needsOperator(turn) && !hasStopped
      ? failMayServeReads(follow.primary)
      : proceed("follow");
  }
  if (isForcedAlone) return proceed("order");
  return decideByNewestLog(turn, attempt);
}

function isOtherPrimary(turn: Turn, primary: NodeId | null): boolean {
  return primary !== null && primary !== turn.options.id && turn.s.follow?.yielded !== true;
}

/**
 * HA-19: whether this standby is eligible for promotion: the primary has reported it as in sync
 * since the standby started, and it has all entries known to be committed. An `async` primary
 * commits before it replicates, so a standby under load always lags. Automatic failover then only
 * requires the entries that were committed when the standby joined the in-sync set.
 */
export function isReady(turn: Turn, attempt?: PromotionAttempt): boolean {
  const { s, rules, options } = turn;
  if (s.follow === null || !s.aligned || s.rejoin !== null) return false;
  const { reportedInSync, commit, joinedAt, yielded } = s.follow;
  const mayLag = options.syncMode === "async" && attempt?.ticket === null && !yielded;
  return rules.isReady({
    inSync: reportedInSync,
    commit: mayLag ? joinedAt : commit,
    held: s.log.last,
  });
}

/** HA-38: whether automatic failover is enabled and not paused. */
export function isAutomatic({ options, s }: Turn): boolean {
  return options.autoFailover && !s.paused;
}

function isAllowed(turn: Turn, attempt: PromotionAttempt): boolean {
  const { s } = turn;
  return isAutomatic(turn) || attempt.ticket !== null || s.follow?.yielded === true;
}

/**
 * HA-17: decides the promotion of a new cluster's first primary. The node configured as primary is
 * promoted, unless another node has a newer log.
 */
function decideBootstrap(turn: Turn, attempt: PromotionAttempt): Decision {
  const { s, options, rules } = turn;
  // Ignore a stored epoch that this node chose itself, in a failed bootstrap or in standalone mode.
  const known = s.hard.votedFor === options.id ? (0 as Term) : s.hard.term;
  const configured = rules.startsAsPrimary(options.startsAsPrimary, known);
  if (!configured && attempt.ticket === null) {
    const text = "start one node with cluster.ha.role set to primary";
    return failUntilOperatorActs("there has been no primary yet", { text });
  }
  // Neither this node nor the arbiter knows of a primary, so bootstrap may proceed after a
  // timeout. Without an arbiter, every peer must respond.
  const enough =
    options.arbiter === "lease" && hasTimedOut(turn, attempt, options.ticks.fenceTicks * 2);
  if (!haveAllResponded(turn, attempt) && !enough) return WAIT;
  return proceedIfNewest(turn, attempt, "founding");
}

/** HA-22: promotes this node if all nodes respond, none has a primary, and none has a newer log. */
function decideByNewestLog(turn: Turn, attempt: PromotionAttempt, isResuming = false): Decision {
  if (!isResuming && !isAutomatic(turn) && attempt.ticket === null) {
    const reason = turn.s.paused ? "automatic failover is paused" : "automatic failover is off";
    const remedy = byCommand(
      { name: "promote", args: [] },
      (line) => `start the primary, or run ${line}`,
    );
    return failUntilOperatorActs(reason, remedy);
  }
  if (!haveAllResponded(turn, attempt)) {
    return hasTimedOut(turn, attempt, turn.options.ticks.fenceTicks)
      ? failUnreachable(turn, unresponsivePeers(turn, attempt))
      : WAIT;
  }
  const answers = [...attempt.answers.values()];
  const primary = answers.find((answer) => isOtherPrimary(turn, answer.primary))?.primary;
  return primary == null ? proceedIfNewest(turn, attempt, "all") : failPrimaryExists(primary);
}

function haveAllResponded(turn: Turn, attempt: PromotionAttempt): boolean {
  return unresponsivePeers(turn, attempt).length === 0;
}

function unresponsivePeers(turn: Turn, attempt: PromotionAttempt): readonly NodeId[] {
  return turn.options.peers.filter((id) => !attempt.answers.has(id));
}

function proceedIfNewest(
  turn: Turn,
  attempt: PromotionAttempt,
  promotionReason: PromotionReason,
): Decision {
  const newer = findNewerLog(turn, [...attempt.answers]);
  return newer === undefined ? proceed(promotionReason) : failBehind(turn, newer);
}

/** A node whose log is newer than this node's, if any. */
export function findNewerLog(
  turn: Turn,
  others: readonly (readonly [NodeId, { readonly last: Position }])[],
): NodeId | undefined {
  const isLastPrimary = lastPosition(turn.s.log);
  return others.find(([, { last }]) => !turn.rules.hasNewestLog(isLastPrimary, [last]))?.[0];
}

export function failBehind(turn: Turn, newer: NodeId, yields = false): Failure {
  const { cause, remedy } = behind(turn, newer);
  return fail(cause, remedy?.text, yields);
}

function behind({ options }: Turn, newer: NodeId): Diagnosis {
  const args = options.arbiter === "peer" ? ["--force", "--others-stopped"] : ["--force"];
  const remedy = byCommand(
    { name: "promote", args, isConditional: true },
    (line) => `promote ${newer}; or accept the loss of its newer writes: ${line}`,
  );
  return { cause: `${newer} has newer writes than this node`, remedy };
}

export { fail, proceed, WAIT };
