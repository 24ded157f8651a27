import { formatList, type NodeId, type Term } from "../../../../base/index.ts";
import { sh } from "../../../../base/shell.ts";
import { diskPressureReason } from "../../../core/disk-conditions.ts";
import { takeoverDelayMs } from "../../../core/takeover.ts";
import { leadershipOf, note, refuse, send, setLead } from "../../../core/turn.ts";
import { lastPosition } from "../../../progress/index.ts";
import type { Promote } from "../../messages.ts";
import type { HaInput } from "../effects.ts";
import { sendHeartbeat } from "../heartbeats.ts";
import { noStandbyRefusal } from "../no-standby.ts";
import type { Turn } from "../turn.ts";
import {
  definitelyInSync,
  hasArbiter,
  hasAuthority,
  isArbiterUnreachable,
  possiblyInSync,
} from "./authority.ts";
import { renewLease } from "./lease.ts";
import { AUTOMATIC, startPromotion } from "./promotion.ts";
import { ARBITER_UNREACHABLE, isAutomatic, isReady } from "./promotion-reason.ts";
import { releaseLease, stepDown } from "./roles.ts";
import { isReplicating } from "./standby-contact.ts";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;

/**
 * HA-22, HA-33: handles an operator's `promote` command. Its flags waive specific checks, but never
 * the rule that there is at most one primary. All checks come first, so a refused command leaves
 * the node unchanged.
 */
export function onPromoteCommand(turn: Turn, input: Of<"promote">): void {
  const { s } = turn;
  const { ticket, force, othersStopped } = input;
  if (s.phase !== "ready") {
    refuse(turn, [ticket], "CONFLICT", "the node is starting or stopping", RETRY_HINT);
  } else if (s.lead !== null) {
    promoteWhilePrimary(turn, ticket, othersStopped);
  } else if (s.claim?.ticket != null) {
    refuse(turn, [ticket], "CONFLICT", "a promotion is in progress", RETRY_HINT);
  } else if (s.lost || s.rejoin?.kind === "installing") {
    const reason = "this node lacks data and needs a snapshot from a primary";
    refuse(turn, [ticket], "CONFLICT", reason, "promote another node");
  } else {
    s.claim = null;
    startPromotion(turn, { ticket, force, othersStopped });
  }
}

const RETRY_HINT = "run the command again in a moment";

/**
 * HA-33: handles `promote` on a node that is already primary. Nothing changes, unless the operator
 * asserts that all other nodes are stopped (`othersStopped`), which lets a blocked primary resume
 * writes without its standbys.
 */
function promoteWhilePrimary(turn: Turn, ticket: number, othersStopped: boolean): void {
  const { s, options } = turn;
  const { switchover, peers } = leadershipOf(turn);
  const noStandby = noStandbyRefusal(turn);
  if (switchover !== null) {
    const reason = `this node is handing over to ${switchover.target}`;
    refuse(turn, [ticket], "CONFLICT", reason, RETRY_HINT);
  } else if (hasAuthority(turn) && noStandby !== undefined) {
    const reason = `this node is primary already, but refuses writes: ${noStandby.reason}`;
    refuse(turn, [ticket], noStandby.code, reason, noStandbyHint(turn));
  } else if (hasAuthority(turn)) {
    const { last, hard } = { last: s.log.last, hard: s.hard };
    turn.effects.push({ kind: "done", ticket, index: last, term: hard.term, already: true });
  } else if (options.arbiter === "lease") {
    const { reason, hint } = isArbiterUnreachable(turn)
      ? ARBITER_UNREACHABLE
      : { reason: "its lease is being renewed", hint: RETRY_HINT };
    const all = `this node is primary already, but refuses writes: ${reason}`;
    refuse(turn, [ticket], "NO_LEADER", all, hint);
  } else if (othersStopped) {
    // The blocked primary steps down and is promoted again at once. That cannot fail, because it
    // has all acknowledged writes and no other node is running.
    stepDown(turn, "an operator confirmed that no other node is running");
    startPromotion(turn, { ticket, force: true, othersStopped });
  } else {
    const silent = possiblyInSync(turn).filter((id) => {
      return s.now - (peers.get(id)?.lastContactAt ?? 0) >= options.ticks.heartbeatTicks;
    });
    const names = formatList(silent.length > 0 ? silent : possiblyInSync(turn));
    const [does, is] = silent.length > 1 ? ["do", "are"] : ["does", "is"];
    const reason = `this node is primary already, but refuses writes: ${names} ${does} not answer`;
    const isStrict = options.syncMode === "sync" && options.ticks.fallbackTicks === null;
    const hint = isStrict
      ? noStandbyHint(turn)
      : `if ${names} ${is} stopped: nornicctl promote --others-stopped`;
    refuse(turn, [ticket], "NO_STANDBY", reason, hint);
  }
}

