import type { Awaitable, JsonValue, LogIndex } from "../base/index.ts";
import { replaceTimestamps } from "../replication/command-envelope.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { GatedWrite, GateHost, WriteGate } from "../replication/mode/write-gate.ts";
import { toTimestamp } from "../replication/payload.ts";
import type { Clock, Logger } from "../runtime/index.ts";
import { decodeLoggedCommand } from "./decode-entry.ts";

export interface LeaderClockDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The state machine's `lastTimestampMs` before the log is replayed. */
  readonly startMs: number;
  lastTimestampMs(): Awaitable<number | undefined>;
}

/** While the log's time is ahead of the wall clock, it advances at this rate until they meet. */
const SLEW_RATE = 0.99;
const READ_BYTES_MAX = 65_536;
const SKEW_REPORTED_MS = 1_000;
const REPORT_INTERVAL_MS = 60_000;

/**
 * SM-23: the write gate that gives each command the leader's time before it is logged. That is the
 * wall clock, unless the log's last timestamp is later: time then continues from that timestamp on
 * the monotonic clock. Replicas apply the logged value, so the log format is unchanged.
 */
export class LeaderClock implements WriteGate {
  readonly #host: GateHost;
  readonly #deps: LeaderClockDeps;
  /** A time of the log, and the monotonic clock at which it was current. */
  #anchor: { readonly timeMs: number; readonly atMs: number };
  /** The end of the log when its last timestamp was looked up. */
  #scanned: { readonly index: number; readonly term: number };
  /** The term in which this node assigns all timestamps, so that it need not read the log. */
  #ownTerm: number | undefined;
  #isLoading = false;
  /** How far a forwarding node's clock was last seen to be ahead. */
  #sender = { aheadMs: 0, untilMs: 0 };
  #nextReportMs = Number.NEGATIVE_INFINITY;

  constructor(host: GateHost, deps: LeaderClockDeps) {
    this.#host = host;
    this.#deps = deps;
    this.#anchor = { timeMs: deps.startMs, atMs: deps.clock.monotonicMs() };
    this.#scanned = { index: host.log.firstIndex - 1, term: host.log.last.term };
    this.#followLog();
  }

  admit<W extends GatedWrite>(writes: readonly W[], append: (writes: readonly W[]) => void): void {
    this.#refresh();
    if (this.#isLoading) {
      const refused = new ReplicationError("NO_LEADER", "the leader does not accept writes yet");
      for (const { onResult } of writes) onResult({ refused });
      return;
    }
    const { clock } = this.#deps;
    const wallMs = clock.wallMs();
    const atMs = clock.monotonicMs();
    const logMs = this.#logTimeMs();
    if (wallMs > logMs) this.#anchor = { timeMs: wallMs, atMs };
    const given = writes.map(({ payload }) => payload);
    const { payloads, firstMs } = replaceTimestamps(given, toTimestamp(Math.max(wallMs, logMs)));
    if (firstMs - wallMs >= SKEW_REPORTED_MS) {
      this.#sender = { aheadMs: firstMs - wallMs, untilMs: atMs + REPORT_INTERVAL_MS };
    }
    append(writes.map((write, at) => ({ ...write, payload: payloads[at] })));
  }

  async handle(): Promise<JsonValue> {
    throw new ReplicationError("INVALID", "this state machine has no transactions");
  }

  stepped(): void {}

  tick(): void {
    this.#refresh();
    const { clock, logger } = this.#deps;
    const { clockSkewMs } = this.health();
    if (clockSkewMs === 0 || clock.monotonicMs() < this.#nextReportMs) return;
    this.#nextReportMs = clock.monotonicMs() + REPORT_INTERVAL_MS;
    const what = clockSkewMs === this.#sender.aheadMs ? "Another member's clock" : "The log's time";
    const text = `${what} is ${Math.round(clockSkewMs / 1_000)} s ahead of this node's clock`;
    const hint = "synchronize the members' clocks; the log's time never moves back";
    logger.log("warn", "clock_skew", text, { clockSkewMs, hint });
  }

  health(): { readonly clockSkewMs: number } {
    const { clock } = this.#deps;
    const senderMs = clock.monotonicMs() < this.#sender.untilMs ? this.#sender.aheadMs : 0;
    const skewMs = Math.max(senderMs, this.#logTimeMs() - clock.wallMs());
    return { clockSkewMs: skewMs < SKEW_REPORTED_MS ? 0 : skewMs };
  }

  #logTimeMs(): number {
    const { timeMs, atMs } = this.#anchor;
    return timeMs + Math.floor((this.#deps.clock.monotonicMs() - atMs) * SLEW_RATE);
  }

  #observe(timeMs: number): void {
    if (timeMs > this.#logTimeMs()) this.#anchor = { timeMs, atMs: this.#deps.clock.monotonicMs() };
  }

  #refresh(): void {
    const { term, isLeader } = this.#host.view();
    if (!this.#host.isReplicated || (isLeader && term === this.#ownTerm)) return;
    this.#ownTerm = isLeader ? term : undefined;
    this.#followLog();
  }

  /** Finds the last command among the new entries, or in the state if they were compacted. */
  #followLog(): void {
    const { log } = this.#host;
    // Another leader may have replaced entries that were already scanned.
    const from = log.last.term === this.#scanned.term ? this.#scanned.index + 1 : 1;
    this.#scanned = log.last;
    try {
      const timeMs = lastTimestampFrom(log, Math.max(from, log.firstIndex));
      if (timeMs !== undefined) this.#observe(timeMs);
      if (timeMs !== undefined || from >= log.firstIndex) return;
    } catch {
      // The scrubber reports a corrupt entry. The state has the time of those that were applied.
    }
    void this.#loadFromState();
  }

  async #loadFromState(): Promise<void> {
    this.#isLoading = true;
    try {
      this.#observe((await this.#deps.lastTimestampMs()) ?? 0);
    } catch {
      // The next apply meets the same failure and stops the node.
    }
    this.#isLoading = false;
  }
}

/**
 * Searches backwards in growing ranges. Each read scans part of a segment, and a failover in a pair
 * can end the log with 10,000 entries that have no command.
 */
function lastTimestampFrom(log: GateHost["log"], first: number): number | undefined {
  let count = 1;
  for (let end: number = log.last.index; end >= first;) {
    const start = Math.max(first, end - count + 1);
    const entries = log.read(start as LogIndex, end as LogIndex, READ_BYTES_MAX);
    if (count > 1 && entries.at(-1)?.index !== end) {
      count /= 2;
      continue;
    }
    const last = entries.findLast((entry) => decodeLoggedCommand(entry) !== undefined);
    if (last !== undefined) return decodeLoggedCommand(last)?.timestampMs;
    end = start - 1;
    count *= 2;
  }
  return undefined;
}
