import { invariant, type LogIndex, type Term, unreachable } from "../../../base/index.ts";
import { type SnapshotLimits, windowChunks } from "./limits.ts";
import type { Refusal, SnapshotReply } from "./messages.ts";

/**
 * Identifies the request that a response belongs to. `round` increases each time the sender rewinds
 * to resend snapshot chunks. A response from an earlier round is stale, and is used only to advance
 * the count of acknowledged chunks.
 */
export interface SentMessage {
  readonly round: number;
  readonly kind: "offer" | "chunk" | "finish";
}

export type SenderInput =
  | { readonly kind: "start" }
  /** The snapshot chunk at `index` has been read into memory. */
  | { readonly kind: "loaded"; readonly index: number }
  | { readonly kind: "source_failed" }
  | { readonly kind: "reply"; readonly to: SentMessage; readonly reply: SnapshotReply }
  /** The request got no response, but may have arrived. */
  | { readonly kind: "lost"; readonly to: SentMessage }
  | { readonly kind: "abort" }
  | { readonly kind: "tick" };

export type SenderEffect =
  | { readonly kind: "load"; readonly index: number }
  /** Free the chunks below this index. */
  | { readonly kind: "free"; readonly below: number }
  | { readonly kind: "send_offer"; readonly round: number }
  | { readonly kind: "send_chunk"; readonly round: number; readonly index: number }
  | { readonly kind: "send_finish"; readonly round: number }
  | { readonly kind: "send_abort" }
  | { readonly kind: "ended"; readonly outcome: SenderOutcome };

export type SenderOutcome =
  | { readonly kind: "installed" }
  /** The receiver does not need the snapshot: it has already applied the log up to `index`. */
  | { readonly kind: "not_needed"; readonly index: LogIndex }
  | { readonly kind: "older_term"; readonly term: Term }
  /**
   * The receiver needs chunks that are already freed, so the transfer must restart with a new
   * snapshot and id.
   */
  | { readonly kind: "restart"; readonly reason: "receiver_lost_chunks" | Refusal }
  | { readonly kind: "failed"; readonly reason: SenderFailure };

export type SenderFailure = Refusal | "stalled" | "source_failed" | "protocol";

export interface SenderState {
  readonly phase: "new" | "offering" | "streaming" | "finishing" | "ended";
  readonly chunks: number;
  readonly limits: SnapshotLimits;
  /**
   * Incremented each time the sender rewinds to resend chunks, so that responses to earlier
   * requests can be recognized as stale.
   */
  readonly round: number;
  /**
   * Number of chunks that the receiver has acknowledged as durable. Invariant: 0 <= `acked` <=
   * `sent` <= `loaded` <= the snapshot's total.
   */
  readonly acked: number;
  readonly sent: number;
  readonly loaded: number;
  /** True while the next chunk (index `loaded`) is being read from the snapshot. */
  readonly loading: boolean;
  /**
   * Number of sent chunks that have no response yet, including those sent before a rewind. Never
   * exceeds the window size.
   */
  readonly inFlight: number;
  /**
   * Timer ticks (about 100 ms each) until the request that starts the transfer (the offer) or ends
   * it (finish) is retried; 0 if no retry is scheduled.
   */
  readonly waitTicks: number;
  /** Ticks since the last progress. */
  readonly stalledTicks: number;
  /** How many times the receiver has reported a corrupt chunk since it last acknowledged one. */
  readonly attempts: number;
}

export interface SenderStep {
  readonly state: SenderState;
  readonly effects: readonly SenderEffect[];
}

export function newSender(chunks: number, limits: SnapshotLimits): SenderState {
  return {
    phase: "new",
    chunks,
    limits,
    round: 0,
    acked: 0,
    sent: 0,
    loaded: 0,
    loading: false,
    inFlight: 0,
    waitTicks: 0,
    stalledTicks: 0,
    attempts: 0,
  };
}

/** The sending side of a snapshot transfer, as a pure state machine. */
export function stepSender(state: SenderState, input: SenderInput): SenderStep {
  if (state.phase === "ended") return { state, effects: [] };
  switch (input.kind) {
    case "start":
      invariant(state.phase === "new", "a sender starts once");
      return pump(offerAgain(state, 0), [{ kind: "send_offer", round: state.round + 1 }]);
    case "loaded":
      invariant(state.loading && input.index === state.loaded, "chunks are loaded in order");
      return pump({ ...state, loaded: state.loaded + 1, loading: false }, []);
    case "source_failed":
      return abort(state, { kind: "failed", reason: "source_failed" });
    case "abort":
      return abort(state, { kind: "failed", reason: "aborted" });
    case "tick":
      return onTick(state);
    case "lost":
      return onLost(completeRequest(state, input.to), input.to);
    case "reply":
      return onReply(completeRequest(state, input.to), input.to, input.reply);
    default:
      return unreachable(input);
  }
}

function completeRequest(state: SenderState, to: SentMessage): SenderState {
  return to.kind === "chunk" ? { ...state, inFlight: state.inFlight - 1 } : state;
}

/**
 * Repeats the snapshot offer to learn from the receiver where to resume. Increments `round`, so
 * requests in flight become stale.
 */
function offerAgain(state: SenderState, waitTicks: number): SenderState {
  return { ...state, phase: "offering", round: state.round + 1, sent: state.acked, waitTicks };
}

function end(state: SenderState, outcome: SenderOutcome): SenderStep {
  return { state: { ...state, phase: "ended" }, effects: [{ kind: "ended", outcome }] };
}

function abort(state: SenderState, outcome: SenderOutcome): SenderStep {
  const ended = end(state, outcome);
  return { ...ended, effects: [{ kind: "send_abort" }, ...ended.effects] };
}

