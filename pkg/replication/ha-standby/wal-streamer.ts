import type { LogIndex, NodeId } from "../../base/index.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import type { SendEntries } from "../core/sending.ts";
import type { Durability } from "../core/state.ts";
import type { Write } from "../mode/tickets.ts";
import { type EntriesReceiver, sendEntries } from "../peers/send-entries.ts";
import type { Entry, LogStore } from "../ports/index.ts";
import type { HaInput } from "./core/effects.ts";
import type { HaState } from "./core/state.ts";
import { toWalBatch, type WalBatch } from "./messages.ts";

export interface WalStreamerDeps extends EntriesReceiver<WalBatch> {
  readonly log: LogStore;
  readonly timers: Timers;
  readonly clock: Clock;
  /**
   * The time within which the primary sends entries for which no write awaits a standby's
   * acknowledgement, in milliseconds. Below 2, it does not batch them.
   */
  readonly batchTimeoutMs: number;
  /** True in `semi_sync`, where a commit waits for a standby but not for its sync. */
  readonly commitsOnReceipt?: boolean;
  state(): HaState;
  /**
   * Reports the result of a send to the replication protocol's state machine. Call it only while
   * executing a send that the state machine has just requested; otherwise use `sentLater`.
   */
  sent(input: HaInput): void;
  sentLater(input: HaInput): void;
}

/**
 * The shares of the batch timeout between which a batch is sent in the first gap between writes. The
 * rest is left for a late timer.
 */
const EARLIEST_SHARE = 0.3;
const LATEST_SHARE = 0.7;
/** The interval at which a gap is looked for, as such a share. */
const POLL_SHARE = 0.1;

interface DelayedBatch {
  readonly effect: SendEntries;
  /** When it is sent even during a write. */
  readonly latestMs: number;
  /** The end of the log at the last poll. */
  last: LogIndex;
  stop: Cancel;
}

/** A stream is steady once a standby has been sent this many batches in one tick. */
const STEADY_BATCHES = 8;

const needsStandbyAck = ({ durability }: Pick<Write, "durability">) =>
  durability !== undefined && durability !== "local";

/**
 * HB-52: streams the WAL to each standby. The protocol state machine tracks each standby's position
 * and flow-control window, and chooses the entries to send. They are sent at once if a write waits
 * for a standby's acknowledgement; otherwise they are batched, because the
 * per-message overhead exceeds the cost of the entries.
 */
export class WalStreamer {
  readonly #deps: WalStreamerDeps;
  readonly #delayed = new Map<NodeId, DelayedBatch>();
  /** Batches sent to all standbys in tick `at`, and in the tick before. */
  #rate = { at: 0, batches: 0, before: 0 };

  constructor(deps: WalStreamerDeps) {
    this.#deps = deps;
  }

