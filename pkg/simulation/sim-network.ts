import type {
  Address,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  Stream,
} from "../runtime/index.ts";
import type { SeededRandom } from "./seeded-random.ts";
import { SimStream, type StreamLink } from "./sim-stream.ts";
import type { VirtualTime } from "./virtual-time.ts";

export const HEALTHY_STREAM_LINK: StreamLink = {
  delayMsMin: 1,
  delayMsMax: 1,
  bytesPerMs: 0,
  cut: false,
  refuse: false,
};

/** The number of times each simulated connection event or fault occurred. */
export type StreamHits = Record<
  "connected" | "refused" | "timed_out" | "reset" | "vanished",
  number
>;

interface Connection {
  readonly from: string;
  readonly to: string;
  readonly ends: readonly [SimStream, SimStream];
}

/**
 * Byte streams between simulated hosts, addressed by name. TLS is not simulated: a TLS connection
 * reports the remote host name as the peer's only certificate name.
 */
export class SimNetwork {
  /** Repeats a lost connection request after 1, 3 and 7 s, as TCP does. Otherwise it times out. */
  resendsSyn = false;
  readonly hits: StreamHits = { connected: 0, refused: 0, timed_out: 0, reset: 0, vanished: 0 };
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #links = new Map<string, StreamLink>();
  readonly #listeners = new Map<string, (stream: Stream) => void>();
  readonly #sentBytes = new Map<string, number>();
  readonly #busyUntilUs = new Map<string, number>();
  readonly #poweredOff = new Set<string>();
  #connections: Connection[] = [];
  #defaults: StreamLink;
  #port = 40_000;

  constructor(options: {
    readonly time: VirtualTime;
    readonly random: SeededRandom;
    readonly defaults?: Partial<StreamLink>;
  }) {
    this.#time = options.time;
    this.#random = options.random;
    this.#defaults = { ...HEALTHY_STREAM_LINK, ...options.defaults };
  }

  /** Returns the `Network` interface for the named host. */
  host(name: string): Network {
    return {
      connect: (address, options) => this.#connect(name, address, options),
      listen: (address, options, onStream) => this.#listen(name, address, options, onStream),
    };
  }

  /** Configures one direction of a link. */
  setLink(from: string, to: string, settings: Partial<StreamLink>): void {
    this.#links.set(keyOf(from, to), { ...this.#link(from, to), ...settings });
    if (settings.cut === false) this.#wakeAll();
  }

