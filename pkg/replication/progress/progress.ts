import { invariant, type LogIndex } from "../../base/index.ts";

/** An unacknowledged append: its last index, its size and its send time. */
export interface Inflight {
  readonly upTo: LogIndex;
  readonly bytes: number;
  /** The sender's timer tick at which the append was sent. */
  readonly at: number;
}

/**
 * The sender's replication state for one receiver, like etcd's `Progress`. The phases are:
 * - `probe`: searches for the match point, one message at a time.
 * - `replicate`: pipelines entries within the in-flight window.
 * - `snapshot`: the receiver needs compacted entries; nothing else is sent.
 *
 * Invariants: `match < next`, and in-flight messages ascend with `match < upTo < next`.
 */
export interface Progress {
  readonly phase: "probe" | "replicate" | "snapshot";
  /** The highest index known to be durable on the receiver. */
  readonly match: LogIndex;
  /** The next entry to send. */
  readonly next: LogIndex;
  readonly inflight: readonly Inflight[];
  readonly inflightBytes: number;
  /**
   * True while a probe is in flight, or while the I/O layer has not yet reported which of the
   * requested entries it sent.
   */
  readonly paused: boolean;
  /** The tick at which sending entries to this receiver was last requested. */
  readonly requestedAt: number;
  /**
   * The receiver's last observed progress, used to distinguish a slow receiver from lost appends.
   * `verified` is the highest index that it has reported as matching, durable or not. `at` is the
   * tick at which the heartbeat that it answered with that index was sent.
   */
  readonly lastAdvance: { readonly verified: LogIndex; readonly at: number };
  /** The receiver rejected a pipelined append, so an earlier one was lost or reordered. */
  readonly refused: boolean;
}

