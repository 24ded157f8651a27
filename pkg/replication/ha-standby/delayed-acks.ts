import type { NodeId } from "../../base/index.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import type { WalAck, WalBatch } from "./messages.ts";

/** How long the report of a sync waits for the next batch, whose response would replace it. */
export const ACK_DELAY_MS = 2;

/**
 * HB-53: delayed acknowledgements, as in TCP. In `semi_sync` a standby responds to a batch on
 * receipt, so reporting its sync takes a call of its own. In a steady stream that call is
 * redundant, because the response to the next batch carries the durable position too.
 */
export class DelayedAcks {
  readonly #timers: Timers;
  readonly #send: (to: NodeId, ack: WalAck) => void;
  /** The sender of the latest batch, if that batch allows a delay. */
  #allowedBy: NodeId | undefined;
  #delayed: { readonly to: NodeId; readonly cancel: Cancel } | undefined;

  constructor(timers: Timers, send: (to: NodeId, ack: WalAck) => void) {
    this.#timers = timers;
    this.#send = send;
  }

  onBatch(from: NodeId, { mayDelayAck }: WalBatch): void {
    this.#allowedBy = mayDelayAck ? from : undefined;
  }

  /** Drops the acknowledgement delayed for `to`, because a newer one is being sent. */
  supersede(to: NodeId): void {
    if (this.#delayed?.to === to) this.cancel();
  }

  /** Sends an acknowledgement that is not the response to a batch. */
  send(to: NodeId, ack: WalAck): void {
    if (to !== this.#allowedBy || this.#delayed !== undefined) {
      this.#send(to, ack);
      return;
    }
    const cancel = this.#timers.after(ACK_DELAY_MS, () => {
      this.#delayed = undefined;
      this.#send(to, ack);
    });
    this.#delayed = { to, cancel };
  }

  cancel(): void {
    this.#delayed?.cancel();
    this.#delayed = undefined;
  }
}
