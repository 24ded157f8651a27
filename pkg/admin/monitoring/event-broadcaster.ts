import type { ReplicatorClient } from "../../replication/client/replicator-client.ts";
import { ReplicationError, type Replicator } from "../../replication/index.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import type { ServiceEvent } from "../admin-api.ts";
import type { ServiceLimits } from "../limits.ts";

export interface EventSources {
  readonly replicator: Replicator & Pick<ReplicatorClient, "onConflict">;
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * Broadcasts the node's events to a bounded number of listeners. While there is a listener, it also
 * polls replication lag, and emits an event when it changes.
 */
export class EventBroadcaster {
  readonly #sources: EventSources;
  readonly #limits: ServiceLimits;
  readonly #listeners = new Set<(event: ServiceEvent) => void>();
  readonly #subscriptions: readonly Cancel[];
  #cancelPoll: Cancel = () => {};
  #lag = "";

  constructor(sources: EventSources, limits: ServiceLimits) {
    this.#sources = sources;
    this.#limits = limits;
    const emit = (event: ServiceEvent): void => this.#emit(event);
    this.#subscriptions = [sources.replicator.onEvent(emit), sources.replicator.onConflict(emit)];
  }

  /** @throws ReplicationError `OVERLOADED` */
  add(listener: (event: ServiceEvent) => void): () => void {
    const max = this.#limits.eventListenersMax;
    if (this.#listeners.size >= max) {
      throw new ReplicationError("OVERLOADED", `the limit of ${max} event listeners is reached`, {
        retryAfterMs: 1000,
      });
    }
    this.#listeners.add(listener);
    if (this.#listeners.size === 1) this.#poll();
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#cancelPoll();
    };
  }

  close(): void {
    for (const cancel of this.#subscriptions) cancel();
    this.#cancelPoll();
    this.#listeners.clear();
  }

  #emit(event: ServiceEvent): void {
    for (const listener of [...this.#listeners]) listener(event);
  }

  #poll(): void {
    this.#cancelPoll();
    this.#cancelPoll = this.#sources.timers.after(this.#limits.lagPollMs, () => {
      void this.#emitLag()
        .catch(() => {})
        .finally(() => {
          if (this.#listeners.size > 0) this.#poll();
        });
    });
  }

  async #emitLag(): Promise<void> {
    const { lagEntries, lagMs } = await this.#sources.replicator.health();
    const lag = `${lagEntries} ${lagMs}`;
    if (lag === this.#lag) return;
    this.#lag = lag;
    this.#emit({ kind: "lag", lagEntries, lagMs, at: this.#sources.clock.wallMs() });
  }
}
