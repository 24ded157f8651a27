import type { NodeId } from "../../base/index.ts";
import type { Clock, Counter, Gauge, Metrics } from "../../runtime/index.ts";
import type { LogStore } from "../ports/index.ts";
import { lagBytes } from "../progress/index.ts";
import type { HaState } from "./core/state.ts";
import type { HaCore } from "./core/step.ts";
import type { WalBatch } from "./messages.ts";
import { SendLatency } from "./send-latency.ts";

export interface HaMetricsDeps {
  readonly core: HaCore;
  readonly timing: { readonly tickMs: number };
  readonly metrics: Metrics;
  readonly clock: Clock;
  readonly log: LogStore;
  nameOf(id: NodeId): NodeId;
}

type Cause = NonNullable<HaState["lead"]>["cause"];
const CAUSES: readonly Cause[] = ["founding", "restart", "order", "automatic"];

/** Metrics specific to hot standby: failovers, in-sync standbys and replication lag. */
export class HaMetrics {
  readonly #deps: HaMetricsDeps;
  readonly #failovers: Counter;
  readonly #inSync: Gauge;
  readonly #lagEntries: Gauge;
  readonly #lagSeconds: Gauge;
  readonly #lagBytes: Gauge;
  readonly #sendLatency: SendLatency;
  #wasPrimary: boolean | undefined;
  readonly #reportedPeers = new Set<NodeId>();
  #lag = 0;
  /** When this standby was last caught up with the primary. */
  #caughtUpMs: number;

  constructor(deps: HaMetricsDeps) {
    const { metrics, clock } = deps;
    this.#deps = deps;
    this.#sendLatency = new SendLatency(deps);
    this.#caughtUpMs = clock.monotonicMs();
    this.#failovers = metrics.counter(
      "nornicdb_failovers_total",
      "Times that this node became primary since it started",
      ["reason"],
    );
    // Initialize to 0: Prometheus sees no increase in a counter that first appears at 1.
    for (const reason of CAUSES) this.#failovers.add(0, { reason });
    this.#inSync = metrics.gauge(
      "nornicdb_standbys_in_sync",
      "Standbys that could take over from this primary; 0 on a standby",
    );
    this.#lagEntries = metrics.gauge(
      "nornicdb_standby_lag_entries",
      "Entries of the primary's log that a standby has not acknowledged",
      ["peer"],
    );
    this.#lagSeconds = metrics.gauge(
      "nornicdb_standby_lag_seconds",
      "Time since a standby last had the primary's whole log",
      ["peer"],
    );
    this.#lagBytes = metrics.gauge(
      "nornicdb_replication_lag_bytes",
      "Bytes of log that a standby has not acknowledged, estimated from the mean entry size",
      ["peer"],
    );
  }

  /**
   * Updates the lag, the failover counter and the send latency tracking. Called after every input
   * to the protocol state machine.
   */
  follow(lead: HaState["lead"], lagEntries: number): void {
    const { last } = this.#deps.log;
    if (lead === null || lead.inSync.length === 0) this.#sendLatency.skip(last.index);
    else this.#sendLatency.appended(last.index);
    this.#lag = lagEntries;
    if (lagEntries === 0) this.#caughtUpMs = this.#deps.clock.monotonicMs();
    if (lead !== null && this.#wasPrimary === false) {
      this.#failovers.add(1, { reason: lead.cause });
    }
    this.#wasPrimary = lead !== null;
  }

  /** Sends a batch of WAL entries to a standby, and records the time from append to send. */
  sending({ prev, entries }: WalBatch, send: () => void): void {
    this.#sendLatency.sending(prev.index + entries.length, send);
  }

  /** Time since this node was last caught up with the primary. */
  lagMs(): number {
    return this.#lag === 0 ? 0 : this.#deps.clock.monotonicMs() - this.#caughtUpMs;
  }

  /**
   * Refreshes the per-standby gauges periodically, and removes them when this node is no longer
   * primary.
   */
  measure(state: HaState): void {
    const { core, log, nameOf, timing } = this.#deps;
    const { standbys } = core.view(state);
    this.#inSync.set(state.lead?.inSync.length ?? 0);
    if (standbys.length === 0) this.#clearPeerGauges();
    for (const { id, hasResponded, durable, lagEntries, lagTicks } of standbys) {
      if (!hasResponded) continue;
      const peer = nameOf(id);
      this.#reportedPeers.add(peer);
      this.#lagEntries.set(lagEntries, { peer });
      this.#lagSeconds.set((lagTicks * timing.tickMs) / 1000, { peer });
      this.#lagBytes.set(lagBytes(log, durable), { peer });
    }
  }

  #clearPeerGauges(): void {
    for (const peer of this.#reportedPeers) {
      for (const gauge of [this.#lagEntries, this.#lagSeconds, this.#lagBytes])
        gauge.forget({ peer });
    }
    this.#reportedPeers.clear();
  }
}
