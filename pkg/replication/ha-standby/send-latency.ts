import type { LogIndex } from "../../base/index.ts";
import type { Clock, Histogram, Metrics } from "../../runtime/index.ts";

/**
 * Maximum number of unsent log appends whose time is recorded. Further appends share the timestamp
 * of the last recorded one.
 */
const MARKS_MAX = 1_024;
const SECONDS = [0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5];

/** Measures the latency from appending an entry on the primary to first sending it to a standby. */
export class SendLatency {
  readonly #clock: Clock;
  readonly #seconds: Histogram;
  /** Unsent appends in ascending order: the log's last index and the time of the append. */
  readonly #marks: { last: LogIndex; readonly atMs: number }[] = [];
  /** The last entry that was sent, or skipped because there was no standby. */
  #sent = 0;

  constructor(deps: { readonly metrics: Metrics; readonly clock: Clock }) {
    this.#clock = deps.clock;
    this.#seconds = deps.metrics.histogram(
      "nornicdb_ha_append_to_sent_seconds",
      "Time from appending entries to sending their first batch to a standby",
      SECONDS,
    );
  }

  /** Records that the primary's log now ends at `last`. */
  appended(last: LogIndex): void {
    const newest = this.#marks.at(-1);
    if (last <= (newest?.last ?? this.#sent)) return;
    if (newest !== undefined && this.#marks.length >= MARKS_MAX) newest.last = last;
    else this.#marks.push({ last, atMs: this.#clock.monotonicMs() });
  }

  /**
   * Excludes entries up to `last` from the histogram. Used on a standby, and while no standby is in
   * sync.
   */
  skip(last: LogIndex): void {
    this.#marks.length = 0;
    this.#sent = last;
  }

  /**
   * Calls `send` for a batch that ends at index `last`, and records the latency unless the batch is
   * a retransmission.
   */
  sending(last: number, send: () => void): void {
    if (last <= this.#sent) {
      send();
      return;
    }
    const sinceMs = this.#marks[0]?.atMs ?? this.#clock.monotonicMs();
    send();
    this.#sent = last;
    while (this.#marks[0] !== undefined && this.#marks[0].last <= last) this.#marks.shift();
    this.#seconds.observe((this.#clock.monotonicMs() - sinceMs) / 1000);
  }
}
