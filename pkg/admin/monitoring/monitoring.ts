import type { Config } from "../../config/index.ts";
import type { ReplicatorClient } from "../../replication/index.ts";
import { type EventLoopDelay, eventLoopDelay } from "../../runtime/node/event-loop-delay.ts";
import { type MetricsJson, mergeMetrics, prometheusMetrics } from "../../runtime/node/metrics.ts";
import { SERVICE_LIMITS } from "../limits.ts";
import { ProcessGauges } from "./process-gauges.ts";

const LOOP_DELAY = "nornicdb_event_loop_delay_seconds";

/** The replication thread's metrics; both fields are absent if there is no such thread. */
interface ThreadMetrics {
  readonly registry?: MetricsJson;
  readonly loopDelay?: ReturnType<EventLoopDelay["read"]>;
}

/**
 * The metrics served over HTTP. A node with HTTP disabled neither loads this module nor collects
 * metrics.
 */
export class Monitoring {
  readonly metrics = prometheusMetrics();
  /**
   * The last metrics received from the replication thread. They are served while that thread is
   * unresponsive, for example on a hung disk.
   */
  #known: MetricsJson | undefined;

  /** Starts the process gauges and the event loop monitor, which `stop` ends. */
  start(config: Config, replicator: ReplicatorClient, nodeId: string = replicator.nodeId()) {
    const { metrics } = this;
    const gauges = new ProcessGauges(config, nodeId, metrics);
    const loopDelay = eventLoopDelay();
    const readText = (): Promise<string> => {
      gauges.measure();
      return this.#read(replicator, loopDelay);
    };
    return { gauges, readText, stop: () => loopDelay.stop() };
  }

  /** Merges the metrics of this thread and the replication thread, with both event loop delays. */
  async #read(replicator: ReplicatorClient, loopDelay: EventLoopDelay): Promise<string> {
    const { metrics } = this;
    const delay = metrics.gauge(
      LOOP_DELAY,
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
    // The label `quantile` is reserved for summaries, and prom-client's cannot be given their values.
    const own = (await metrics.json()).map((one) =>
      one.name === LOOP_DELAY ? { ...one, type: "summary" } : one,
    );
    return mergeMetrics([own, ...(this.#known ? [this.#known] : [])]);
  }
}
