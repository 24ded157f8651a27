import type { Counter, Metrics } from "../../runtime/index.ts";
import type { RegionHealth } from "../health-types.ts";

/** Per-region gauges. Only the leader exports them. */
export class RegionMetrics {
  readonly #gauges;
  readonly #rounds: Counter;
  readonly #repairs: Counter;
  readonly #exported = new Set<string>();

  constructor(metrics: Metrics) {
    const gauge = (name: string, help: string) =>
      metrics.gauge(`nornicdb_region_${name}`, help, ["region"]);
    this.#gauges = {
      entries: gauge("lag_entries", "Local changes that another region has not acknowledged"),
      bytes: gauge(
        "lag_bytes",
        "Size of the unacknowledged changes, estimated from the mean change size",
      ),
      seconds: gauge("lag_seconds", "Age of the oldest unacknowledged change"),
      clock: gauge(
        "clock_ahead_seconds",
        "Lead of a region's clock while it exceeds the drift bound",
      ),
      streaming: gauge("streaming", "1 while another region responds and accepts changes"),
      differences: gauge(
        "differences",
        "Entities that differ from another region's and are not repaired",
      ),
    };
    this.#rounds = metrics.counter(
      "nornicdb_region_verifications_total",
      "Comparisons with another region",
      ["region", "result"],
    );
    this.#repairs = metrics.counter(
      "nornicdb_region_repairs_total",
      "Entities replaced with another region's copy",
      ["region"],
    );
  }

  verified(region: string, result: string): void {
    this.#rounds.add(1, { region, result });
  }

  repaired(region: string, count: number): void {
    this.#repairs.add(count, { region });
  }

  measure(regions: readonly RegionHealth[]): void {
    for (const {
      region,
      state,
      lagEntries,
      lagBytes,
      lagMs,
      clockAheadMs,
      differences,
    } of regions) {
      this.#exported.add(region);
      this.repaired(region, 0);
      this.#gauges.differences.set(differences ?? 0, { region });
      this.#gauges.entries.set(lagEntries, { region });
      if (lagBytes !== null) this.#gauges.bytes.set(lagBytes, { region });
      this.#gauges.seconds.set(lagMs / 1000, { region });
      this.#gauges.clock.set(clockAheadMs / 1000, { region });
      this.#gauges.streaming.set(state === "streaming" || state === "waiting" ? 1 : 0, { region });
    }
  }

  /** Removes the gauges when leadership is lost. */
  forget(): void {
    for (const region of this.#exported) {
      for (const gauge of Object.values(this.#gauges)) gauge.forget({ region });
    }
    this.#exported.clear();
  }
}