  setAll(settings: Partial<StreamLink>): void {
    this.#defaults = { ...this.#defaults, ...settings };
    for (const [key, link] of this.#links) this.#links.set(key, { ...link, ...settings });
    if (settings.cut === false) this.#wakeAll();
  }

  /** The bytes written so far in one direction, on all connections between two hosts. */
  sentBytes(from: string, to: string): number {
    return this.#sentBytes.get(keyOf(from, to)) ?? 0;
  }

  /** Resets every open connection between the two hosts. */
  reset(a: string, b: string): void {
    for (const { from, to, ends } of this.#open()) {
      if (!(from === a && to === b) && !(from === b && to === a)) continue;
      this.hits.reset += 1;
      for (const end of ends) end.reset();
    }
  }

  /**
   * Resets and refuses the connections between a live host and these peers, as a firewall or a
   * failed proxy does. To each side, the other's process appears to have died.
   * @returns a function that ends the fault
   */
  reject(name: string, peers: readonly string[]): () => void {
    const setRefuse = (refuse: boolean): void => {
      for (const peer of peers) {
        this.setLink(name, peer, { refuse });
        this.setLink(peer, name, { refuse });
      }
    };
    setRefuse(true);
    for (const peer of peers) this.reset(name, peer);
    return () => setRefuse(false);
  }

  /**
   * Simulates a process kill on the host: its listeners are closed and its connections are reset.
   */
  killHost(name: string): void {
    this.#leave(name, (own) => own.reset());
  }

  /** Simulates a power failure of the host. It is silent, also to dials, until it listens again. */
  vanishHost(name: string): void {
    this.#poweredOff.add(name);
    this.#leave(name, (own) => {
      this.hits.vanished += 1;
      own.vanish();
    });
  }

  #leave(name: string, end: (own: SimStream) => void): void {
    for (const key of [...this.#listeners.keys()]) {
      if (key.startsWith(`${name}:`)) this.#listeners.delete(key);
    }
    for (const { from, to, ends } of this.#open()) {
      if (from === name) end(ends[0]);
      if (to === name) end(ends[1]);
    }
  }

  #connect(from: string, address: Address, options: ConnectOptions): Promise<Stream> {
    const to = address.host;
    const target = `${to}:${address.port}`;
    return new Promise((resolve, reject) => {
      let over = false;
      const fail = (code: string, kind: "refused" | "timed_out") => {
        if (over) return;
        over = true;
        this.hits[kind] += 1;
        reject(Object.assign(new Error(`${code}: cannot connect to ${target}`), { code }));
      };
      const cancel = this.#time.after(options.timeoutMs, () => fail("ETIMEDOUT", "timed_out"));
      const out = this.#link(from, to);
      const delayUs = this.#random.between(out.delayMsMin * 2000, out.delayMsMax * 2000);
      const arrive = (resendMs: number): void => {
        if (over) return;
        if (this.#link(from, to).cut || !this.#canSend(to, from)) {
          if (this.resendsSyn) this.#time.after(resendMs, () => arrive(2 * resendMs));
          return;
        }
        cancel();
        const onStream = this.#listeners.get(target);
        if (!onStream || this.#link(from, to).refuse) {
          fail("ECONNREFUSED", "refused");
          return;
        }
        over = true;
        this.hits.connected += 1;
        const [client, server] = this.#join(from, to, options.tls !== undefined);
        resolve(client);
        onStream(server);
      };
      this.#time.at(this.#time.nowUs + delayUs, () => arrive(1_000));
    });
  }

  #join(from: string, to: string, named: boolean): readonly [SimStream, SimStream] {
    this.#port += 1;
    const random = this.#random.fork(`stream-${this.#port}`);
    const end = (own: string, other: string) =>
      new SimStream(
        {
          time: this.#time,
          random,
          link: () => this.#link(own, other),
          onWrite: (bytes) =>
            this.#sentBytes.set(keyOf(own, other), this.sentBytes(own, other) + bytes),
          enqueue: (bytes) => this.#enqueue(own, other, bytes),
          canPeerRespond: () => this.#canSend(other, own),
        },
        { remote: `${other}:${this.#port}`, peerNames: named ? [other] : [] },
      );
    const ends = [end(from, to), end(to, from)] as const;
    SimStream.join(...ends);
    this.#connections = [...this.#open(), { from, to, ends }];
    return ends;
  }

  #canSend(from: string, to: string): boolean {
    return !this.#poweredOff.has(from) && !this.#link(from, to).cut;
  }

  #enqueue(from: string, to: string, bytes: number): number {
    const startUs = Math.max(this.#time.nowUs, this.#busyUntilUs.get(keyOf(from, to)) ?? 0);
    const endUs = startUs + Math.ceil((bytes * 1000) / this.#link(from, to).bytesPerMs);
    this.#busyUntilUs.set(keyOf(from, to), endUs);
    return endUs;
  }

  async #listen(
    name: string,
    address: Address,
    _options: ListenOptions,
    onStream: (stream: Stream) => void,
  ): Promise<Listener> {
    if (address.port === 0) this.#port += 1;
    const port = address.port === 0 ? this.#port : address.port;
    const key = `${name}:${port}`;
    if (this.#listeners.has(key)) {
      throw Object.assign(new Error(`EADDRINUSE: ${key}`), { code: "EADDRINUSE" });
    }
    this.#listeners.set(key, onStream);
    this.#poweredOff.delete(name);
    return {
      address: { host: name, port },
      close: async () => {
        if (this.#listeners.get(key) === onStream) this.#listeners.delete(key);
      },
    };
  }

  #open(): Connection[] {
    return this.#connections.filter(({ ends }) => ends.some((end) => !end.closed));
  }

  #wakeAll(): void {
    for (const { ends } of this.#connections) {
      for (const end of ends) this.#time.soon(() => end.wake());
    }
  }

  #link(from: string, to: string): StreamLink {
    return this.#links.get(keyOf(from, to)) ?? this.#defaults;
  }
}

function keyOf(from: string, to: string): string {
  return `${from}>${to}`;
}
