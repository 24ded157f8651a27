import type { Cancel, Metrics, Timers } from "../runtime/index.ts";
import type { Labels } from "../runtime/metrics.ts";

const FLUSH_INTERVAL_MS = 250;
/** A full batch is sent at once. */
const BATCH_UPDATES_MAX = 4_096;

type Declaration = {
  [Kind in keyof Metrics]: { kind: Kind; args: Parameters<Metrics[Kind]> };
}[keyof Metrics];

/** One call on a metric, as plain data. A null value forgets a gauge's series. */
export type MetricUpdate = readonly [Declaration, number | null, Labels | undefined];

/** A registry that passes each update to `onUpdate`, besides recording it in `inner`. */
export function observedMetrics(inner: Metrics, onUpdate: (update: MetricUpdate) => void): Metrics {
  const record = recorderOf(inner);
  const declare = (declaration: Declaration) => {
    // Declared now, so that a scrape lists the metric before its first update.
    Reflect.apply(inner[declaration.kind], inner, declaration.args);
    const update = (value: number | null, labels?: Labels): void => {
      record([declaration, value, labels]);
      onUpdate([declaration, value, labels]);
    };
    return {
      add: update,
      set: update,
      observe: update,
      forget: (labels: Labels) => update(null, labels),
    };
  };
  return {
    counter: (...args) => declare({ kind: "counter", args }),
    gauge: (...args) => declare({ kind: "gauge", args }),
    histogram: (...args) => declare({ kind: "histogram", args }),
  };
}

/** Returns a function that records updates in `metrics`. It requests each metric once. */
export function recorderOf(metrics: Metrics): (update: MetricUpdate) => void {
  const known = new Map<string, ReturnType<typeof updaterOf>>();
  return ([declaration, value, labels]) => {
    const [name] = declaration.args;
    if (!known.has(name)) known.set(name, updaterOf(metrics, declaration));
    known.get(name)?.(value, labels);
  };
}

function updaterOf(
  metrics: Metrics,
  { kind, args }: Declaration,
): (value: number | null, labels?: Labels) => void {
  if (kind === "counter") {
    const counter = metrics.counter(...args);
    return (value, labels) => counter.add(value ?? 0, labels);
  }
  if (kind === "histogram") {
    const histogram = metrics.histogram(...args);
    return (value, labels) => histogram.observe(value ?? 0, labels);
  }
  const gauge = metrics.gauge(...args);
  return (value, labels) =>
    value === null ? gauge.forget(labels ?? {}) : gauge.set(value, labels);
}

/** Batches the updates for the thread that owns the application's registry. */
export class MetricBatcher {
  readonly #send: (updates: readonly MetricUpdate[]) => void;
  readonly #timers: Timers;
  readonly #updates: MetricUpdate[] = [];
  #cancel: Cancel | undefined;

  constructor(timers: Timers, send: (updates: readonly MetricUpdate[]) => void) {
    this.#timers = timers;
    this.#send = send;
  }

  add(update: MetricUpdate): void {
    if (this.#updates.push(update) >= BATCH_UPDATES_MAX) this.flush();
    else this.#cancel ??= this.#timers.after(FLUSH_INTERVAL_MS, () => this.flush());
  }

  flush(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    if (this.#updates.length > 0) this.#send(this.#updates.splice(0));
  }
}
