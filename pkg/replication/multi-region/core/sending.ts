import type { RegionId } from "../../../base/index.ts";
import type { ChangesResponse, ChangesRun, Vector } from "./messages.ts";
import { EMPTY_VECTOR, type Sender, type SentMessage } from "./state.ts";
import { note, senderOf, setSender, type Turn, takeTicket } from "./turn.ts";
import { includes, join, seqOf } from "./vectors.ts";
import { releaseWaits } from "./waits.ts";

/** The changes of `origin` after a sequence number. */
interface Remainder {
  readonly origin: RegionId;
  readonly after: number;
}

/**
 * Advances the stream to one region: requests that region's version vector, reads the next changes
 * to send, or reports the local version vector.
 */
export function advanceSender(turn: Turn, region: RegionId): void {
  const { s, options } = turn;
  const sender = senderOf(turn, region);
  if (sender.loading !== null || s.now < sender.retryAt || s.view.lost.has(region)) return;
  if (sender.position === null || sender.refused !== null || sender.needsCopy) {
    if (sender.inFlight.length === 0) sendMessage(turn, region, []);
    return;
  }
  if (isWindowFull(turn, sender)) return;
  if (sender.held !== null) {
    if (sender.inFlight.length === 0) advanceBlocked(turn, region, sender.held);
    return;
  }
  const backlog = seqOf(s.view.have, options.self) - sender.next;
  if (backlog > 0) {
    sendBacklog(turn, region, backlog);
    return;
  }
  if (sender.inFlight.length > 0) return;
  const orphan = orphanOf(turn, sender.position);
  const stranded =
    strandedOf(turn, region, sender.position) ?? overdueOf(turn, region, sender.position);
  if (orphan !== undefined) relay(turn, region, orphan, seqOf(sender.position, orphan));
  else if (stranded !== undefined) relay(turn, region, stranded.origin, stranded.after);
  else if (
    s.now - sender.reportedAt >= options.reportTicks &&
    turn.rules.hasAdvanced(s.view.have, sender.reported)
  )
    sendMessage(turn, region, []);
}

/**
 * MR-75: the window opens as changes are accepted, like TCP's slow start. Decoding a whole window of
 * large messages at once would delay the receiver's own requests.
 */
function isWindowFull({ options }: Turn, { inFlight, acceptedChars }: Sender): boolean {
  if (inFlight.length >= options.windowMax) return true;
  let chars = 0;
  for (const message of inFlight) chars += message.chars;
  return 2 * chars > options.messageCharsMax + acceptedChars;
}

/**
 * Returns a region that was excluded from replication and whose last changes this region has but
 * the receiver lacks. An excluded region no longer sends its changes, so this one relays them.
 */
function orphanOf({ s }: Turn, position: Vector): RegionId | undefined {
  return [...s.view.lost].find((lost) => seqOf(s.view.have, lost) > seqOf(position, lost));
}

/** Returns a recovering region whose last changes are retained here and the receiver lacks. */
function strandedOf({ s }: Turn, region: RegionId, position: Vector): Remainder | undefined {
  for (const [origin, { isRecovering }] of s.senders) {
    if (!isRecovering || origin === region) continue;
    const after = Math.max(seqOf(position, origin), seqOf(s.view.floor, origin));
    if (seqOf(s.view.have, origin) > after) return { origin, after };
  }
  return undefined;
}

/**
 * MR-35: returns a third region whose changes the receiver has lacked for `relayTicks`, presumably
 * because their link is cut. Starts that wait if the receiver lacks newer ones.
 */
function overdueOf(turn: Turn, region: RegionId, position: Vector): Remainder | undefined {
  const { s, options } = turn;
  const known = s.view.known.get(region) ?? EMPTY_VECTOR;
  const lackedOf = (have: Vector): Remainder | undefined => {
    for (const origin of s.view.known.keys()) {
      const after = Math.max(seqOf(position, origin), seqOf(known, origin));
      const isRetained = after >= seqOf(s.view.floor, origin);
      if (origin !== region && isRetained && after < seqOf(have, origin)) return { origin, after };
    }
    return undefined;
  };
  const { awaited } = senderOf(turn, region);
  const lacked = awaited && lackedOf(awaited.have);
  if (lacked) return s.now - awaited.since >= options.relayTicks ? lacked : undefined;
  if (lackedOf(s.view.have))
    setSender(turn, region, { awaited: { have: s.view.have, since: s.now } });
  return undefined;
}

export function onPeerChanged(turn: Turn, region: RegionId, isRecovering: boolean): void {
  if (turn.s.leading)
    backOff(turn, region, { isRecovering, failures: 0, retryAt: 0, reported: EMPTY_VECTOR });
}

function relay(turn: Turn, region: RegionId, origin: RegionId, after: number): void {
  note(turn, "region_relayed", region, `changes of ${origin} after ${after}`);
  load(turn, region, origin, after);
}

