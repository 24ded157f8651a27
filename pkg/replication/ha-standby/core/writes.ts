import { setDiskConditions } from "../../core/applying.ts";
import { afterDiskCheck, diskFullReason } from "../../core/disk-conditions.ts";
import { isAbort, type Proposal } from "../../core/effects.ts";
import { logWrites } from "../../core/log.ts";
import { note, refuse } from "../../core/turn.ts";
import { advanceCommit, releaseReadyReads } from "./commit.ts";
import type { HaEffect, HaInput } from "./effects.ts";
import { startAutomaticSwitchover } from "./failover/admin-commands.ts";
import { hasAuthority, isRenewingAfterStall, mayServeReads } from "./failover/authority.ts";
import { abortPromotion } from "./failover/roles.ts";
import { noStandbyRefusal } from "./no-standby.ts";
import { replicateAll } from "./replication.ts";
import { announceStop } from "./standby/wal-receiver.ts";
import type { StandbyProgress } from "./state.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;
export type Refusal = Pick<Extract<HaEffect, { kind: "refuse" }>, "code" | "reason">;

/** HA-6: appends the writes to the log, or refuses them without any effect. */
export function onPropose(turn: Turn, input: Of<"propose">): void {
  if (input.proposals.length === 0) return;
  const refusal = refusalOf(turn, input.proposals.every(isAbort));
  if (refusal !== undefined) {
    const all = input.proposals.map((proposal) => proposal.ticket);
    refuse(turn, all, refusal.code, refusal.reason);
    return;
  }
  const proposals = refuseUnattainable(turn, input.proposals);
  if (proposals.length === 0) return;
  const wants = proposals.map(({ durability }) => durability ?? null);
  logWrites(turn, proposals, wants);
  replicateAll(turn);
  advanceCommit(turn);
}

/**
 * HA-30: refuses writes that request durability on a standby while no standby is connected. Returns
 * the remaining writes.
 */
function refuseUnattainable(turn: Turn, proposals: readonly Proposal[]): readonly Proposal[] {
  const needsStandby = ({ durability }: Proposal) =>
    durability !== undefined && durability !== "local";
  const needingStandby = proposals.filter(needsStandby);
  if (needingStandby.length === 0) return proposals;
  const { s, options } = turn;
  const peers = [...(s.lead?.peers.values() ?? [])];
  const isInContact = ({ aligned, stopping, lastContactAt }: StandbyProgress) =>
    aligned && !stopping && s.now - lastContactAt < options.ticks.contactTicks;
  if (peers.some(isInContact)) return proposals;
  const tickets = needingStandby.map(({ ticket }) => ticket);
  refuse(turn, tickets, "NO_STANDBY", "no standby is in contact to acknowledge the write");
  return proposals.filter((proposal) => !needsStandby(proposal));
}

/**
 * Why this node cannot accept a write now; undefined if it can.
 * @param isDraining - a switchover or a stop waits for this write
 */
export function refusalOf(turn: Turn, isDraining = false): Refusal | undefined {
  const { s, options } = turn;
  if (s.phase === "starting") return { code: "NO_LEADER", reason: "the node is starting" };
  if (s.phase === "stopping" && !isDraining)
    return { code: "SHUTTING_DOWN", reason: "the node is stopping" };
  if (s.lead === null) return notPrimaryRefusal(turn);
  if (s.hard.commit < s.lead.readyIndex) {
    return { code: "NO_LEADER", reason: "the new primary does not accept writes yet" };
  }
  if (s.lead.switchover !== null && !isDraining) {
    return {
      code: "NO_LEADER",
      reason: `a switchover to ${s.lead.switchover.target} is in progress`,
    };
  }
  if (!hasAuthority(turn)) {
    if (isRenewingAfterStall(turn))
      return { code: "NO_LEADER", reason: "the lease is being renewed" };
    return options.arbiter === "lease"
      ? { code: "NO_LEADER", reason: "the lease expired and could not be renewed" }
      : { code: "NO_STANDBY", reason: "a standby does not answer, and could become primary" };
  }
  const noStandby = noStandbyRefusal(turn);
  // HA-8: writes wait on `NO_LEADER`, whereas `NO_STANDBY` fails them.
  if (noStandby !== undefined && s.now < s.lead.joinDeadline && s.lead.inSync.length === 0)
    return { code: "NO_LEADER", reason: "no standby is in sync with the new primary yet" };
  return noStandby ?? diskFullRefusal(turn);
}

function notPrimaryRefusal(turn: Turn): Refusal {
  const { follow, now, fenced } = turn.s;
  if (follow !== null && now - follow.lastContactAt < turn.options.ticks.failoverTicks) {
    return { code: "NOT_LEADER", reason: `${follow.primary} is primary` };
  }
  const reason = fenced ? "this node was deposed" : "no contact with a primary";
  return { code: "NO_LEADER", reason };
}

function diskFullRefusal(turn: Turn): Refusal | undefined {
  const reason = diskFullReason(turn.s.space);
  return reason === null ? undefined : { code: "OVERLOADED", reason };
}

/**
 * Serves a linearizable read. It is refused unless this node can confirm that it is still the
 * primary, because a newer primary may have acknowledged writes that this node lacks.
 */
export function onRead(turn: Turn, input: Of<"read">): void {
  const { s, options } = turn;
  if (s.lead === null) {
    const { code, reason } = notPrimaryRefusal(turn);
    refuse(turn, [input.ticket], code, reason);
  } else if (
    s.hard.commit < s.lead.readyIndex ||
    !(mayServeReads(turn) || isRenewingAfterStall(turn))
  ) {
    refuse(
      turn,
      [input.ticket],
      "NO_LEADER",
      "the primary cannot confirm that it is still primary",
    );
  } else if (s.readyReads.length >= options.limits.readsMax) {
    refuse(turn, [input.ticket], "OVERLOADED", "too many reads are waiting");
  } else {
    s.readyReads = [...s.readyReads, { ticket: input.ticket, index: s.hard.commit }];
    releaseReadyReads(turn);
  }
}

/** DR-18: whether this primary will still serve linearizable reads then, unless an input intervenes. */
export function servesReadsIn(turn: Turn, ticks: number): boolean {
  const { s } = turn;
  if (s.lead === null || s.phase !== "ready" || s.lead.switchover !== null) return false;
  const later = ticks === 0 ? turn : { ...turn, s: { ...s, now: s.now + ticks } };
  return s.hard.commit >= s.lead.readyIndex && mayServeReads(later);
}

/** Begins shutdown: a primary switches over, a standby says so, and a candidate gives up. */
export function onStop(turn: Turn): void {
  if (turn.s.phase === "stopping") return;
  turn.s.phase = "stopping";
  note(turn, "stopping", "shutdown requested");
  abortPromotion(turn, "the node is stopping");
  announceStop(turn);
  startAutomaticSwitchover(turn);
}

export function onDisk(turn: Turn, input: Of<"disk">): void {
  setDiskConditions(turn, afterDiskCheck(turn.s.space, input));
}
