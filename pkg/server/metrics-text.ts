import type { ReplicatorClient } from "../replication/index.js";
import {
  type EventLoopDelay,
  type MetricsJson,
  mergeMetrics,
  type PrometheusMetrics,
} from "../runtime/node/index.js";
import { SERVICE_LIMITS } from "../service/index.js";
import type { ProcessGauges } from "./process-gauges.js";

export interface MetricsTextParts {
  readonly metrics: PrometheusMetrics;
  readonly gauges: ProcessGauges;
  readonly loopDelay: EventLoopDelay;
  readonly replicator: Pick<ReplicatorClient, "metrics">;
}

/** What the replication thread tells; a node without one has no registry or delay of its own. */
interface ThreadMetrics {
  readonly registry?: MetricsJson;
  readonly loopDelay?: ReturnType<EventLoopDelay["read"]>;
}

/** This thread's metrics and those of the replication thread, with the delay of both loops. */
export class MetricsText {
  readonly #parts: MetricsTextParts;
  /** Shown while the thread does not answer, as when its disk hangs. */
  #known: MetricsJson | undefined;

  constructor(parts: MetricsTextParts) {
    this.#parts = parts;
  }

  async read(): Promise<string> {
    const { metrics, gauges, replicator, loopDelay } = this.#parts;
    gauges.measure();
    const delay = metrics.gauge(
      "nornicdb_event_loop_delay_seconds",
      "How late the event loop of a thread was since the last scrape.",
      ["thread", "quantile"],
    );
    const asked = replicator.metrics({ timeoutMs: SERVICE_LIMITS.scrapeWaitMs });
    const thread = (await asked.catch(() => undefined)) as ThreadMetrics | undefined;
    this.#known = thread?.registry ?? this.#known;
    const main = loopDelay.read();
    // A node that has no thread of its own is as late as this one.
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
