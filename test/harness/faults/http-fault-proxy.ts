import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

/**
 * - `throttle`: responds with 503 without forwarding.
 * - `reset`: closes the connection without forwarding.
 * - `lose response`: forwards the request, and closes the connection when the server responds.
 * - `hang`: never responds.
 * - `error with 200`: responds with status 200 and an error document, without forwarding.
 * - `truncate`: closes the connection in the middle of the response's body.
 * - `shorten`: sends half of the body as a complete response.
 */
export type HttpFault =
  "throttle" | "reset" | "lose response" | "hang" | "error with 200" | "truncate" | "shorten";

const errorOf = (code: string) => `<?xml version="1.0"?>\n<Error><Code>${code}</Code></Error>`;

async function sendHalf(response: IncomingMessage, reply: ServerResponse, fault: HttpFault) {
  const body = await buffer(response);
  const half = body.subarray(0, body.length >> 1);
  const { "transfer-encoding": _, ...headers } = response.headers;
  const { length } = fault === "shorten" ? half : body;
  reply.writeHead(response.statusCode ?? 502, { ...headers, "content-length": length });
  if (length === half.length) reply.end(half);
  else reply.write(half, () => reply.destroy());
}

/** A loopback proxy that records requests and fails those that a test chooses. */
export class HttpFaultProxy {
  /** `METHOD URL` of each request. */
  readonly requests: string[] = [];
  faultOf: (request: string) => HttpFault | undefined = () => undefined;
  latencyMs = 0;
  readonly #server = createServer((incoming, reply) => {
    if (this.latencyMs === 0) this.#handle(incoming, reply);
    else setTimeout(() => this.#handle(incoming, reply), this.latencyMs);
  });
  readonly #target: number;

  private constructor(target: number) {
    this.#target = target;
  }

  static async start(targetPort: number): Promise<HttpFaultProxy> {
    const proxy = new HttpFaultProxy(targetPort);
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  #handle(incoming: IncomingMessage, reply: ServerResponse): void {
    const { method, url: path, headers } = incoming;
    this.requests.push(`${method} ${path}`);
    const fault = this.faultOf(`${method} ${path}`);
    if (fault === "hang") return;
    if (fault === "reset") reply.destroy();
    else if (fault === "throttle")
      incoming.resume().on("end", () => reply.writeHead(503).end(errorOf("SlowDown")));
    else if (fault === "error with 200")
      incoming.resume().on("end", () => reply.end(errorOf("InternalError")));
    else {
      const target = { host: "127.0.0.1", port: this.#target, agent: false };
      const outgoing = request({ ...target, method, path, headers }, (response) => {
        if (fault === "lose response") response.resume().on("end", () => reply.destroy());
        else if (fault !== undefined) sendHalf(response, reply, fault).catch(() => reply.destroy());
        else response.pipe(reply.writeHead(response.statusCode ?? 502, response.headers));
      });
      incoming.pipe(outgoing).on("error", () => reply.destroy());
    }
  }

  dropConnections(): void {
    this.#server.closeAllConnections();
  }

  close(): void {
    this.dropConnections();
    this.#server.close();
  }
}