/** No command lowers the durability of `sync`; only its fallback setting does. */
function noStandbyHint({ options }: Turn): string {
  if (options.syncMode !== "sync") return RETRY_HINT;
  if (options.ticks.fallbackTicks !== null)
    return "start a standby, or wait for the delay of cluster.ha.sync_fallback";
  const restart =
    "start a standby, or restart this node with cluster.ha.sync_fallback set to async:DURATION";
  // After its restart, nothing tells this node that no standby was promoted.
  if (options.arbiter === "lease" || options.policy === "availability") return restart;
  return `${restart}, and then, if no standby was promoted and all stay stopped, run nornicctl promote --force --others-stopped`;
}

const NO_SUCCESSOR = `${ARBITER_UNREACHABLE.reason}, so no other node could take over; this node stays primary`;

/** HA-25: starts a switchover: stop accepting writes, let the standby catch up, then swap roles. */
export function onSwitchover(turn: Turn, input: Of<"switchover">): void {
  const { s, options } = turn;
  if (s.lead === null) {
    refuse(turn, [input.ticket], "NOT_LEADER", "this node is not primary");
    return;
  }
  if (s.lead.switchover !== null) {
    const reason = `this node is handing over to ${s.lead.switchover.target} already`;
    refuse(turn, [input.ticket], "CONFLICT", reason, RETRY_HINT);
    return;
  }
  if (input.target === options.id) {
    const { last, hard } = { last: s.log.last, hard: s.hard };
    const { ticket } = input;
    turn.effects.push({ kind: "done", ticket, index: last, term: hard.term, already: true });
    return;
  }
  const best = bestStandby(turn);
  const target = input.target ?? best;
  if (target === null || !definitelyInSync(turn).includes(target)) {
    const reason = `${target ?? "no standby"} is${target === null ? "" : " not"} in sync; this node stays primary`;
    // HA-8: commands wait on `NO_LEADER`, and the former primary is about to join.
    const code = s.now < s.lead.joinDeadline ? "NO_LEADER" : "NO_STANDBY";
    const hint =
      best === null
        ? "start a standby and wait until it is in sync: nornicctl status"
        : `hand over to ${best} instead: ${sh`nornicctl switchover ${best}`}`;
    refuse(turn, [input.ticket], code, reason, hint);
    return;
  }
  if (isArbiterUnreachable(turn)) {
    refuse(turn, [input.ticket], "CONFLICT", NO_SUCCESSOR, ARBITER_UNREACHABLE.hint);
    return;
  }
  const needed = blockingStandbys(turn);
  if (needed.length > 0) {
    const names = formatList(needed);
    const reason = `no other node could take over without ${names}, which must have every write; this node stays primary`;
    refuse(turn, [input.ticket], "NO_STANDBY", reason, `start ${names} first`);
    return;
  }
  const deadline = s.now + options.ticks.switchoverTicks;
  const { ticket, isApplyStalled } = input;
  setLead(turn, {
    switchover: { target, ticket, deadline, ...(isApplyStalled && { isApplyStalled }) },
  });
  note(turn, "switchover_started", `to ${target}`);
  advanceSwitchover(turn);
}

/**
 * Returns the unreachable standbys that would block writes after a switchover. Without an arbiter,
 * the new primary does not learn that they are out of sync, so in `sync` mode it would wait for
 * them.
 */
function blockingStandbys(turn: Turn): readonly NodeId[] {
  const { s, options } = turn;
  const { arbiter, policy, syncMode, ticks } = options;
  const waits = arbiter === "peer" && policy === "availability" && syncMode === "sync";
  if (!waits || ticks.fallbackTicks !== null) return [];
  const { peers } = leadershipOf(turn);
  return options.peers.filter(
    (id) => s.now - (peers.get(id)?.lastContactAt ?? 0) >= ticks.contactTicks,
  );
}

