/**
 * Maximum log lines about rejected connections, per rejection reason and time window, across all
 * hosts.
 */
const LINES_MAX = 20;
const WINDOW_MS = 10_000;
/** Delay before the next line for one host and reason; doubles while the rejections continue. */
const PAUSE_MS_MIN = 10_000;
const PAUSE_MS_MAX = 600_000;
/** Maximum tracked pairs of host and reason; the oldest is evicted first. */
const HOSTS_MAX = 1_000;

interface Host {
  untilMs: number;
  pauseMs: number;
  suppressed: number;
}

/**
 * TR-37: rate-limits the logging of rejections. A hung peer is redialled every few seconds, so its
 * first rejection is logged and later ones at growing intervals, with a count.
 */
export class RejectionLog {
  readonly #windows = new Map<string, { readonly untilMs: number; lines: number }>();
  readonly #hosts = new Map<string, Host>();

  /**
   * Decides whether to log a rejection.
   * @returns the number of rejections suppressed since the last log line, or undefined to suppress
   * this one too
   */
  next(reason: string, remote: string, nowMs: number): number | undefined {
    const key = `${reason} ${remote.replace(/:\d+$/, "")}`;
    const host = this.#hosts.get(key);
    if (host !== undefined && nowMs < host.untilMs) {
      host.suppressed += 1;
      return undefined;
    }
    if (!this.#isUnderLimit(reason, nowMs)) return undefined;
    const continues = host !== undefined && nowMs < host.untilMs + host.pauseMs;
    const pauseMs = continues ? Math.min(2 * host.pauseMs, PAUSE_MS_MAX) : PAUSE_MS_MIN;
    this.#hosts.delete(key);
    this.#hosts.set(key, { untilMs: nowMs + pauseMs, pauseMs, suppressed: 0 });
    const [oldest] = this.#hosts.keys();
    if (this.#hosts.size > HOSTS_MAX && oldest !== undefined) this.#hosts.delete(oldest);
    return host?.suppressed ?? 0;
  }

  #isUnderLimit(reason: string, nowMs: number): boolean {
    const before = this.#windows.get(reason);
    const window =
      before !== undefined && nowMs < before.untilMs
        ? before
        : { untilMs: nowMs + WINDOW_MS, lines: 0 };
    this.#windows.set(reason, window);
    window.lines += 1;
    return window.lines <= LINES_MAX;
  }
}
