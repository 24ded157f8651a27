import type { RegionId } from "../../../base/index.ts";
import type { Proposed } from "./effects.ts";
import type { ChangesMessage, ChangesResponse, ChangesRun, Vector } from "./messages.ts";
import { EMPTY_VECTOR, type Proposal, type Receiver } from "./state.ts";
import { note, receiverOf, setReceiver, type Turn, takeTicket } from "./turn.ts";
import { includes, join, seqOf } from "./vectors.ts";

/**
 * MR-33, MR-34: proposes the changes received from another region to the local Raft log, and
 * responds once they are applied.
 */
export function onRequest(turn: Turn, call: number, message: ChangesMessage): void {
  const refusal = refusalOf(turn, message.from);
  if (refusal !== undefined) {
    respond(turn, call, refusal);
    return;
  }
  const { from, runs } = message;
  const receiver = receiverOf(turn, from);
  const planned = join(turn.s.view.have, receiver.planned);
  const gap = runs.find(({ origin, firstSeq }) => firstSeq > seqOf(planned, origin) + 1);
  const texts = runs.flatMap((run) => newTexts(run, planned));
  if (gap !== undefined) {
    const missing = new Map([[gap.origin, gap.firstSeq - 1]]);
    respond(turn, call, { kind: "gap", have: contained(turn, receiver), missing });
  } else if (texts.length === 0) {
    onNothingNew(turn, call, message, receiver);
  } else if (receiver.proposals.length >= turn.options.proposalsMax) {
    respond(turn, call, { kind: "busy", have: contained(turn, receiver) });
  } else {
    const reached = runs.map(({ origin, firstSeq, texts: changes }) => {
      return [origin, firstSeq + changes.length - 1] as const;
    });
    setReceiver(turn, from, { planned: join(planned, new Map(reached)) });
    propose(turn, call, message, texts);
  }
}

function refusalOf(turn: Turn, from: RegionId): ChangesResponse | undefined {
  const { leading, leader, view } = turn.s;
  if (!leading) return { kind: "not_leader", leader };
  if (!view.known.has(from)) return { kind: "refused", reason: "stranger" };
  return view.lost.has(from) ? { kind: "refused", reason: "lost" } : undefined;
}

function newTexts({ origin, firstSeq, texts }: ChangesRun, planned: Vector): readonly string[] {
  return texts.slice(Math.max(0, seqOf(planned, origin) + 1 - firstSeq));
}

/**
 * Handles a message that carries no new changes: all are already applied or proposed. The sender's
 * version vector may still have advanced. Recording it costs a log entry, and its only benefit is
 * that changes retained for the sender can be deleted, so it is rate-limited.
 */
function onNothingNew(turn: Turn, call: number, message: ChangesMessage, receiver: Receiver): void {
  const { s, options } = turn;
  const { from, contains } = message;
  const isHere = message.runs.every(
    ({ origin, firstSeq, texts }) => firstSeq + texts.length - 1 <= seqOf(s.view.have, origin),
  );
  const known = s.view.known.get(from) ?? EMPTY_VECTOR;
  const hasAdvanced = !includes(known, contains);
  const isBehind = seqOf(s.view.have, from) < seqOf(contains, from);
  const isSoon = s.now - receiver.learnedAt < options.reportTicks;
  const have = contained(turn, receiver);
  if (!isHere) respond(turn, call, { kind: "busy", have });
  else if (!hasAdvanced || isBehind || isSoon || receiver.proposals.length > 0) {
    respond(turn, call, { kind: "accepted", have, learned: !hasAdvanced });
  } else propose(turn, call, message, []);
}

function propose(
  turn: Turn,
  call: number,
  { from, contains, streams }: ChangesMessage,
  texts: readonly string[],
): void {
  const ticket = takeTicket(turn);
  const { proposals } = receiverOf(turn, from);
  const upTo = seqOf(contains, from);
  const proposal = { ticket, call, upTo };
  setReceiver(turn, from, { proposals: [...proposals, proposal], learnedAt: turn.s.now });
  const operation = { op: "receive", from, upTo, contains, texts, streams } as const;
  turn.effects.push({ kind: "propose", ticket, operation });
}

export function onProposed(turn: Turn, ticket: number, outcome: Proposed): void {
  const found = [...turn.s.receivers].find(([, receiver]) =>
    receiver.proposals.some((proposal) => proposal.ticket === ticket),
  );
  if (found === undefined) return;
  const [from, receiver] = found;
  const proposal = receiver.proposals.find((candidate) => candidate.ticket === ticket) as Proposal;
  const proposals = receiver.proposals.filter((candidate) => candidate !== proposal);
  // The sender resumes from the vector in the response, which the view may not show yet.
  const reached = outcome.ok ? outcome.have : EMPTY_VECTOR;
  const planned = outcome.ok && outcome.stopped === null ? receiver.planned : reached;
  setReceiver(turn, from, {
    proposals,
    planned,
    applied: outcome.ok ? outcome.have : receiver.applied,
  });
  if (outcome.ok && outcome.clockAheadMs > 0) {
    note(turn, "region_clock_ahead", from, `its clock is ${outcome.clockAheadMs / 1_000} s ahead`);
  }
  respond(turn, proposal.call, responseOf(from, proposal, outcome));
}

function responseOf(from: RegionId, { upTo }: Proposal, outcome: Proposed): ChangesResponse {
  if (!outcome.ok) return { kind: "failed" };
  const { have, stopped } = outcome;
  if (stopped === null) return { kind: "accepted", have, learned: seqOf(have, from) >= upTo };
  const kind = stopped.outcome === "early" ? "missing_dependency" : "gap";
  return { kind, have, missing: stopped.missing };
}

/** Fails the pending requests when leadership is lost, since their outcome is unknown. */
export function endReceiving(turn: Turn): void {
  for (const { proposals } of turn.s.receivers.values()) {
    for (const { call } of proposals) respond(turn, call, { kind: "failed" });
  }
  turn.s.receivers = new Map();
}

function contained(turn: Turn, receiver: Receiver): Vector {
  return turn.rules.contained(join(turn.s.view.have, receiver.applied), receiver.planned);
}

function respond(turn: Turn, call: number, body: ChangesResponse): void {
  turn.effects.push({ kind: "answer", call, answer: body });
}
