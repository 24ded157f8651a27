import { connect, type Socket } from "node:net";

/**
 * A minimal HTTP/1.1 load client: one connection, one request in flight, and no parsing beyond the
 * status and the content length. It costs a few microseconds per request, so the server dominates
 * the measurement.
 */
export class HttpLoad {
  readonly #socket: Socket;
  readonly #headers: string;
  #text = "";
  #done: ((status: number) => void) | undefined;
  #failed: ((error: Error) => void) | undefined;

  private constructor(socket: Socket, headers: string) {
    this.#socket = socket;
    this.#headers = headers;
    socket.setNoDelay(true);
    socket.setEncoding("latin1");
    socket.on("data", (chunk: string) => this.#onData(chunk));
    socket.on("error", (error) => this.#failed?.(error));
    socket.on("close", () => this.#failed?.(new Error("the server closed the connection")));
  }

  /** @param headers - further header lines for every request, each ending in CRLF */
  static open(url: string, headers = ""): Promise<HttpLoad> {
    const { hostname, port, host } = new URL(url);
    return new Promise((resolve, reject) => {
      const socket = connect(Number(port), hostname, () =>
        resolve(new HttpLoad(socket, `host: ${host}\r\n${headers}`)),
      );
      socket.once("error", reject);
    });
  }

  /** @throws Error unless the status is 2xx */
  async send(method: string, path: string, body: string): Promise<void> {
    const status = await new Promise<number>((resolve, reject) => {
      this.#done = resolve;
      this.#failed = reject;
      this.#socket.write(
        `${method} ${path} HTTP/1.1\r\n${this.#headers}content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
        "latin1",
      );
    });
    if (status >= 300) throw new Error(`${method} ${path} returned status ${status}`);
  }

  close(): void {
    this.#failed = undefined;
    this.#socket.destroy();
  }

  #onData(chunk: string): void {
    this.#text += chunk;
    const head = this.#text.indexOf("\r\n\r\n");
    if (head < 0) return;
    const length = /\r\ncontent-length: (\d+)/i.exec(this.#text.slice(0, head))?.[1];
    if (length === undefined) throw new Error("the response has no content-length");
    if (this.#text.length < head + 4 + Number(length)) return;
    const status = Number(this.#text.slice(9, 12));
    this.#text = "";
    this.#done?.(status);
  }
}