/** Prefers free disk space, then the shortest apply delay, then the most entries. */
function bestStandby(turn: Turn): NodeId | null {
  const { s, options } = turn;
  const candidates = definitelyInSync(turn).flatMap((id) => {
    const peer = s.lead?.peers.get(id);
    if (peer?.aligned !== true || peer.stopping) return [];
    return [{ id, peer, delayMs: takeoverDelayMs(peer, s.now, options) }];
  });
  candidates.sort(
    (a, b) =>
      Number(a.peer.full) - Number(b.peer.full) ||
      a.delayMs - b.delayMs ||
      b.peer.progress.match - a.peer.progress.match,
  );
  return candidates[0]?.id ?? null;
}

/**
 * HA-25: a standby that has only just restarted. It can take over once it has joined the in-sync
 * set, so a stopping primary waits for that.
 */
function joiningStandby(turn: Turn): NodeId | null {
  const { s, options } = turn;
  if (s.phase !== "stopping") return null;
  for (const [id, { disk, stopping, overdueSince, lastContactAt }] of leadershipOf(turn).peers) {
    const isResponding = disk !== null && s.now - lastContactAt < 2 * options.ticks.heartbeatTicks;
    if (isResponding && !stopping && overdueSince === null) return id;
  }
  return null;
}

/** Starts a switchover that no admin command waits for, on shutdown or a disk problem. */
export function startAutomaticSwitchover(turn: Turn): void {
  const { s, options } = turn;
  if (s.lead === null || s.lead.switchover !== null) return;
  const target = bestStandby(turn) ?? joiningStandby(turn);
  if (target === null) return;
  // The arbiter may have returned since the last renewal failed.
  if (!hasArbiter(turn)) renewLease(turn);
  const deadline = s.now + options.ticks.switchoverTicks;
  setLead(turn, { switchover: { target, ticket: null, deadline } });
  advanceSwitchover(turn);
}

/**
 * HA-36: a primary that is out of disk space switches over to an in-sync standby with free space.
 * It must have been primary for one failover timeout, so that two full nodes do not flap.
 */
export function switchOverIfDiskFull(turn: Turn): void {
  const { s, options } = turn;
  if (s.lead === null || s.phase !== "ready" || diskPressureReason(s.space) === null) return;
  if (s.lead.switchover !== null || s.now - s.lead.since < options.ticks.failoverTicks) return;
  const target = bestStandby(turn);
  if (target === null || s.lead.peers.get(target)?.full !== false || isArbiterUnreachable(turn))
    return;
  note(turn, "switchover_started", `to ${target}, as this node's disk is nearly full`);
  startAutomaticSwitchover(turn);
}

/**
 * HA-43: a primary whose sync is overdue switches over to an in-sync standby. This replaces a failed
 * primary, so the settings of automatic failover apply.
 */
export function switchOverIfSyncOverdue(turn: Turn): void {
  const { s, options } = turn;
  if (!s.isSyncOverdue || s.lead?.switchover !== null || !isAutomatic(turn)) return;
  if (s.now - (s.persists[0]?.at ?? s.now) < options.ticks.failoverTicks) return;
  const target = bestStandby(turn);
  if (target === null || !isReplicating(turn, target) || !hasArbiter(turn)) return;
  note(turn, "switchover_started", `to ${target}, as ${OWN_SYNC_PENDING}`);
  startAutomaticSwitchover(turn);
}

const OWN_SYNC_PENDING = "this node's disk has not finished a sync";

