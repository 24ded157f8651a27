import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const HOST = "127.0.0.1";

/**
 * A TCP proxy through which peers reach a node. It delays or throttles both directions.
 * During a partition it buffers the bytes, as TCP retransmission would.
 */
export class RegionProxy {
  delayMs = 0;
  /** Bandwidth of each connection, behind an unbounded queue; 0 is unlimited. Set it before use. */
  bytesPerMs = 0;
  /** Total bytes forwarded, in both directions. */
  bytes = 0;
  /** Receives the forwarded bytes, if it is set. */
  recorded: Buffer[] | undefined;
  #isPartitioned = false;
  readonly #server: Server;
  readonly #targetPort: number;
  readonly #sockets = new Set<Socket>();
  readonly #pipes = new Set<Pipe>();

  private constructor(targetPort: number) {
    this.#targetPort = targetPort;
    this.#server = createServer({ noDelay: true }, (near) => this.#join(near));
  }

  static async start(targetPort: number): Promise<RegionProxy> {
    const proxy = new RegionProxy(targetPort);
    await new Promise<void>((resolve) => proxy.#server.listen(0, HOST, resolve));
    return proxy;
  }

  get address(): string {
    return `${HOST}:${(this.#server.address() as { readonly port: number }).port}`;
  }

  get isPartitioned(): boolean {
    return this.#isPartitioned;
  }

  partition(): void {
    this.#isPartitioned = true;
  }

  heal(): void {
    this.#isPartitioned = false;
    for (const pipe of this.#pipes) pipe.flush();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #join(near: Socket): void {
    const far = connect({ port: this.#targetPort, host: HOST, noDelay: true });
    const outbound = new Pipe(this, near, far);
    const inbound = new Pipe(this, far, near);
    for (const [socket, other] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => {
        this.#sockets.delete(socket);
        other.destroy();
      });
    }
    near.on("close", () => {
      this.#pipes.delete(outbound);
      this.#pipes.delete(inbound);
    });
    this.#pipes.add(outbound);
    this.#pipes.add(inbound);
  }
}

/** One direction of one connection. It preserves byte order. */
class Pipe {
  readonly #proxy: RegionProxy;
  readonly #target: Socket;
  #buffered: Buffer[] = [];
  #throttled: Promise<void> = Promise.resolve();

  constructor(proxy: RegionProxy, source: Socket, target: Socket) {
    this.#proxy = proxy;
    this.#target = target;
    source.on("data", (bytes: Buffer) => this.#push(bytes));
  }

  #push(bytes: Buffer): void {
    const { bytesPerMs } = this.#proxy;
    if (bytesPerMs > 0) {
      this.#throttled = this.#throttled.then(async () => {
        if (!this.#target.destroyed) await sleep(bytes.length / bytesPerMs);
        this.#pass(bytes);
      });
    } else if (this.#proxy.delayMs === 0) this.#pass(bytes);
    else setTimeout(() => this.#pass(bytes), this.#proxy.delayMs);
  }

  #pass(bytes: Buffer): void {
    this.#buffered.push(bytes);
    if (!this.#proxy.isPartitioned) this.flush();
  }

  flush(): void {
    for (const bytes of this.#buffered) {
      this.#proxy.bytes += bytes.length;
      this.#proxy.recorded?.push(bytes);
      if (!this.#target.destroyed) this.#target.write(bytes);
    }
    this.#buffered = [];
  }
}