function onTick(state: SenderState): SenderStep {
  const stalledTicks = state.stalledTicks + 1;
  if (stalledTicks >= state.limits.stallTicksMax) {
    return abort(state, { kind: "failed", reason: "stalled" });
  }
  const next = { ...state, stalledTicks };
  if (state.waitTicks === 0) return { state: next, effects: [] };
  const waiting = { ...next, waitTicks: state.waitTicks - 1 };
  if (waiting.waitTicks > 0) return { state: waiting, effects: [] };
  const kind = state.phase === "offering" ? "send_offer" : "send_finish";
  return { state: waiting, effects: [{ kind, round: state.round }] };
}

function onLost(state: SenderState, to: SentMessage): SenderStep {
  if (to.round !== state.round) return pump(state, []);
  return { state: offerAgain(state, state.limits.retryTicks), effects: [] };
}

function onReply(state: SenderState, to: SentMessage, reply: SnapshotReply): SenderStep {
  const current = to.round === state.round;
  switch (reply.kind) {
    case "ack":
      return onAck(state, to, reply.next);
    case "resend":
      return current ? onResend(state, to, reply) : pump(state, []);
    case "installing": {
      if (!current) return pump(state, []);
      const waitTicks = state.limits.retryTicks;
      return { state: { ...state, phase: "finishing", waitTicks, stalledTicks: 0 }, effects: [] };
    }
    case "installed":
      return end(state, { kind: "installed" });
    case "refuse":
      return current ? onRefuse(state, reply) : pump(state, []);
    default:
      return unreachable(reply);
  }
}

function onAck(state: SenderState, to: SentMessage, next: number): SenderStep {
  if (next > state.loaded) return abort(state, { kind: "failed", reason: "protocol" });
  const answersOffer = to.round === state.round && to.kind === "offer";
  if (answersOffer && next < state.acked) {
    return abort(state, { kind: "restart", reason: "receiver_lost_chunks" });
  }
  const effects: SenderEffect[] = [];
  let after = state;
  if (next > state.acked) {
    effects.push({ kind: "free", below: next });
    after = {
      ...after,
      acked: next,
      sent: Math.max(next, state.sent),
      stalledTicks: 0,
      attempts: 0,
    };
  }
  if (answersOffer) after = { ...after, phase: "streaming", stalledTicks: 0 };
  return pump(after, effects);
}

function onResend(
  state: SenderState,
  to: SentMessage,
  reply: Extract<SnapshotReply, { kind: "resend" }>,
): SenderStep {
  if (to.kind === "offer" || reply.next > state.sent) {
    return abort(state, { kind: "failed", reason: "protocol" });
  }
  // Either the response is stale or the receiver has lost chunks. Repeating the offer shows which.
  if (to.kind === "finish" || reply.next < state.acked) {
    return { state: offerAgain(state, state.limits.retryTicks), effects: [] };
  }
  const attempts = state.attempts + (reply.reason === "corrupt" ? 1 : 0);
  if (attempts >= state.limits.attemptsMax) {
    return abort(state, { kind: "failed", reason: "corrupt" });
  }
  return pump({ ...state, attempts, sent: reply.next, round: state.round + 1 }, []);
}

function onRefuse(
  state: SenderState,
  reply: Extract<SnapshotReply, { kind: "refuse" }>,
): SenderStep {
  switch (reply.reason) {
    case "unknown":
    case "busy":
      return { state: offerAgain(state, state.limits.retryTicks), effects: [] };
    case "not_newer":
      return end(state, { kind: "not_needed", index: reply.index });
    case "older_term":
      return end(state, { kind: "older_term", term: reply.term });
    case "foreign":
    case "changed":
      return end(state, { kind: "restart", reason: reply.reason });
    default:
      return end(state, { kind: "failed", reason: reply.reason });
  }
}

/**
 * Loads and sends chunks as far as the window allows, and sends the finish request once all are
 * acknowledged.
 */
function pump(state: SenderState, effects: SenderEffect[]): SenderStep {
  const window = windowChunks(state.limits);
  let { sent, inFlight, loading } = state;
  if (!loading && state.loaded < state.chunks && state.loaded - state.acked < window) {
    loading = true;
    effects.push({ kind: "load", index: state.loaded });
  }
  if (state.phase !== "streaming") return { state: { ...state, loading }, effects };
  while (sent < state.loaded && inFlight < window) {
    effects.push({ kind: "send_chunk", round: state.round, index: sent });
    sent += 1;
    inFlight += 1;
  }
  const after = { ...state, sent, inFlight, loading };
  if (state.acked < state.chunks) return { state: after, effects };
  effects.push({ kind: "send_finish", round: state.round });
  return { state: { ...after, phase: "finishing", waitTicks: 0 }, effects };
}

/**
 * Checks the invariants of the sender's state.
 * @throws InvariantViolation
 */
export function assertSender(state: SenderState): void {
  const { acked, sent, loaded, chunks, inFlight, limits } = state;
  const window = windowChunks(limits);
  invariant(0 <= acked && acked <= sent, "0 <= acked <= sent");
  invariant(sent <= loaded && loaded <= chunks, "sent <= loaded <= chunks");
  invariant(loaded - acked <= window, "at most one window is in memory");
  invariant(inFlight >= 0 && inFlight <= window, "at most one window is in flight");
  invariant(state.attempts < limits.attemptsMax, "retries of a corrupt chunk are bounded");
  if (state.phase === "finishing")
    invariant(acked === chunks, "all chunks are acknowledged before the finish request");
}
