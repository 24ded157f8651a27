import type { ReplicatorClient } from "../../replication/index.js";
import type { EventLoopDelay } from "../../runtime/node/index.js";
import {
  type MetricsJson,
  mergeMetrics,
  type PrometheusMetrics,
} from "../../runtime/node/metrics.js";
import { SERVICE_LIMITS } from "../limits.js";
import type { ProcessGauges } from "./process-gauges.js";

export interface MetricsTextDeps {
  readonly metrics: PrometheusMetrics;
  readonly gauges: ProcessGauges;
  readonly loopDelay: EventLoopDelay;
  readonly replicator: Pick<ReplicatorClient, "metrics">;
}

/** The replication thread's metrics; both fields are absent if there is no such thread. */
interface ThreadMetrics {
  readonly registry?: MetricsJson;
  readonly loopDelay?: ReturnType<EventLoopDelay["read"]>;
}

/**
 * Merges the metrics of this thread and the replication thread, and adds both event loop delays.
 */
export class MetricsText {
  readonly #deps: MetricsTextDeps;
  /**
   * The last metrics received from the replication thread. They are served while that thread is
   * unresponsive, for example on a hung disk.
   */
  #known: MetricsJson | undefined;

  constructor(deps: MetricsTextDeps) {
    this.#deps = deps;
  }

  async read(): Promise<string> {
    const { metrics, gauges, replicator, loopDelay } = this.#deps;
    gauges.measure();
    const delay = metrics.gauge(
      "nornicdb_event_loop_delay_seconds",
      "Event loop delay of each thread since the last scrape.",
      ["thread", "quantile"],
    );
    const request = replicator.metrics({ timeoutMs: SERVICE_LIMITS.scrapeWaitMs });
    const thread = (await request.catch(() => undefined)) as ThreadMetrics | undefined;
    this.#known = thread?.registry ?? this.#known;
    const main = loopDelay.read();
    // If replication runs on the main thread, report the main thread's event loop delay for it.
    const delays = { main, replication: thread && (thread.loopDelay ?? main) };
    for (const [name, summary] of Object.entries(delays)) {
      if (summary === undefined) continue;
      delay.set(summary.p50Ms / 1000, { thread: name, quantile: "0.5" });
      delay.set(summary.p99Ms / 1000, { thread: name, quantile: "0.99" });
      delay.set(summary.maxMs / 1000, { thread: name, quantile: "1" });
    }
    loopDelay.reset();
    return mergeMetrics([await metrics.json(), ...(this.#known ? [this.#known] : [])]);
  }
}
