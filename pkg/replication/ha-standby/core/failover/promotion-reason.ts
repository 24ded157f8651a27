import { inWords, type NodeId, type Position, type Term } from "../../../../base/index.js";
import type { LeaseRecord } from "../../../ports/index.js";
import { lastPosition } from "../../../progress/index.js";
import type { Claim, Grounds } from "../state.js";
import type { Turn } from "../turn.js";

/** The next action of a promotion attempt. */
export type Decision =
  | { readonly kind: "go"; readonly grounds: Grounds }
  | { readonly kind: "wait" }
  /** `yields`: back off, so that a node with a newer log can be promoted without being fenced. */
  | {
      readonly kind: "fail";
      readonly reason: string;
      /** The operator's next step. */
      readonly hint?: string | undefined;
      readonly yields: boolean;
    };

const WAIT: Decision = { kind: "wait" };
const go = (grounds: Grounds): Decision => ({ kind: "go", grounds });
const fail = (reason: string, hint?: string, yields = false): Decision => ({
  kind: "fail",
  reason,
  hint,
  yields,
});

export const ARBITER_SILENT = {
  reason: "the arbiter does not answer",
  hint: "bring the arbiter back, then run the command again; no flag overrides this",
};

/** HA-33: fails the attempt, naming the unreachable nodes and the flags that override them. */
export function missing(turn: Turn, ids: readonly NodeId[]): Decision {
  const [does, is, have] = ids.length === 1 ? ["does", "is", "it has"] : ["do", "are", "they have"];
  const who = inWords(ids);
  const flags = turn.options.arbiter === "peer" ? "--force --others-stopped" : "--force";
  return fail(
    `${who} ${does} not answer and may have newer writes`,
    `if ${who} ${is} stopped and you accept the loss of what only ${have}: nornicctl promote ${flags}`,
  );
}

const isPrimary = (id: NodeId) => fail(`${id} is primary`, `run nornicctl switchover on ${id}`);

/**
 * HA-19: chooses the promotion reason from the responses of the arbiter and the peers, or waits, or
 * fails.
 */
export function decide(turn: Turn, claim: Claim): Decision {
  const { s, options } = turn;
  if (s.lost || s.rejoin?.kind === "installing") {
    return fail("this node lacks data and needs a snapshot from a primary", "promote another node");
  }
  const decision = options.arbiter === "lease" ? byLease(turn, claim) : byPeers(turn, claim);
  if (decision.kind !== "wait" || !isLate(turn, claim, options.ticks.failoverTicks))
    return decision;
  return missing(turn, silent(turn, claim));
}

export function isLate(turn: Turn, claim: Claim, ticks: number): boolean {
  return turn.s.now - claim.since >= ticks;
}

/**
 * The lease record from before this node's own acquisitions. Until the node follows another
 * primary, its own grants do not change which nodes are eligible.
 */
export function basisOf(turn: Turn, record: LeaseRecord): LeaseRecord {
  const { basis } = turn.s;
  return basis !== null && record.holder === turn.options.id ? basis : record;
}

function byLease(turn: Turn, claim: Claim): Decision {
  const { s, options, rules } = turn;
  const { record } = claim;
  if (record === null) {
    const { reason, hint } = ARBITER_SILENT;
    return isLate(turn, claim, options.ticks.requestTicks) ? fail(reason, hint) : WAIT;
  }
  if (record.held && record.holder !== null && record.holder !== options.id) {
    return isPrimary(record.holder);
  }
  if (record.epoch === 0) return founding(turn, claim);
  const basis = basisOf(turn, record);
  const own = rules.isOwn({
    id: options.id,
    holder: basis.holder,
    epoch: basis.epoch,
    hard: s.hard,
    lastTerm: lastPosition(s.log).term,
    unbroken: s.basis !== null && basis.holder === options.id,
  });
  if (own) return go("own");
  const { follow } = s;
  const follows = follow?.primary === basis.holder && follow?.epoch === basis.epoch;
  if (
    follows &&
    rules.isNamed(basis.inSync, options.id) &&
    isReady(turn, claim) &&
    isAllowed(turn, claim)
  ) {
    return go("follow");
  }
  if (claim.ticket !== null && claim.force) return go("order");
  return byAll(turn, claim);
}