  take(effect: SendEntries): void {
    const { clock, timers, batchTimeoutMs } = this.#deps;
    this.#delayed.get(effect.to)?.stop();
    this.#delayed.delete(effect.to);
    if (!this.#mayDelay(effect)) {
      this.#deps.sent(this.#send(effect));
      return;
    }
    const delayed: DelayedBatch = {
      effect,
      latestMs: clock.monotonicMs() + LATEST_SHARE * batchTimeoutMs,
      last: effect.upTo,
      stop: timers.after(Math.round(EARLIEST_SHARE * batchTimeoutMs), () => this.#poll(delayed)),
    };
    this.#delayed.set(effect.to, delayed);
  }

  /**
   * A send would compete with a write for this thread, and for its core. After a write since the last
   * poll, the next one is likely to arrive during the send.
   */
  #poll(delayed: DelayedBatch): void {
    const { clock, timers, batchTimeoutMs, state } = this.#deps;
    const pollMs = Math.ceil(POLL_SHARE * batchTimeoutMs);
    const { waiting, log } = state();
    const isGap = waiting.length === 0 && log.last <= delayed.last;
    delayed.last = log.last;
    if (!isGap && clock.monotonicMs() + pollMs <= delayed.latestMs)
      delayed.stop = timers.after(pollMs, () => this.#poll(delayed));
    else this.#flushTo(delayed.effect.to);
  }

  /** Flushes the delayed batches if one of these writes waits for a standby's acknowledgement. */
  flushFor(writes: readonly Pick<Write, "durability">[]): void {
    if (this.#delayed.size === 0 || !writes.some(needsStandbyAck)) return;
    for (const to of [...this.#delayed.keys()]) this.#flushTo(to);
  }

  close(): void {
    for (const { stop } of this.#delayed.values()) stop();
    this.#delayed.clear();
  }

  #mayDelay({ to, from, upTo, entriesMax }: SendEntries): boolean {
    const { batchTimeoutMs, state } = this.#deps;
    const { lead, waiting, owed } = state();
    if (batchTimeoutMs < 2 || upTo - from >= entriesMax) return false;
    if (lead === null || lead.switchover !== null || owed.length > 0) return false;
    if (lead.peers.get(to)?.progress.phase !== "replicate") return false;
    return !waiting.some(({ wants }) => wants?.some((want) => want !== null && want !== "local"));
  }

  /**
   * Sends a standby's delayed batch, extended to the current end of the log. The batch is dropped
   * if it no longer starts at the next index to send to that standby.
   */
  #flushTo(to: NodeId): void {
    const delayed = this.#delayed.get(to);
    if (delayed === undefined) return;
    this.#delayed.delete(to);
    delayed.stop();
    const { state, sentLater } = this.#deps;
    const { lead, hard, log: outline } = state();
    const { effect } = delayed;
    if (lead === null || hard.term !== effect.term) return;
    const next = lead.peers.get(to)?.progress.next;
    if (next === undefined) return;
    if (next !== effect.from) {
      // Streaming to this standby is paused until the result of the send is reported, so report
      // that nothing was sent.
      const before = (next - 1) as LogIndex;
      sentLater({ kind: "sent", to, term: effect.term, upTo: before, bytes: 0, compacted: false });
      return;
    }
    const { last: upTo } = outline;
    sentLater(this.#send({ ...effect, upTo, commit: hard.commit }));
  }

  #send(effect: SendEntries) {
    this.#countBatch();
    const toMessage = this.#mayDelayAck(effect.to) ? toSteadyBatch : toBatch;
    return sendEntries(effect, this.#deps.log, this.#deps, toMessage);
  }

  #countBatch(): void {
    const { now } = this.#deps.state();
    const { at, batches } = this.#rate;
    if (now !== at) this.#rate = { at: now, batches: 0, before: now === at + 1 ? batches : 0 };
    this.#rate.batches += 1;
  }

  /** HB-53: true in a steady stream, unless something waits for the standby's durable position. */
  #mayDelayAck(to: NodeId): boolean {
    const { lead, waiting, owed } = this.#deps.state();
    if (!this.#deps.commitsOnReceipt || lead === null || lead.switchover !== null) return false;
    const { batches, before } = this.#rate;
    if (Math.max(batches, before) < STEADY_BATCHES * lead.peers.size) return false;
    if (owed.length > 0 || lead.peers.get(to)?.progress.phase !== "replicate") return false;
    return !waiting.some(({ wants }) => wants?.some(needsStandbySync));
  }
}

function needsStandbySync(want: Durability | null): boolean {
  return want !== null && want !== "local" && want !== "received";
}

function toSteadyBatch(effect: SendEntries, entries: readonly Entry[]): WalBatch | undefined {
  const batch = toBatch(effect, entries);
  return batch && Object.assign(batch, { mayDelayAck: true as const });
}

/** Builds the message for these entries; undefined if they have been truncated in the meantime. */
function toBatch(effect: SendEntries, entries: readonly Entry[]): WalBatch | undefined {
  return entries.length === 0 ? undefined : toWalBatch(effect, entries);
}
