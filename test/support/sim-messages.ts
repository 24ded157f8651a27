import type { JsonValue } from "../../pkg/base/index.ts";
import type { Ratio, SeededRandom } from "../../pkg/simulation/seeded-random.ts";
import type { VirtualTime } from "../../pkg/simulation/virtual-time.ts";

/** The fault settings of a one-way link between two nodes. */
export interface MessageLink {
  readonly drop: Ratio;
  readonly duplicate: Ratio;
  readonly delayMsMin: number;
  readonly delayMsMax: number;
  /** The probability that a message is delayed by an extra `spikeMs`. */
  readonly spike: Ratio;
  readonly spikeMs: number;
  /** Drops all messages in this direction, including those in flight. */
  readonly cut: boolean;
}

export const HEALTHY_LINK: MessageLink = {
  drop: [0, 1],
  duplicate: [0, 1],
  delayMsMin: 1,
  delayMsMax: 1,
  spike: [0, 1],
  spikeMs: 0,
  cut: false,
};

/** Counts of the faults actually injected. */
export type MessageHits = Record<
  "sent" | "delivered" | "dropped" | "duplicated" | "reordered" | "spiked" | "cut" | "absent",
  number
>;

export type MessageHandler = (from: string, message: JsonValue) => void;

/**
 * A simulated datagram network: messages may be dropped, duplicated, delayed or reordered. They are
 * serialized as JSON, so nodes never share an object. Each link has its own random generator, so
 * traffic on one does not change the faults of another.
 */
export class SimMessages {
  readonly hits: MessageHits = {
    sent: 0,
    delivered: 0,
    dropped: 0,
    duplicated: 0,
    reordered: 0,
    spiked: 0,
    cut: 0,
    absent: 0,
  };
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #handlers = new Map<string, MessageHandler>();
  readonly #links = new Map<string, Link>();
  #defaults: MessageLink;

  constructor(options: {
    readonly time: VirtualTime;
    readonly random: SeededRandom;
    readonly defaults?: Partial<MessageLink>;
  }) {
    this.#time = options.time;
    this.#random = options.random;
    this.#defaults = { ...HEALTHY_LINK, ...options.defaults };
  }

  /** Registers a node's message handler, replacing any earlier one. */
  attach(node: string, handler: MessageHandler): void {
    this.#handlers.set(node, handler);
  }

  /** Marks a node as down. Messages that arrive for it are dropped. */
  detach(node: string): void {
    this.#handlers.delete(node);
  }

  /** Changes the settings of all current and future links, including `cut`. */
  setAll(settings: Partial<MessageLink>): void {
    this.#defaults = { ...this.#defaults, ...settings };
    for (const link of this.#links.values()) link.settings = { ...link.settings, ...settings };
  }

  setLink(from: string, to: string, settings: Partial<MessageLink>): void {
    const link = this.#link(from, to);
    link.settings = { ...link.settings, ...settings };
  }

  /** Cuts one direction only. */
  cut(from: string, to: string): void {
    this.setLink(from, to, { cut: true });
  }

  heal(from: string, to: string): void {
    this.setLink(from, to, { cut: false });
  }

  healAll(): void {
    this.setAll({ cut: false });
  }

  send(from: string, to: string, message: JsonValue): void {
    const link = this.#link(from, to);
    const { settings, random } = link;
    const bytes = Buffer.from(JSON.stringify(message));
    this.hits.sent += 1;
    link.sent += 1;
    this.#time.trace.noteBytes(`send ${from}>${to}`, bytes);
    if (random.chance(...settings.drop)) {
      this.hits.dropped += 1;
      return;
    }
    this.#transmit(link, link.sent, bytes);
    if (random.chance(...settings.duplicate)) {
      this.hits.duplicated += 1;
      this.#transmit(link, link.sent, bytes);
    }
  }

  #transmit(link: Link, number: number, bytes: Buffer): void {
    const { settings, random } = link;
    let delayUs = random.between(settings.delayMsMin * 1000, settings.delayMsMax * 1000);
    if (random.chance(...settings.spike)) {
      this.hits.spiked += 1;
      delayUs += settings.spikeMs * 1000;
    }
    this.#time.at(this.#time.nowUs + delayUs, () => this.#arrive(link, number, bytes));
  }

  #arrive(link: Link, number: number, bytes: Buffer): void {
    if (link.settings.cut) {
      this.hits.cut += 1;
      return;
    }
    const handler = this.#handlers.get(link.to);
    if (!handler) {
      this.hits.absent += 1;
      return;
    }
    if (number < link.newest) this.hits.reordered += 1;
    link.newest = Math.max(link.newest, number);
    this.hits.delivered += 1;
    handler(link.from, JSON.parse(bytes.toString()) as JsonValue);
  }

  #link(from: string, to: string): Link {
    const key = `${from}>${to}`;
    let link = this.#links.get(key);
    if (!link) {
      const random = this.#random.fork(key);
      link = { from, to, random, settings: this.#defaults, sent: 0, newest: 0 };
      this.#links.set(key, link);
    }
    return link;
  }
}

interface Link {
  readonly from: string;
  readonly to: string;
  readonly random: SeededRandom;
  settings: MessageLink;
  sent: number;
  newest: number;
}
