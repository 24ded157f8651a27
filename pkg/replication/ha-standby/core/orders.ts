import { inWords, type NodeId } from "../../../base/index.js";
import { leadershipOf, note, refuse, send, setLead } from "../../core/turn.js";
import { obstacleOf } from "../../driver/obstacles.js";
import { lastPosition } from "../../progress/index.js";
import type { Promote } from "../messages.js";
import type { HaInput } from "./effects.js";
import {
  hasArbiter,
  hasAuthority,
  isArbiterSilent,
  perhapsInSync,
  surelyInSync,
} from "./failover/authority.js";
import { BY_ITSELF, startClaim } from "./failover/promotion.js";
import { ARBITER_SILENT, isReady } from "./failover/promotion-reason.js";
import { releaseLease, stepDown } from "./roles.js";
import type { Turn } from "./turn.js";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;

/**
 * HA-22, HA-33: an operator's word. It waives what it names, and never that only one node may serve.
 * Everything is looked at first: a refusal leaves the node as it was.
 */
export function onPromoteOrder(turn: Turn, input: Of<"promote">): void {
  const { s } = turn;
  const { ticket, force, othersStopped } = input;
  if (s.phase !== "ready") {
    refuse(turn, [ticket], "CONFLICT", "the node is starting or stopping", AGAIN);
  } else if (s.lead !== null) {
    promoteAgain(turn, ticket, othersStopped);
  } else if (s.claim?.ticket != null) {
    refuse(turn, [ticket], "CONFLICT", "a promotion is under way", AGAIN);
  } else if (s.lost || s.rejoin?.kind === "installing") {
    const reason = "this node lacks data and needs a primary to copy from";
    refuse(turn, [ticket], "CONFLICT", reason, "promote another node");
  } else {
    s.claim = null;
    startClaim(turn, { ticket, force, othersStopped });
  }
}

const AGAIN = "run the command again in a moment";

/** HA-33: it is primary already. What an order may still do is let it go on without the others. */
function promoteAgain(turn: Turn, ticket: number, othersStopped: boolean): void {
  const { s, options } = turn;
  const { switchover, peers } = leadershipOf(turn);
  if (switchover !== null) {
    const reason = `this node is handing over to ${switchover.target}`;
    refuse(turn, [ticket], "CONFLICT", reason, AGAIN);
  } else if (hasAuthority(turn)) {
    const { last, hard } = { last: s.log.last, hard: s.hard };
    turn.effects.push({ kind: "done", ticket, index: last, term: hard.term, already: true });
  } else if (options.arbiter === "lease") {
    const { reason, hint } = isArbiterSilent(turn)
      ? ARBITER_SILENT
      : { reason: "its lease is being renewed", hint: AGAIN };
    const all = `this node is primary already, but writes wait: ${reason}`;
    refuse(turn, [ticket], "NO_LEADER", all, hint);
  } else if (othersStopped) {
    // It has all that was acknowledged, and nobody else runs: the claim cannot fail.
    stepDown(turn, "an operator vouches that no other node runs");
    startClaim(turn, { ticket, force: true, othersStopped });
  } else {
    const silent = perhapsInSync(turn).filter((id) => {
      return s.now - (peers.get(id)?.heardAt ?? 0) >= options.ticks.heartbeatTicks;
    });
    const who = inWords(silent.length > 0 ? silent : perhapsInSync(turn));
    const [does, is] = silent.length > 1 ? ["do", "are"] : ["does", "is"];
    const reason = `this node is primary already, but writes wait: ${who} ${does} not answer`;
    const hint = `if ${who} ${is} stopped: nornicctl promote --others-stopped`;
    refuse(turn, [ticket], "NO_STANDBY", reason, hint);
  }
}

const NO_SUCCESSOR = `${ARBITER_SILENT.reason}, so no other node could take over; this node stays primary`;

