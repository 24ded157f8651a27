import { setDiskConditions } from "../../core/applying.ts";
import { afterDiskCheck, diskFullReason } from "../../core/disk-conditions.ts";
import { isAbort } from "../../core/effects.ts";
import { logWrites } from "../../core/log.ts";
import { leadershipOf, note, refuse, setLead } from "../../core/turn.ts";
import { advanceCommit } from "./commit.ts";
import type { RaftEffect, RaftInput } from "./effects.ts";
import { replicateAll } from "./leadership.ts";
import { transferAtShutdown } from "./transfer.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;
type Refusal = Pick<Extract<RaftEffect, { kind: "refuse" }>, "code" | "reason">;

/** RA-10, RA-12: appends writes in the current term, or refuses them with no effect. */
export function onPropose(turn: Turn, { proposals }: Of<"propose">): void {
  if (proposals.length === 0) return;
  const refusal = refusalOf(turn, proposals.every(isAbort));
  if (refusal !== undefined) {
    const tickets = proposals.map((proposal) => proposal.ticket);
    refuse(turn, tickets, refusal.code, refusal.reason);
    return;
  }
  logWrites(turn, proposals);
  replicateAll(turn);
  // An append carries the commit index, so followers that all get one need no heartbeat for it.
  const appends = turn.effects.filter(({ kind }) => kind === "send_entries").length;
  if (appends === leadershipOf(turn).peers.size) setLead(turn, { sentCommit: turn.s.hard.commit });
  advanceCommit(turn);
}

/** @param isDraining - a leader that stops without a successor waits for this write */
function refusalOf(turn: Turn, isDraining: boolean): Refusal | undefined {
  const { s, rules } = turn;
  if (s.phase === "starting") return { code: "NO_LEADER", reason: "the node is starting" };
  if (s.phase === "stopping" && !isDraining)
    return { code: "SHUTTING_DOWN", reason: "the node is stopping" };
  if (s.lead === null) {
    return s.leader === null
      ? { code: "NO_LEADER", reason: "no leader is known" }
      : { code: "NOT_LEADER", reason: `${s.leader} leads` };
  }
  if (!rules.mayRead(s.hard.commit, s.lead.readyIndex)) {
    return { code: "NO_LEADER", reason: "the new leader does not accept writes yet" };
  }
  if (s.lead.transfer !== null) {
    return {
      code: "NO_LEADER",
      reason: `leadership is being transferred to ${s.lead.transfer.target}`,
    };
  }
  const reason = diskFullReason(s.space);
  return reason === null ? undefined : { code: "OVERLOADED", reason };
}

/** Begins shutdown. A leader transfers leadership, and the node never campaigns again. */
export function onStop(turn: Turn): void {
  if (turn.s.phase === "stopping") return;
  turn.s.phase = "stopping";
  note(turn, "stopping", "shutdown requested");
  transferAtShutdown(turn);
}

export function onDisk(turn: Turn, input: Of<"disk">): void {
  setDiskConditions(turn, afterDiskCheck(turn.s.space, input));
}
