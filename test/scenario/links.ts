import { connect, createServer, type Server, type Socket } from "node:net";
import { systemClock, systemRandom, systemTimers } from "../../pkg/runtime/node/index.ts";
import { FrameParser } from "../../pkg/transport/index.ts";

const HOST = "127.0.0.1";
const HELLO_BYTES_MAX = 64 * 1024;

export interface Delay {
  readonly latencyMs: number;
  /** The maximum deviation from `latencyMs`. */
  readonly jitterPercent: number;
}

const NO_DELAY: Delay = { latencyMs: 0, jitterPercent: 0 };

/**
 * Injects latency and partitions between nodes. Each node advertises the address of a TCP proxy in
 * this process, which identifies the caller from the first frame and forwards to the node's real
 * port. During a partition, bytes are held rather than lost, as TCP retransmission would deliver
 * them later.
 */
export class Links {
  /** If set, a connection to a stopped node stays silent, as to a lost machine, instead of closing. */
  hidesStoppedNodes = false;
  readonly #proxies = new Map<string, NodeProxy>();
  readonly #delays = new Map<string, Delay>();
  readonly #cuts = new Set<string>();
  readonly #pipes = new Set<Pipe>();

  /**
   * @param listenPort - the node's real port
   * @returns the proxy port that peers dial
   */
  async open(node: string, listenPort: number): Promise<number> {
    const proxy = new NodeProxy(node, listenPort, this);
    this.#proxies.set(node, proxy);
    return proxy.listen();
  }

  setDelay(delay: Delay): void {
    for (const from of this.#proxies.keys()) {
      for (const to of this.#proxies.keys()) this.#delays.set(`${from} ${to}`, delay);
    }
  }

  /** Sets the delay in both directions. */
  setDelayBetween(some: readonly string[], others: readonly string[], delay: Delay): void {
    for (const from of some) {
      for (const to of others) {
        this.#delays.set(`${from} ${to}`, delay);
        this.#delays.set(`${to} ${from}`, delay);
      }
    }
  }

  delay(from: string, to: string): Delay {
    return this.#delays.get(`${from} ${to}`) ?? NO_DELAY;
  }

  /** Blocks traffic in one direction. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`);
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(`${from} ${to}`);
  }

  heal(): void {
    this.#cuts.clear();
    for (const pipe of this.#pipes) pipe.flush();
  }

  others(node: string): readonly string[] {
    return [...this.#proxies.keys()].filter((name) => name !== node);
  }

  join(pipe: Pipe, socket: Socket): void {
    this.#pipes.add(pipe);
    socket.on("close", () => this.#pipes.delete(pipe));
  }

  close(): void {
    for (const proxy of this.#proxies.values()) proxy.close();
  }
}

class NodeProxy {
  readonly #node: string;
  readonly #listenPort: number;
  readonly #links: Links;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  constructor(node: string, listenPort: number, links: Links) {
    this.#node = node;
    this.#listenPort = listenPort;
    this.#links = links;
    this.#server = createServer({ noDelay: true }, (inbound) => this.#accept(inbound));
  }

  listen(): Promise<number> {
    return new Promise((resolve) =>
      this.#server.listen(0, HOST, () =>
        resolve((this.#server.address() as { readonly port: number }).port),
      ),
    );
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Buffers a new connection until its first frame identifies the caller. */
  #accept(inbound: Socket): void {
    this.#track(inbound);
    const held: Buffer[] = [];
    const parser = new FrameParser(HELLO_BYTES_MAX);
    const onData = (bytes: Buffer) => {
      held.push(bytes);
      let caller: string | undefined;
      parser.push(bytes, (body) => {
        caller ??= /"node":"([^"]+)"/.exec(Buffer.from(body).toString("latin1"))?.[1] ?? "?";
      });
      if (caller === undefined) return;
      inbound.off("data", onData);
      // Across regions, the node id is prefixed with the region id.
      this.#join(inbound, caller.replace(/^.*\./, ""), held);
    };
    inbound.on("data", onData);
  }

  #join(inbound: Socket, caller: string, held: readonly Buffer[]): void {
    const outbound = connect({ port: this.#listenPort, host: HOST, noDelay: true });
    this.#track(outbound);
    inbound.on("close", () => outbound.destroy());
    outbound.on("close", () => {
      if (!this.#links.hidesStoppedNodes || outbound.bytesRead > 0) inbound.destroy();
    });
    const forward = new Pipe(this.#links, caller, this.#node, outbound);
    const backward = new Pipe(this.#links, this.#node, caller, inbound);
    this.#links.join(forward, outbound);
    this.#links.join(backward, inbound);
    for (const bytes of held) forward.push(bytes);
    inbound.on("data", (bytes) => forward.push(bytes));
    outbound.on("data", (bytes) => backward.push(bytes));
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("error", () => {});
    socket.on("close", () => this.#sockets.delete(socket));
  }
}

/** One direction of a proxied connection. Preserves byte order despite jitter. */
class Pipe {
  readonly #links: Links;
  readonly #from: string;
  readonly #to: string;
  readonly #target: Socket;
  readonly #waiting: Buffer[] = [];
  #lastDueMs = 0;

  constructor(links: Links, from: string, to: string, target: Socket) {
    this.#links = links;
    this.#from = from;
    this.#to = to;
    this.#target = target;
  }

  push(bytes: Buffer): void {
    const { latencyMs, jitterPercent } = this.#links.delay(this.#from, this.#to);
    this.#waiting.push(bytes);
    if (latencyMs === 0) {
      this.flush();
      return;
    }
    const [draw] = systemRandom.bytes(1);
    const jitterMs = (latencyMs * jitterPercent * ((draw as number) - 128)) / (128 * 100);
    const nowMs = systemClock.monotonicMs();
    this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + latencyMs + jitterMs);
    systemTimers.after(this.#lastDueMs - nowMs, () => this.#deliverNext());
  }

  /** Delivers all queued bytes, unless the link is partitioned. */
  flush(): void {
    while (this.#deliverNext());
  }

  #deliverNext(): boolean {
    if (this.#links.isCut(this.#from, this.#to)) return false;
    const bytes = this.#waiting.shift();
    if (bytes !== undefined && !this.#target.destroyed) this.#target.write(bytes);
    return bytes !== undefined;
  }
}