/** HA-25: writes end, the standby gets all there is, then the roles change. */
export function onSwitchover(turn: Turn, input: Of<"switchover">): void {
  const { s, options } = turn;
  if (s.lead === null) {
    refuse(turn, [input.ticket], "NOT_LEADER", "this node is not primary");
    return;
  }
  if (s.lead.switchover !== null) {
    const reason = `this node is handing over to ${s.lead.switchover.target} already`;
    refuse(turn, [input.ticket], "CONFLICT", reason, AGAIN);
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
  if (target === null || !surelyInSync(turn).includes(target)) {
    const reason = `${target ?? "no standby"} is${target === null ? "" : " not"} in sync; this node stays primary`;
    const hint =
      best === null
        ? "start a standby and wait until it is in sync: nornicctl status"
        : `hand over to ${best} instead: nornicctl switchover ${best}`;
    refuse(turn, [input.ticket], "NO_STANDBY", reason, hint);
    return;
  }
  if (isArbiterSilent(turn)) {
    refuse(turn, [input.ticket], "CONFLICT", NO_SUCCESSOR, ARBITER_SILENT.hint);
    return;
  }
  const needed = neededToBegin(turn);
  if (needed.length > 0) {
    const who = inWords(needed);
    const reason = `no other node could begin without ${who}, which must have every write; this node stays primary`;
    refuse(turn, [input.ticket], "NO_STANDBY", reason, `start ${who} first`);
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

/** Without an arbiter nobody records that a standby is lost, and in `sync` a new epoch waits for all. */
function neededToBegin(turn: Turn): readonly NodeId[] {
  const { s, options } = turn;
  const { arbiter, policy, syncMode, ticks } = options;
  const waits = arbiter === "peer" && policy === "availability" && syncMode === "sync";
  if (!waits || ticks.fallbackTicks !== null) return [];
  const { peers } = leadershipOf(turn);
  return options.peers.filter((id) => s.now - (peers.get(id)?.heardAt ?? 0) >= ticks.contactTicks);
}

function bestStandby(turn: Turn): NodeId | null {
  const ids = surelyInSync(turn).filter((id) => turn.s.lead?.peers.get(id)?.aligned === true);
  const match = (id: NodeId) => turn.s.lead?.peers.get(id)?.progress.match ?? 0;
  const isFull = (id: NodeId) => Number(turn.s.lead?.peers.get(id)?.full === true);
  return ids.sort((a, b) => isFull(a) - isFull(b) || match(b) - match(a))[0] ?? null;
}

/** Starts one without anybody waiting, for a primary that stops. */
export function handOver(turn: Turn): void {
  const { s, options } = turn;
  if (s.lead === null || s.lead.switchover !== null) return;
  const target = bestStandby(turn);
  if (target === null) return;
  const deadline = s.now + options.ticks.switchoverTicks;
  setLead(turn, { switchover: { target, ticket: null, deadline } });
  advanceSwitchover(turn);
}

/**
 * HA-36: a primary without room for writes hands over to a standby in sync that has some. Not in
 * its first moments, so that two full disks do not pass the role to and fro.
 */
export function leaveForRoom(turn: Turn): void {
  const { s, options } = turn;
  if (s.lead === null || s.phase !== "ready" || obstacleOf(s.obstacles) === null) return;
  if (s.lead.switchover !== null || s.now - s.lead.since < options.ticks.failoverTicks) return;
  const target = bestStandby(turn);
  if (target === null || s.lead.peers.get(target)?.full !== false || isArbiterSilent(turn)) return;
  note(turn, "switchover_started", `to ${target}, as this node's disk is nearly full`);
  handOver(turn);
}

export function advanceSwitchover(turn: Turn): void {
  const { s } = turn;
  if (s.lead === null || s.lead.switchover === null) return;
  const { target, ticket, deadline, isApplyStalled } = s.lead.switchover;
  const peer = s.lead.peers.get(target);
  const { last } = s.log;
  const even = peer?.aligned === true && peer.progress.match === last && s.durable === last;
  const isDrained = s.waiting.length === 0 && s.owed.length === 0 && s.applied === last;
  const quiet = s.hard.commit === last && (isDrained || isApplyStalled === true);
  const isHeir = surelyInSync(turn).includes(target) && hasArbiter(turn);
  if (even && quiet && isHeir) {
    const epoch = s.hard.term;
    setLead(turn, { switchover: null });
    if (ticket !== null) {
      turn.effects.push({ kind: "done", ticket, index: last, term: epoch, successor: target });
    }
    stepDown(turn, `handed over to ${target}`);
    releaseLease(turn, epoch);
    const reason = ticket === null ? "shutdown" : "switchover";
    send(turn, target, { kind: "promote", epoch, last: lastPosition(s.log), reason });
  } else if (isArbiterSilent(turn) && (s.phase !== "stopping" || even)) {
    // Nobody can take over. Who stops still stays until the standby has all there is.
    setLead(turn, { switchover: null });
    if (ticket !== null) refuse(turn, [ticket], "CONFLICT", NO_SUCCESSOR, ARBITER_SILENT.hint);
    note(turn, "switchover_failed", NO_SUCCESSOR);
  } else if (s.now >= deadline) {
    setLead(turn, { switchover: null });
    const reason = `${target} did not catch up in time; this node stays primary`;
    const hint = "wait until the standby has caught up: nornicctl lag";
    if (ticket !== null) refuse(turn, [ticket], "NO_STANDBY", reason, hint);
    note(turn, "switchover_failed", reason);
  }
}

/** HA-25: the primary has stopped at `last` and asks this node to go on. */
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
  // An order that only asks so far wants the same, and goes on from here.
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
  startClaim(turn, s.claim ?? BY_ITSELF);
}
