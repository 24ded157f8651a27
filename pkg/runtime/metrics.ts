export type Labels = Readonly<Record<string, string>>;

export interface Counter {
  add(amount: number, labels?: Labels): void;
}
export interface Gauge {
  set(value: number, labels?: Labels): void;
  /** Removes the time series with these labels. */
  forget(labels: Labels): void;
}
export interface Histogram {
  /**
   * Records one value, in the unit given by the suffix of the metric's name, such as `_seconds` or
   * `_bytes`.
   */
  observe(value: number, labels?: Labels): void;
}

/** A metric registry. Requesting a name again returns the same metric. */
export interface Metrics {
  counter(name: string, help: string, labelNames?: readonly string[]): Counter;
  gauge(name: string, help: string, labelNames?: readonly string[]): Gauge;
  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames?: readonly string[],
  ): Histogram;
}

const nothing = { add: () => {}, set: () => {}, forget: () => {}, observe: () => {} };
export const noMetrics: Metrics = {
  counter: () => nothing,
  gauge: () => nothing,
  histogram: () => nothing,
};