function byPeers(turn: Turn, claim: Claim): Decision {
  const { s, options, rules } = turn;
  const { policy, ticks } = options;
  const answers = [...claim.answers];
  const primary = answers.find(([, answer]) => isElsewhere(turn, answer.primary))?.[1].primary;
  const certain = claim.ticket !== null && claim.force && claim.othersStopped;
  if (primary != null && !certain) return isPrimary(primary);
  if (s.hard.term === 0) {
    const older = answers.find(([, { epoch }]) => epoch > 0)?.[0];
    if (older === undefined) return founding(turn, claim);
    return fail(`this node is new, and ${older} has the pair's data`, `promote ${older}`);
  }
  const lastTerm = lastPosition(s.log).term;
  const unbroken = s.basis !== null;
  // A node that only sought this epoch, without leading it, does not count as its last primary.
  const led = unbroken || lastTerm === s.hard.term;
  const own = rules.isOwn({
    id: options.id,
    holder: led ? s.hard.votedFor : null,
    epoch: s.hard.term,
    hard: s.hard,
    lastTerm,
    unbroken,
  });
  const isNewest = answers.every(([, { epoch }]) => epoch <= s.hard.term);
  if (own && isNewest && !certain && !hasHeardAll(turn, claim)) {
    const alone = policy === "availability" && isLate(turn, claim, ticks.fenceTicks * 2);
    if (alone) return go("own");
    if (policy === "availability" || claim.ticket === null) return WAIT;
  } else if (own && isNewest && claim.ticket === null) {
    // Another node may have been primary since then without this node's knowledge.
    return bestOf(turn, claim, "own");
  }
  const { follow } = s;
  const automatic = policy === "availability" && isAutomatic(turn);
  const may = automatic || claim.ticket !== null || follow?.yielded === true;
  if (may && follow !== null && isReady(turn, claim)) {
    // HA-33: a manual promotion skips the failover timeout, so give the primary time to respond.
    const asked = claim.ticket === null || certain || hasHeardAll(turn, claim);
    return asked || isLate(turn, claim, ticks.fenceTicks) ? go("follow") : WAIT;
  }
  if (certain) return go("order");
  return byAll(turn, claim);
}

function isElsewhere(turn: Turn, primary: NodeId | null): boolean {
  return primary !== null && primary !== turn.options.id && turn.s.follow?.yielded !== true;
}

/**
 * HA-19: whether the primary has reported this standby as in sync since its start, and the standby
 * has all entries known to be committed. An `async` primary commits before it replicates, so a
 * standby under load always lags: automatic failover then only requires the entries that were
 * committed when it joined the in-sync set.
 */
export function isReady(turn: Turn, claim?: Claim): boolean {
  const { s, rules, options } = turn;
  if (s.follow === null || !s.aligned || s.rejoin !== null) return false;
  const { told, commit, joinedAt, yielded } = s.follow;
  const mayLag = options.syncMode === "async" && claim?.ticket === null && !yielded;
  return rules.isReady({ inSync: told, commit: mayLag ? joinedAt : commit, held: s.log.last });
}

/** HA-38: whether automatic failover is enabled and not paused. */
function isAutomatic({ options, s }: Turn): boolean {
  return options.autoFailover && !s.paused;
}

function isAllowed(turn: Turn, claim: Claim): boolean {
  const { s } = turn;
  return isAutomatic(turn) || claim.ticket !== null || s.follow?.yielded === true;
}

/**
 * HA-17: bootstrap. The configured primary takes the first epoch, unless another node has a newer
 * log.
 */
function founding(turn: Turn, claim: Claim): Decision {
  const { s, options, rules } = turn;
  // Ignore an epoch that only this node used: a bootstrap failed, or the node was standalone.
  const known = s.hard.votedFor === options.id ? (0 as Term) : s.hard.term;
  const configured = rules.startsAsPrimary(options.startsAsPrimary, known);
  if (!configured && claim.ticket === null) return fail("there has been no primary yet");
  // An arbiter knows whether an epoch has ever started; without one, every peer must be asked.
  const enough = options.arbiter === "lease" && isLate(turn, claim, options.ticks.fenceTicks * 2);
  if (!hasHeardAll(turn, claim) && !enough) return WAIT;
  return bestOf(turn, claim, "founding");
}

/** HA-22: promotes this node if all nodes respond, none has a primary, and none has a newer log. */
function byAll(turn: Turn, claim: Claim): Decision {
  if (!isAutomatic(turn) && claim.ticket === null) {
    return fail(turn.s.paused ? "automatic failover is paused" : "automatic failover is off");
  }
  if (!hasHeardAll(turn, claim)) {
    return isLate(turn, claim, turn.options.ticks.fenceTicks)
      ? missing(turn, silent(turn, claim))
      : WAIT;
  }
  const answers = [...claim.answers.values()];
  const primary = answers.find((answer) => isElsewhere(turn, answer.primary))?.primary;
  return primary == null ? bestOf(turn, claim, "all") : isPrimary(primary);
}

function hasHeardAll(turn: Turn, claim: Claim): boolean {
  return silent(turn, claim).length === 0;
}

function silent(turn: Turn, claim: Claim): readonly NodeId[] {
  return turn.options.peers.filter((id) => !claim.answers.has(id));
}

function bestOf(turn: Turn, claim: Claim, grounds: Grounds): Decision {
  const better = ahead(turn, [...claim.answers]);
  return better === undefined ? go(grounds) : behind(turn, better);
}

/** A node whose log is newer than this node's, if any. */
export function ahead(
  turn: Turn,
  others: readonly (readonly [NodeId, { readonly last: Position }])[],
): NodeId | undefined {
  const own = lastPosition(turn.s.log);
  return others.find(([, { last }]) => !turn.rules.isBest(own, [last]))?.[0];
}

export function behind(turn: Turn, better: NodeId, yields = false): Decision {
  const flags = turn.options.arbiter === "peer" ? "--force --others-stopped" : "--force";
  return fail(
    `${better} has newer writes than this node`,
    `promote ${better}; or accept the loss of its newer writes: nornicctl promote ${flags}`,
    yields,
  );
}

export { fail, go, WAIT };
