import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** Far more than a heartbeat or a read barrier. */
const LARGE_BYTES = 16_000;

/**
 * A TCP proxy in front of a follower that can hold back a large log entry. Other connections carry
 * on, so the commit waits while the leader stays.
 */
export class CommitStall {
  readonly #server = createServer({ noDelay: true }, (near) => this.#join(near));
  readonly #sockets = new Set<Socket>();
  readonly #targetPort: number;
  #held: PromiseWithResolvers<void> | undefined;

  private constructor(targetPort: number) {
    this.#targetPort = targetPort;
  }

  static async start(targetPort: number): Promise<CommitStall> {
    const proxy = new CommitStall(targetPort);
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Resolves when an entry is held back. */
  hold(): Promise<void> {
    this.#held = Promise.withResolvers();
    return this.#held.promise;
  }

  release(): void {
    this.#held = undefined;
    for (const socket of this.#sockets) socket.resume();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #join(near: Socket): void {
    const far = connect({ port: this.#targetPort, host: "127.0.0.1", noDelay: true });
    this.#sockets.add(near);
    far.pipe(near);
    near.on("data", (bytes: Buffer) => {
      if (this.#held === undefined || bytes.length < LARGE_BYTES) return void far.write(bytes);
      near.pause().unshift(bytes);
      this.#held.resolve();
    });
    near.on("error", () => {}).on("close", () => far.destroy());
    far.on("error", () => {}).on("close", () => near.destroy());
  }
}