function sendBacklog(turn: Turn, region: RegionId, backlog: number): void {
  const { now } = turn.s;
  const { batchChanges, batchTicks, self } = turn.options;
  const since = senderOf(turn, region).waitingSince ?? now;
  const isAwaited = turn.s.waits.length > 0;
  if (isAwaited || backlog >= batchChanges || now - since >= batchTicks) {
    load(turn, region, self, senderOf(turn, region).next);
  } else if (senderOf(turn, region).waitingSince === null) {
    setSender(turn, region, { waitingSince: now });
  }
}

/**
 * Handles a receiver that is blocked because it lacks earlier changes from a third region (a causal
 * dependency). Waits `relayTicks` timer ticks for that region to deliver them, then relays them.
 */
function advanceBlocked(
  turn: Turn,
  region: RegionId,
  held: { missing: Vector; since: number },
): void {
  const { s, options } = turn;
  const position = senderOf(turn, region).position ?? EMPTY_VECTOR;
  if (s.now - held.since >= options.relayTicks) {
    for (const [origin, seq] of held.missing) {
      const isOwn = origin === options.self || origin === region;
      if (isOwn || seqOf(position, origin) >= seq || seqOf(s.view.have, origin) < seq) continue;
      relay(turn, region, origin, seqOf(position, origin));
      return;
    }
  }
  const own = seqOf(position, options.self);
  if (seqOf(s.view.have, options.self) > own) load(turn, region, options.self, own);
  else sendMessage(turn, region, []);
}

function load(turn: Turn, region: RegionId, origin: RegionId, after: number): void {
  const ticket = takeTicket(turn);
  const { messageChangesMax, messageCharsMax } = turn.options;
  setSender(turn, region, { loading: { ticket, origin }, waitingSince: null });
  turn.effects.push({
    kind: "load",
    region,
    ticket,
    origin,
    after,
    countMax: messageChangesMax,
    charsMax: messageCharsMax,
  });
}

function sendMessage(turn: Turn, region: RegionId, runs: readonly ChangesRun[]): void {
  const { self } = turn.options;
  const contains = turn.s.view.have;
  const ticket = takeTicket(turn);
  const sender = senderOf(turn, region);
  const own = runs.find(({ origin }) => origin === self);
  const upTo = own === undefined ? sender.next : own.firstSeq + own.texts.length - 1;
  let chars = 0;
  for (const { texts } of runs) for (const text of texts) chars += text.length;
  const inFlight = [...sender.inFlight, { ticket, upTo, contains, chars }];
  // The send position never decreases: the receiver may already have later changes, which an
  // earlier leader sent.
  const next = Math.max(sender.next, upTo);
  setSender(turn, region, { inFlight, next, reportedAt: turn.s.now, waitingSince: null });
  const message = { from: self, contains, runs };
  turn.effects.push({ kind: "send", region, ticket, message });
}

/**
 * Sends the changes that were read from storage. The message carries a version vector that must
 * cover every change in it, so changes newer than that vector are left out.
 */
export function onLoaded(turn: Turn, region: RegionId, ticket: number, run: ChangesRun): void {
  if (senderOf(turn, region).loading?.ticket !== ticket) return;
  setSender(turn, region, { loading: null });
  const { origin, firstSeq } = run;
  const known = Math.max(0, seqOf(turn.s.view.have, origin) + 1 - firstSeq);
  const texts = run.texts.slice(0, known);
  if (texts.length === 0) setSender(turn, region, { retryAt: turn.s.now + 1 });
  else sendMessage(turn, region, [{ origin, firstSeq, texts }]);
}

/**
 * MR-37: handles a read of changes that are no longer retained. They are never skipped. Instead the
 * receiver's version vector is requested again, in case it has been restored from a snapshot.
 */
export function onNotKept(turn: Turn, region: RegionId, ticket: number): void {
  const { loading } = senderOf(turn, region);
  if (loading?.ticket !== ticket) return;
  setSender(turn, region, { loading: null });
  backOff(turn, region, { needsCopy: true });
}

export function onReply(
  turn: Turn,
  region: RegionId,
  ticket: number,
  answer: ChangesResponse,
): void {
  const sender = senderOf(turn, region);
  const sent = sender.inFlight.find((message) => message.ticket === ticket);
  if (sent === undefined) {
    // This response is to a message that is no longer tracked as in flight. If it reports a missing
    // causal dependency, the stream must still pause.
    if (answer.kind === "missing_dependency" && sender.position !== null)
      hold(turn, region, answer.missing);
    return;
  }
  const inFlight = sender.inFlight.filter((message) => message !== sent);
  if ("have" in answer && isAhead(turn, region, answer.have)) return;
  switch (answer.kind) {
    case "accepted":
      setSender(turn, region, { inFlight, acceptedChars: sender.acceptedChars + sent.chars });
      onAccepted(turn, region, sent, answer);
      return;
    case "gap":
    case "busy":
      rewind(turn, region, answer.have);
      setSender(turn, region, { retryAt: turn.s.now + 1 });
      return;
    case "missing_dependency":
      rewind(turn, region, answer.have);
      hold(turn, region, answer.missing);
      return;
    case "refused":
      backOff(turn, region, { refused: answer.reason });
      if (sender.refused === null) note(turn, "region_refuses", region, answer.reason);
      return;
    case "not_leader":
      // A redirect shows that the region is reachable, so reset the backoff to find its leader
      // fast.
      setSender(turn, region, { failures: 0 });
      turn.effects.push({ kind: "retarget", region, leader: answer.leader });
      retryLater(turn, region);
      return;
    case "failed":
      retryLater(turn, region);
      return;
  }
}

