import type { LogIndex, NodeId } from "../../base/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import type { SendEntries } from "../core/sending.js";
import { type EntriesReceiver, sendEntries } from "../driver/peers/send-entries.js";
import type { Write } from "../driver/tickets.js";
import type { Entry, LogStore } from "../ports/index.js";
import type { HaInput } from "./core/effects.js";
import type { HaState } from "./core/state.js";
import { toWalBatch, type WalBatch } from "./messages.js";

export interface WalStreamerDeps extends EntriesReceiver<WalBatch> {
  readonly log: LogStore;
  readonly timers: Timers;
  /**
   * How long the primary batches WAL entries before sending them, unless a write waits for a
   * standby's acknowledgement; 0 disables batching.
   */
  readonly batchDelayMs: number;
  state(): HaState;
  /**
   * Reports the result of a send to the replication protocol's state machine. Call it only while
   * executing a send that the state machine has just requested; otherwise use `sentLater`.
   */
  sent(input: HaInput): void;
  sentLater(input: HaInput): void;
}

const needsStandbyAck = ({ durability }: Pick<Write, "durability">) =>
  durability !== undefined && durability !== "local";

/**
 * HB-52: streams the WAL to each standby. The protocol state machine tracks each standby's position
 * and flow-control window, and chooses the entries to send. They are sent at once if a write waits
 * for a standby's acknowledgement; otherwise they are batched for `batchDelayMs`, because the
 * per-message overhead exceeds the cost of the entries.
 */
export class WalStreamer {
  readonly #deps: WalStreamerDeps;
  readonly #delayed = new Map<NodeId, { readonly effect: SendEntries; readonly stop: Cancel }>();

  constructor(deps: WalStreamerDeps) {
    this.#deps = deps;
  }

  take(effect: SendEntries): void {
    const { timers, batchDelayMs } = this.#deps;
    this.#delayed.get(effect.to)?.stop();
    this.#delayed.delete(effect.to);
    if (!this.#mayDelay(effect)) {
      this.#deps.sent(this.#send(effect));
      return;
    }
    const stop = timers.after(batchDelayMs, () => this.#flushTo(effect.to));
    this.#delayed.set(effect.to, { effect, stop });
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
    const { batchDelayMs, state } = this.#deps;
    const { lead, waiting, owed } = state();
    if (batchDelayMs === 0 || upTo - from >= entriesMax) return false;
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
    return sendEntries(effect, this.#deps.log, this.#deps, toBatch);
  }
}

/** Builds the message for these entries; undefined if they have been truncated in the meantime. */
function toBatch(effect: SendEntries, entries: readonly Entry[]): WalBatch | undefined {
  return entries.length === 0 ? undefined : toWalBatch(effect, entries);
}
