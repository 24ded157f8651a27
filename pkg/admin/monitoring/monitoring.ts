import type { Config } from "../../config/index.js";
import type { ReplicatorClient } from "../../replication/index.js";
import { eventLoopDelay } from "../../runtime/node/event-loop-delay.js";
import { prometheusMetrics } from "../../runtime/node/metrics.js";
import { MetricsText } from "./metrics-text.js";
import { ProcessGauges } from "./process-gauges.js";

/**
 * The metrics served over HTTP. A node with HTTP disabled neither loads this module nor collects
 * metrics.
 */
export class Monitoring {
  readonly metrics = prometheusMetrics();

  /** Starts the process gauges and the event loop monitor, which `stop` ends. */
  start(config: Config, replicator: ReplicatorClient, nodeId: string = replicator.nodeId()) {
    const { metrics } = this;
    const gauges = new ProcessGauges(config, nodeId, metrics);
    const loopDelay = eventLoopDelay();
    const text = new MetricsText({ metrics, gauges, loopDelay, replicator });
    return { gauges, readText: () => text.read(), stop: () => loopDelay.stop() };
  }
}
