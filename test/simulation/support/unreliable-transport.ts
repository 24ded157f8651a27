import {
  type CallOptions,
  MessageType,
  type PeerConnection,
  type PeerMessage,
  type RequestHandler,
  type Transport,
  TransportError,
} from "../../../pkg/replication/ports/index.ts";
import { delay, type Timers } from "../../../pkg/runtime/index.ts";
import type { Ratio, SeededRandom } from "../../support/index.ts";

/** Faults injected per RPC, in addition to those of the byte stream. */
export interface CallFaults {
  readonly loss: Ratio;
  readonly duplicate: Ratio;
  /** The probability that a call is delayed, so that later calls overtake it. */
  readonly late: Ratio;
  readonly lateMsMax: number;
}

export const NO_CALL_FAULTS: CallFaults = {
  loss: [0, 1],
  duplicate: [0, 1],
  late: [0, 1],
  lateMsMax: 0,
};

/**
 * Message types that are never duplicated, because they rely on the connection's at-most-once
 * delivery.
 */
const AT_MOST_ONCE: ReadonlySet<number> = new Set([MessageType.forward, MessageType.order]);

/** Counts of the faults actually injected. */
export type CallHits = Record<"lost_question" | "lost_answer" | "doubled" | "late", number>;

interface Deps {
  readonly transport: Transport;
  readonly timers: Timers;
  readonly random: SeededRandom;
  readonly faults: () => CallFaults;
  readonly hits: CallHits;
}

/** Wraps a real transport, and drops, duplicates and reorders its calls. */
export class UnreliableTransport implements Transport {
  readonly #deps: Deps;
  /** The transport has one connection per peer, and callers compare connections by identity. */
  readonly #wrappers = new WeakMap<PeerConnection, PeerConnection>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  listen(handler: RequestHandler) {
    return this.#deps.transport.listen(handler);
  }

  connect(peer: Parameters<Transport["connect"]>[0]): PeerConnection {
    const connection = this.#deps.transport.connect(peer);
    const wrapper = this.#wrappers.get(connection) ?? {
      address: connection.address,
      isConnected: () => connection.isConnected(),
      isRefused: () => connection.isRefused?.() ?? false,
      call: (message, options) => this.#call(connection, message, options),
      close: () => connection.close(),
    };
    this.#wrappers.set(connection, wrapper);
    return wrapper;
  }

  close(): Promise<void> {
    return this.#deps.transport.close();
  }

  async #call(
    connection: PeerConnection,
    message: PeerMessage,
    options: CallOptions,
  ): Promise<PeerMessage> {
    const { random, timers, hits } = this.#deps;
    const faults = this.#deps.faults();
    if (random.chance(...faults.late)) {
      hits.late += 1;
      await delay(timers, random.below(faults.lateMsMax + 1));
    }
    if (random.chance(...faults.loss)) {
      const isDelivered = random.chance(1, 2);
      hits[isDelivered ? "lost_answer" : "lost_question"] += 1;
      if (isDelivered) connection.call(message, options).catch(() => {});
      return this.#lose(options);
    }
    if (random.chance(...faults.duplicate) && !AT_MOST_ONCE.has(message.type)) {
      hits.doubled += 1;
      timers.after(random.below(faults.lateMsMax + 1), () => {
        connection.call(message, options).catch(() => {});
      });
    }
    return connection.call(message, options);
  }

  /** Fails a call with either a disconnect or a timeout. */
  async #lose({ timeoutMs, priority, signal }: CallOptions): Promise<PeerMessage> {
    const { random, timers } = this.#deps;
    const breaks = random.chance(1, 2) || priority === "bulk";
    await delay(timers, breaks ? 1 : timeoutMs, signal);
    throw new TransportError(breaks ? "DISCONNECTED" : "TIMEOUT", "lost in transit (simulated)");
  }
}
