import * as prom from "prom-client";
import { invariant } from "../../base/index.ts";
import type { Counter, Gauge, Histogram, Labels, Metrics } from "../metrics.ts";

/** One thread's metrics as plain data, sent to the thread that serves scrapes. */
type PromJson = prom.MetricObjectWithValues<prom.MetricValue<string>>[];
export type MetricsJson = readonly {
  readonly name: string;
  readonly help: string;
  readonly type: unknown;
  readonly aggregator: unknown;
  readonly values: readonly unknown[];
}[];

/** Metrics with a private registry, so that several instances in one process are independent. */
export interface PrometheusMetrics extends Metrics {
  /** Prometheus text format 0.0.4. */
  text(): Promise<string>;
  json(): Promise<MetricsJson>;
}

export function prometheusMetrics(): PrometheusMetrics {
  const registry = new prom.Registry();
  const made = new Map<string, { readonly kind: string; readonly metric: unknown }>();
  const once = <M>(kind: string, name: string, make: () => M): M => {
    const known = made.get(name);
    invariant(!known || known.kind === kind, `metric ${name} is a ${known?.kind}, not a ${kind}`);
    if (known) return known.metric as M;
    const metric = make();
    made.set(name, { kind, metric });
    return metric;
  };
  const registers = [registry];
  return {
    counter: (name, help, labelNames = []) =>
      once<Counter>("counter", name, () => {
        const metric = new prom.Counter({ name, help, labelNames, registers });
        return {
          add: (amount: number, labels?: Labels) =>
            labels ? metric.inc(labels, amount) : metric.inc(amount),
        };
      }),
    gauge: (name, help, labelNames = []) =>
      once<Gauge>("gauge", name, () => {
        const metric = new prom.Gauge({ name, help, labelNames, registers, aggregator: "max" });
        // Remove the default sample of 0, which would be merged with another thread's real value.
        if (labelNames.length === 0) metric.remove();
        return {
          set: (value: number, labels?: Labels) =>
            labels ? metric.set(labels, value) : metric.set(value),
          forget: (labels: Labels) => metric.remove(labels),
        };
      }),
    histogram: (name, help, buckets, labelNames = []) =>
      once<Histogram>("histogram", name, () =>
        histogram({ name, help, buckets: [...buckets], labelNames, registers }),
      ),
    text: () => registry.metrics(),
    json: async () => (await registry.getMetricsAsJSON()) as unknown as MetricsJson,
  };
}

/** Maximum buffered observations. */
const BUFFERED_MAX = 256;

/**
 * Buffers observations and records them in batches and before each scrape; recording each one slows
 * writes.
 */
function histogram(options: prom.HistogramConfiguration<string>): Histogram {
  const buffered: number[] = [];
  const collect = () => {
    for (const value of buffered.splice(0)) metric.observe(value);
  };
  const metric = new prom.Histogram({ ...options, collect });
  return {
    observe: (value, labels) => {
      if (labels) metric.observe(labels, value);
      else if (buffered.push(value) >= BUFFERED_MAX) collect();
    },
  };
}

/**
 * Merges the metrics of several threads. Counters and histograms are summed; gauges take the
 * maximum, so a gauge set by only one thread keeps its value.
 */
export function mergeMetrics(threads: readonly MetricsJson[]): Promise<string> {
  return prom.AggregatorRegistry.aggregate(threads as unknown as PromJson[]).metrics();
}
