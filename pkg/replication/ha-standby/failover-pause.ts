import { isSafeCount, type JsonValue, type NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { Clock, FileSystem, Gauge, Logger, Metrics } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, Handler } from "../mode/mode.ts";

const FILE = "failover-pause.json";
const BYTES_MAX = 1_024;
const DAY_MS = 86_400_000;
/**
 * The longest pause of automatic failover. For a longer one, set
 * NORNICDB_CLUSTER_HA_AUTO_FAILOVER=false.
 */
const PAUSE_MS_MAX = 7 * DAY_MS;

export interface FailoverPauseDeps {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export interface FailoverPauseHost {
  /** Pauses or resumes automatic failover in this node's protocol state machine. */
  hold(paused: boolean): void;
  /** Sends the admin command to every other node. */
  others(
    command: AdminCommand,
  ): Promise<readonly { readonly node: NodeId; readonly response: JsonValue | ReplicationError }[]>;
}

/** HB-70: an operator's pause of automatic failover. It has a deadline and survives restarts. */
export class FailoverPause {
  readonly #deps: FailoverPauseDeps;
  readonly #gauge: Gauge;
  /**
   * The wall-clock time at which the pause ends, in Unix milliseconds; 0 if failover is not paused.
   */
  #untilMs: number;
  #host: FailoverPauseHost | undefined;

  private constructor(deps: FailoverPauseDeps, untilMs: number) {
    this.#deps = deps;
    this.#untilMs = untilMs;
    this.#gauge = deps.metrics.gauge(
      "nornicdb_failover_paused",
      "1 while an operator has paused automatic failover",
    );
  }

  /**
   * Loads the stored pause. If its file is unreadable, automatic failover stays on, which is safe,
   * and the problem is logged.
   */
  static open(deps: FailoverPauseDeps): FailoverPause {
    const path = `${deps.directory}/${FILE}`;
    if (!deps.fileSystem.exists(path)) return new FailoverPause(deps, 0);
    const bytes = readFile(deps.fileSystem, path, BYTES_MAX);
    try {
      const { until_ms } = JSON.parse(bytes.toString());
      if (isSafeCount(until_ms)) return new FailoverPause(deps, until_ms);
      throw new RangeError("until_ms is missing or invalid");
    } catch (error) {
      const reason = messageOf(error);
      const text = "[failover] The failover pause file is unreadable; automatic failover is on";
      deps.logger.log("warn", "failover_pause_unreadable", text, { file: path, reason });
      return new FailoverPause(deps, 0);
    }
  }

  /** The wall-clock deadline in milliseconds; null if not paused. */
  get untilMs(): number | null {
    return this.#untilMs === 0 ? null : this.#untilMs;
  }

  bind(host: FailoverPauseHost): void {
    this.#host = host;
    this.#publish();
  }

  /** Called periodically to end an expired pause. */
  tick(): void {
    if (this.#untilMs === 0 || this.#deps.clock.wallMs() < this.#untilMs) return;
    this.#untilMs = 0;
    this.#publish();
    this.#log("failover_resumed", "The pause of automatic failover has expired");
  }

  readonly handlers = {
    "pause failover": ({ for_ms }) =>
      this.#setOnAllNodes(this.#deps.clock.wallMs() + toPauseMs(for_ms)),
    "resume failover": () => this.#setOnAllNodes(0),
    "pause failover here": ({ until_ms }) => this.#set(toUntilMs(until_ms, this.#deps.clock)),
  } satisfies Record<string, Handler>;

  /**
   * Sets the deadline of the failover pause on the other nodes first, then on this one. The result
   * lists the nodes where that failed.
   */
  async #setOnAllNodes(untilMs: number): Promise<JsonValue> {
    const host = this.#host;
    if (host === undefined) throw new ReplicationError("NO_LEADER", "the node is starting");
    const others = await host.others({
      action: "pause failover here",
      args: { until_ms: untilMs },
    });
    await this.#set(untilMs);
    const failed = others.flatMap(({ node, response }) =>
      response instanceof ReplicationError
        ? [{ node: node as string, reason: response.message }]
        : [],
    );
    return { until: untilMs === 0 ? null : untilMs, failed };
  }

  async #set(untilMs: number): Promise<JsonValue> {
    await this.#write(untilMs);
    this.#untilMs = untilMs;
    this.#publish();
    if (untilMs === 0) this.#log("failover_resumed", "Automatic failover is on again");
    else {
      const until = new Date(untilMs).toISOString();
      this.#log("failover_paused", `Automatic failover is paused until ${until}`);
    }
    return { until: untilMs === 0 ? null : untilMs };
  }

  #publish(): void {
    this.#gauge.set(this.#untilMs === 0 ? 0 : 1);
    this.#host?.hold(this.#untilMs !== 0);
  }

  #log(event: string, text: string): void {
    this.#deps.logger.log("warn", event, `[failover] ${text}`);
  }

  async #write(untilMs: number): Promise<void> {
    const { fileSystem, directory } = this.#deps;
    const path = `${directory}/${FILE}`;
    if (untilMs === 0) {
      if (fileSystem.exists(path)) fileSystem.remove(path);
      await fileSystem.syncDirectory(directory);
    } else {
      await replaceFile(fileSystem, path, `${JSON.stringify({ until_ms: untilMs })}\n`);
    }
  }
}

function toPauseMs(value: JsonValue | undefined): number {
  if (isSafeCount(value) && value > 0 && value <= PAUSE_MS_MAX) return value;
  throw new ReplicationError("INVALID", "for_ms: a pause must last from 1 ms to 7 days", {
    field: "for_ms",
    hint: "for a longer pause, set NORNICDB_CLUSTER_HA_AUTO_FAILOVER=false and restart the nodes",
  });
}

/**
 * Validates and returns a pause deadline sent by another node. It may exceed the longest pause by
 * one day, because the sender's clock may be ahead.
 */
function toUntilMs(value: JsonValue | undefined, clock: Clock): number {
  if (isSafeCount(value) && value <= clock.wallMs() + PAUSE_MS_MAX + DAY_MS) return value;
  throw new ReplicationError("INVALID", "until_ms is invalid or too far in the future", {
    field: "until_ms",
    hint: "compare the clocks of the nodes",
  });
}