export function advanceSwitchover(turn: Turn): void {
  const { s } = turn;
  if (s.lead === null || s.lead.switchover === null) return;
  const { target, ticket, deadline, isApplyStalled } = s.lead.switchover;
  const peer = s.lead.peers.get(target);
  const { last } = s.log;
  const hasWholeLog = peer?.aligned === true && peer.progress.match === last;
  // HA-43: the target has synced every entry, so none depends on this node's overdue sync.
  const isCaughtUp = hasWholeLog && (s.durable === last || s.isSyncOverdue);
  const isDrained = s.waiting.length === 0 && s.owed.length === 0 && s.applied === last;
  const cannotApply = isApplyStalled === true || s.space.storageFull;
  const isQuiesced = s.hard.commit === last && (isDrained || cannotApply);
  const canTakeOver = definitelyInSync(turn).includes(target) && hasArbiter(turn);
  const startedAt = deadline - turn.options.ticks.switchoverTicks;
  const mayStop = isCaughtUp && s.lead.renewal?.sentAt !== startedAt;
  if (peer?.stopping) {
    setLead(turn, { switchover: null });
    const reason = `${target} is stopping; this node stays primary`;
    if (ticket !== null) refuse(turn, [ticket], "NO_STANDBY", reason, `start ${target} first`);
    note(turn, "switchover_failed", reason);
    if (s.phase === "stopping") startAutomaticSwitchover(turn);
  } else if (isCaughtUp && (isQuiesced || s.isSyncOverdue) && canTakeOver) {
    const epoch = s.hard.term;
    setLead(turn, { switchover: null });
    if (ticket !== null) {
      turn.effects.push({ kind: "done", ticket, index: last, term: epoch, successor: target });
    }
    // A target that has just restarted takes over only once it knows that it is in sync.
    sendHeartbeat(turn, target);
    stepDown(turn, `handed over to ${target}`, { isPlanned: ticket !== null });
    releaseLease(turn, epoch);
    const reason = ticket === null ? "shutdown" : "switchover";
    send(turn, target, { kind: "promote", epoch, last: lastPosition(s.log), reason });
  } else if (isArbiterUnreachable(turn) && (s.phase !== "stopping" || mayStop)) {
    // Abort the switchover: no standby can take over while the arbiter is unreachable. A primary
    // that is shutting down first waits until the standby has caught up, and for one renewal.
    setLead(turn, { switchover: null });
    if (ticket !== null) refuse(turn, [ticket], "CONFLICT", NO_SUCCESSOR, ARBITER_UNREACHABLE.hint);
    note(turn, "switchover_failed", NO_SUCCESSOR);
  } else if (s.now >= deadline) {
    setLead(turn, { switchover: null });
    const isOwnDisk = hasWholeLog && !isCaughtUp;
    const cause = isOwnDisk ? OWN_SYNC_PENDING : `${target} did not catch up in time`;
    const reason = `${cause}; this node stays primary`;
    const hint = isOwnDisk ? RETRY_HINT : "wait until the standby has caught up: nornicctl lag";
    if (ticket !== null) refuse(turn, [ticket], "NO_STANDBY", reason, hint);
    note(turn, "switchover_failed", reason);
  }
}

/**
 * HA-25: handles the primary's request that this standby take over in a switchover. The primary has
 * already stepped down, and its log ends at `last`.
 */
export function onPromote(turn: Turn, from: NodeId, message: Promote): void {
  const { s } = turn;
  const { last } = message;
  const own = lastPosition(s.log);
  const fits =
    message.epoch === s.hard.term &&
    s.follow?.primary === from &&
    s.follow.epoch === message.epoch &&
    own.index === last.index &&
    own.term === last.term &&
    isReady(turn);
  // This standby may already be attempting its own promotion. The switchover may replace that
  // attempt only while it is still querying peers' log positions and has changed nothing.
  const isFree = s.claim === null || s.claim.stage === "asking";
  const ready = fits && s.phase === "ready" && isFree;
  send(turn, from, {
    kind: "promote_response",
    epoch: s.hard.term,
    forEpoch: message.epoch,
    ready,
    reason: ready ? message.reason : "not in sync, or not of this epoch",
  });
  if (!ready || s.follow === null) return;
  s.follow = { ...s.follow, yielded: true };
  startPromotion(turn, s.claim ?? AUTOMATIC);
}

/**
 * HA-20, HA-25: ends the backoff of attempts that found the lease of `epoch` held, now that it is
 * free. A dead primary's lease outlives it, and the request to take over in a switchover can
 * overtake the release of the lease.
 */
export function resumeTakeover(turn: Turn, epoch: Term): void {
  const { s, options } = turn;
  const { follow } = s;
  if (follow?.epoch !== epoch || s.hard.term !== epoch || s.phase !== "ready") return;
  if (follow.yielded) startPromotion(turn, s.claim ?? AUTOMATIC);
  else if (follow.gone && s.claimAfter > s.now) {
    const earlier = options.peers.filter((id) => id !== follow.primary && id < options.id);
    s.claimAfter = s.now + earlier.length * options.ticks.heartbeatTicks;
  }
}
