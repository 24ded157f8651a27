import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

/**
 * - `throttle`: responds with 503 without forwarding.
 * - `reset`: closes the connection without forwarding.
 * - `lose response`: forwards the request, and closes the connection when the server responds.
 * - `hang`: never responds.
 */
export type HttpFault = "throttle" | "reset" | "lose response" | "hang";

/** A loopback proxy that records requests and fails those that a test chooses. */
export class HttpFaultProxy {
  /** `METHOD URL` of each request. */
  readonly requests: string[] = [];
  faultOf: (request: string) => HttpFault | undefined = () => undefined;
  readonly #server = createServer((incoming, reply) => this.#handle(incoming, reply));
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
    else if (fault === "throttle") incoming.resume().on("end", () => reply.writeHead(503).end());
    else {
      const target = { host: "127.0.0.1", port: this.#target, agent: false };
      const outgoing = request({ ...target, method, path, headers }, (response) => {
        if (fault === "lose response") response.resume().on("end", () => reply.destroy());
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