export interface WindowLimits {
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

const NO_RESPONSE = { verified: 0 as LogIndex, at: Number.NEGATIVE_INFINITY };

export function createProgress(next: LogIndex): Progress {
  return {
    phase: "probe",
    match: 0 as LogIndex,
    next: Math.max(1, next) as LogIndex,
    inflight: [],
    inflightBytes: 0,
    paused: false,
    requestedAt: Number.NEGATIVE_INFINITY,
    lastAdvance: NO_RESPONSE,
    refused: false,
  };
}

/**
 * Returns `progress` with `change` applied. Copies field by field, because this is a hot path and
 * V8 is slow to spread an object that was itself made by a spread.
 */
function changed(progress: Progress, change: Partial<Progress>): Progress {
  return {
    phase: change.phase ?? progress.phase,
    match: change.match ?? progress.match,
    next: change.next ?? progress.next,
    inflight: change.inflight ?? progress.inflight,
    inflightBytes: change.inflightBytes ?? progress.inflightBytes,
    paused: change.paused ?? progress.paused,
    requestedAt: change.requestedAt ?? progress.requestedAt,
    lastAdvance: change.lastAdvance ?? progress.lastAdvance,
    refused: change.refused ?? progress.refused,
  };
}

/** True when entries from `next` on may be sent now. */
export function maySend(progress: Progress, limits: WindowLimits): boolean {
  if (progress.paused || progress.phase === "snapshot") return false;
  if (progress.phase === "probe") return true;
  return (
    progress.inflight.length < limits.inflightMessagesMax &&
    progress.inflightBytes < limits.inflightBytesMax
  );
}

/** Pauses sending until the I/O layer reports which of the requested entries it sent. */
export function onSendRequested(progress: Progress, at: number): Progress {
  return changed(progress, { paused: true, requestedAt: at });
}

/** Records that entries up to `upTo` were sent. None were if `upTo` is below `next`. */
export function onSent(progress: Progress, sent: Inflight): Progress {
  if (progress.phase !== "replicate") return progress;
  if (sent.upTo < progress.next) return { ...progress, paused: false };
  return changed(progress, {
    paused: false,
    next: (sent.upTo + 1) as LogIndex,
    inflight: [...progress.inflight, sent],
    inflightBytes: progress.inflightBytes + sent.bytes,
  });
}

/**
 * Records that the receiver is durable up to `match`. Ignores stale and duplicate acknowledgements.
 */
export function onAcknowledged(progress: Progress, match: LogIndex): Progress {
  if (match < progress.match) return progress;
  if (progress.phase === "replicate") {
    if (match === progress.match) return progress;
    const inflight = progress.inflight.filter((message) => message.upTo > match);
    return changed(progress, {
      match,
      next: Math.max(progress.next, match + 1) as LogIndex,
      inflight,
      inflightBytes: inflight.reduce((sum, message) => sum + message.bytes, 0),
    });
  }
  const known = { ...progress, match };
  if (progress.phase === "snapshot") {
    return match + 1 < progress.next ? known : { ...toProbe(known), phase: "replicate" };
  }
  return match === progress.match && match === 0
    ? progress
    : { ...toProbe(known), phase: "replicate" };
}

/**
 * Handles a rejected append after `prevIndex`; `retryAt` is the next index to try. Only the
 * rejection of the current probe backtracks immediately. A pipelined append is also rejected when
 * messages are merely reordered, so loss is decided by the next heartbeat response. Probing after
 * every rejection would resend the whole window each time.
 */
export function onRejected(
  progress: Progress,
  rejected: { readonly prevIndex: LogIndex; readonly retryAt: LogIndex },
): Progress {
  if (rejected.prevIndex <= progress.match || progress.phase === "snapshot") return progress;
  if (progress.phase === "replicate") {
    return rejected.prevIndex < progress.next ? { ...progress, refused: true } : progress;
  }
  if (rejected.prevIndex !== progress.next - 1) return progress;
  const next = Math.max(progress.match + 1, Math.min(rejected.prevIndex, rejected.retryAt));
  return { ...progress, next: next as LogIndex, paused: false };
}

/**
 * Detects lost appends from a heartbeat response. An append is suspect if it was sent before that
 * heartbeat and the response does not report its entries as received. It counts as lost at once if
 * the receiver has rejected a later append, and otherwise only after `lossTicks` without progress:
 * heartbeats can overtake entries, and resending the window would overload a slow receiver. An
 * unanswered probe is also retried after `lossTicks`.
 */
export function onHeartbeatAcknowledged(
  progress: Progress,
  response: { readonly at: number; readonly verified: LogIndex },
  lossTicks: number,
): Progress {
  const { phase, paused, requestedAt, inflight, lastAdvance, refused } = progress;
  if (phase === "snapshot") return progress;
  if (phase === "probe") {
    return paused && response.at - requestedAt > lossTicks
      ? { ...progress, paused: false }
      : progress;
  }
  const oldest = inflight.find(({ upTo }) => upTo > response.verified);
  if (refused && oldest !== undefined && oldest.at < response.at) return toProbe(progress);
  if (response.verified > lastAdvance.verified) return { ...progress, lastAdvance: response };
  if (oldest === undefined) return progress;
  return response.at - Math.max(oldest.at, lastAdvance.at) > lossTicks
    ? toProbe(progress)
    : progress;
}

/** Discards the in-flight window and probes again from the match index. */
export function toProbe(progress: Progress): Progress {
  return {
    ...progress,
    phase: "probe",
    next: (progress.match + 1) as LogIndex,
    inflight: [],
    inflightBytes: 0,
    paused: false,
    requestedAt: Number.NEGATIVE_INFINITY,
    lastAdvance: NO_RESPONSE,
    refused: false,
  };
}

/**
 * Pauses sending after a broken connection, until the receiver's next heartbeat response. A probe
 * keeps its position: the match index may still be unknown, and probing from there would request
 * compacted entries and so a snapshot.
 */
export function onDisconnected(progress: Progress): Progress {
  if (progress.phase === "snapshot") return progress;
  const probe = toProbe(progress);
  return { ...probe, next: progress.phase === "probe" ? progress.next : probe.next, paused: true };
}

/** The entry at `next` was compacted, so the receiver needs a snapshot at or above `minIndex`. */
export function toSnapshot(progress: Progress, minIndex: LogIndex): Progress {
  return { ...toProbe(progress), phase: "snapshot", next: (minIndex + 1) as LogIndex };
}

/** Resets the progress after the sender truncated its own log from `from` on. */
export function onTruncated(progress: Progress, from: LogIndex): Progress {
  if (progress.next <= from) return progress;
  return { ...toProbe(progress), match: Math.min(progress.match, from - 1) as LogIndex };
}

/** @throws InvariantViolation */
export function assertProgress(progress: Progress): void {
  invariant(progress.match < progress.next, "match must be below next");
  invariant(
    progress.phase === "replicate" || progress.inflight.length === 0,
    "only the replicate phase may have messages in flight",
  );
  let previous: number = progress.match;
  let bytes = 0;
  for (const message of progress.inflight) {
    invariant(message.upTo > previous, "in-flight messages must ascend above match");
    invariant(message.upTo < progress.next, "in-flight messages must be below next");
    previous = message.upTo;
    bytes += message.bytes;
  }
  invariant(
    bytes === progress.inflightBytes,
    "inflightBytes must equal the sum of the in-flight messages",
  );
}