function hold(turn: Turn, region: RegionId, missing: Vector): void {
  const { now } = turn.s;
  const sender = senderOf(turn, region);
  const since = isSameWait(sender, missing) ? (sender.held?.since ?? now) : now;
  const retryAt = now + turn.options.backoffTicks;
  setSender(turn, region, { held: { missing, since }, retryAt });
}

function isSameWait({ held, position }: Sender, missing: Vector): boolean {
  if (held === null || !includes(held.missing, missing)) return false;
  return !includes(position ?? EMPTY_VECTOR, held.missing);
}

/**
 * Whether the receiver has more of this region's changes than exist here. If so, this region was
 * restored from an old snapshot and would reuse sequence numbers, and other regions would drop
 * those changes as duplicates.
 */
function isAhead(turn: Turn, region: RegionId, have: Vector): boolean {
  const { self } = turn.options;
  const [there, here] = [seqOf(have, self), seqOf(turn.s.view.have, self)];
  if (there <= here) return false;
  if (senderOf(turn, region).refused !== "ahead") {
    note(
      turn,
      "region_is_ahead",
      region,
      `it has change ${there} of this region, but the last local change is ${here}`,
    );
  }
  backOff(turn, region, { refused: "ahead" });
  return true;
}

function onAccepted(
  turn: Turn,
  region: RegionId,
  sent: SentMessage,
  { have, learned }: ChangesResponse & { readonly kind: "accepted" },
): void {
  const sender = senderOf(turn, region);
  const { self } = turn.options;
  if (sender.needsCopy && seqOf(have, self) < seqOf(turn.s.view.floor, self)) {
    backOff(turn, region, { refused: null });
    return;
  }
  const wasProbe = sender.position === null;
  if (wasProbe) {
    note(turn, "region_reached", region, `it has ${seqOf(have, self)} changes of this region`);
  }
  const position = join(sender.position ?? EMPTY_VECTOR, have);
  const own = seqOf(position, self);
  const isHeld = sender.held !== null && !includes(position, sender.held.missing);
  setSender(turn, region, {
    position,
    next: wasProbe ? turn.rules.resumeAt(own, sender.next) : Math.max(own, sender.next),
    reported: learned ? join(sender.reported, sent.contains) : sender.reported,
    failures: 0,
    held: isHeld ? sender.held : null,
    needsCopy: false,
    refused: null,
  });
  releaseWaits(turn, own);
}

/** Resends all changes after the last one that the receiver has. */
function rewind(turn: Turn, region: RegionId, have: Vector): void {
  const { next } = senderOf(turn, region);
  setSender(turn, region, {
    position: have,
    next: turn.rules.resumeAt(seqOf(have, turn.options.self), next),
    inFlight: [],
    acceptedChars: 0,
    loading: null,
  });
}

/** Discards the receiver's known version vector and requests it again after a delay. */
function backOff(turn: Turn, region: RegionId, change: Partial<Sender>): void {
  const { failures } = senderOf(turn, region);
  const { backoffTicks, backoffTicksMax } = turn.options;
  const pause = Math.min(backoffTicks * 2 ** Math.min(failures, 20), backoffTicksMax);
  setSender(turn, region, {
    position: null,
    lastPosition: null,
    inFlight: [],
    acceptedChars: 0,
    loading: null,
    held: null,
    awaited: null,
    failures: failures + 1,
    retryAt: turn.s.now + pause,
    ...change,
  });
}

/** Backs off after a failure that says nothing about the receiver's content. */
function retryLater(turn: Turn, region: RegionId): void {
  const { position, lastPosition } = senderOf(turn, region);
  backOff(turn, region, { lastPosition: position ?? lastPosition });
}

export function onUnreachable(turn: Turn, region: RegionId, ticket: number): void {
  const sender = senderOf(turn, region);
  if (!sender.inFlight.some((message) => message.ticket === ticket)) return;
  if (sender.failures === 0) note(turn, "region_unreachable", region, "it does not answer");
  turn.effects.push({ kind: "retarget", region, leader: null });
  retryLater(turn, region);
}
