import type { IncomingMessage, ServerResponse } from "node:http";
import type { Query } from "../admin/http/query-string.ts";
import { ResponseStream } from "../admin/http/response-stream.ts";
import { parseTarget, probe } from "../admin/listeners/probes.ts";
import { receiveBody } from "../admin/listeners/receive-body.ts";
import { VERSION } from "../base/version.ts";
import { ReplicationError } from "../replication/errors.ts";
import { tokenize } from "../sqlite/sql/tokens.ts";
import type { SqlValue } from "../sqlite/values.ts";
import { admitMessage } from "./admission.ts";
import { decodeBaton } from "./baton-format.ts";
import { Batons, closeStream } from "./batons.ts";
import type { HranaContext } from "./context.ts";
import { dump } from "./dump.ts";
import { Forwarding } from "./forwarding.ts";
import { Allocation, DECODED_FACTOR } from "./memory.ts";
import { type HttpCall, runHttpCall } from "./pipeline.ts";
import { asString, isAbsent } from "./requests.ts";
import { encodeError, starting, statusOf } from "./responses.ts";
import { routeOf } from "./resumption.ts";
import { Stream } from "./stream.ts";

const ENDPOINT = /^\/(?:v1\/(?:execute|batch)|v[23]\/pipeline|v3\/cursor)$/;

/** Hrana over HTTP. */
export class HttpEndpoints {
  readonly #context: HranaContext;
  readonly #batons: Batons;
  readonly #forwarding: Forwarding;

  constructor(context: HranaContext) {
    this.#context = context;
    this.#batons = new Batons(context);
    this.#forwarding = new Forwarding(context, this.#batons);
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { timers, limits } = this.#context;
    const memory = new Allocation(this.#context);
    const options = { stallMs: limits.streamStallMs, heartbeatMs: 0, heartbeat: "" };
    const output = new ResponseStream(response, timers, options);
    response.setHeader("content-type", "application/json");
    const body = await this.#route(request, response, memory, output)
      .catch((error: unknown) => {
        // Only a broken connection can tell the client that a dump is incomplete.
        if (response.headersSent) response.destroy();
        response.statusCode = statusOf(error);
        if (response.statusCode === 401 && !response.headersSent)
          response.setHeader("www-authenticate", "Bearer");
        return encodeError(error);
      })
      .then((text) => (typeof text === "string" ? Buffer.from(text) : text));
    if (!response.headersSent) {
      response.setHeader("content-length", body.length);
      if (this.#context.isClosing) response.setHeader("connection", "close");
    }
    for (let at = 0; at < body.length; at += limits.chunkBytes) {
      if (!(await output.write(body.subarray(at, at + limits.chunkBytes)))) break;
    }
    output.end();
    memory.release();
  }

  close(): void {
    this.#batons.close(this.#context.keepsTransactions);
  }

  async #route(
    request: IncomingMessage,
    response: ServerResponse,
    memory: Allocation,
    output: ResponseStream,
  ): Promise<string | Buffer> {
    const { method } = request;
    const target = parseTarget(request.url);
    const { path, resumption } = routeOf(request, target.path);
    this.#context.access.checkOrigin(request);
    this.#addCorsHeaders(request, response);
    const isGet = method === "GET" || method === "HEAD";
    if (method === "OPTIONS" || (isGet && /^\/v[123]$/.test(path))) return "{}";
    // The discovery document, by which nornicctl recognizes this listener.
    if (isGet && path === "/") return JSON.stringify({ name: "nornic-replication", hrana: "/" });
    if (method === "GET" && path === "/dump") return this.#dump(request, response, memory, output);
    const page = isGet ? await this.#page(path, target.query, response) : undefined;
    if (page !== undefined) return page;
    if (method !== "POST" || !ENDPOINT.test(path)) {
      const hint = "this port serves Hrana in JSON: use a libSQL client, or POST /v3/pipeline";
      throw new ReplicationError("NOT_FOUND", `${method} ${path.slice(0, 200)}: no such route`, {
        hint,
      });
    }
    return this.#post(request, response, {
      endpoint: path.slice("/v1/".length),
      resumption,
      memory,
    });
  }

  async #post(
    request: IncomingMessage,
    response: ServerResponse,
    { endpoint, resumption, memory }: Pick<HttpCall, "endpoint" | "resumption" | "memory">,
  ): Promise<string | Buffer> {
    const { access, limits } = this.#context;
    const client = await access.signIn(request);
    const bytes = await readBody(request, limits.bodyBytesMax, memory);
    const body = admitMessage(this.#context, bytes, memory);
    const text = isAbsent(body.baton) ? resumption.baton : asString(body.baton, "baton");
    const baton = text === undefined ? undefined : decodeBaton(text);
    const owner = baton?.held;
    const idempotencyKey = request.headers["idempotency-key"]?.toString();
    // The key marks a sender that repeats the request on another node after status 503.
    if (idempotencyKey && this.#context.isStarting()) throw starting();
    const key = owner?.key ?? idempotencyKey;
    const call = { endpoint, resumption, memory, bytes, body, key, isBatonKey: !!owner };
    const own = owner && this.#batons.redeem(owner.key, client.principal);
    const node = owner?.node;
    if (owner && own === undefined && typeof node === "string") {
      onAbandoned(response, () => this.#forwarding.abandon(node, owner.key));
      const reply = await this.#forwarding.send(node, client.principal, call);
      response.statusCode = reply?.status ?? 200;
      if (reply !== undefined) return reply.body;
    }
    const held = own ?? this.#batons.open(client, baton);
    onAbandoned(response, () => closeStream(held));
    const results = await runHttpCall(this.#batons, held, call);
    const { unavailability } = held.stream;
    if (!idempotencyKey || owner !== undefined || unavailability === undefined) return results;
    closeStream(held);
    throw unavailability;
  }

  async #dump(
    request: IncomingMessage,
    response: ServerResponse,
    memory: Allocation,
    output: ResponseStream,
  ): Promise<string> {
    const client = await this.#context.access.signIn(request);
    const stream = await this.#context.access.auditExport(
      client,
      async () => new Stream(this.#context, client),
    );
    const query = async (sql: string, ...params: SqlValue[]): Promise<SqlValue[][]> =>
      (await stream.execute({ sql, params, tokens: tokenize(sql), wantsRows: true }, { memory }))
        .rows;
    try {
      for await (const part of dump(query)) {
        if (!response.headersSent) response.setHeader("content-type", "application/sql");
        memory.add(part.length);
        if (!(await output.write(part))) break;
        memory.release();
      }
      return "";
    } finally {
      await stream.release();
    }
  }

  /** The pages that need no authentication. */
  async #page(path: string, query: Query, response: ServerResponse): Promise<string | undefined> {
    const { probed, isClosing } = this.#context;
    const page =
      path === "/version"
        ? { status: 200, body: `nornic-replication ${VERSION}\n` }
        : await probe(probed, path === "/health" ? "/readyz" : path, query, isClosing);
    if (page === undefined) return undefined;
    response.statusCode = page.status;
    if (typeof page.body !== "string")
      return path === "/health" && page.status === 200
        ? '{"status":"ok"}'
        : JSON.stringify(page.body);
    response.setHeader("content-type", "text/plain; charset=utf-8");
    return page.body;
  }

  #addCorsHeaders({ method, headers }: IncomingMessage, response: ServerResponse): void {
    const { origin, "access-control-request-headers": requested = "authorization" } = headers;
    if (origin === undefined || !this.#context.access.guard.isConfiguredOrigin(origin)) return;
    response.setHeader("vary", "Origin").setHeader("access-control-allow-origin", origin);
    if (method === "OPTIONS") response.setHeader("access-control-allow-headers", requested);
  }
}

/** Without the response, the client has no baton with which to end its transaction. */
function onAbandoned(response: ServerResponse, abandon: () => void): void {
  if (response.destroyed) abandon();
  else response.once("close", abandon).once("finish", () => response.off("close", abandon));
}

function readBody(request: IncomingMessage, bytesMax: number, memory: Allocation): Promise<Buffer> {
  const admit = (bytes: number): void => {
    if (bytes > bytesMax) {
      const hint = "nothing was executed; send smaller batches";
      throw new ReplicationError("TOO_LARGE", `the request exceeds ${bytesMax} bytes`, { hint });
    }
    memory.reserve(bytes * DECODED_FACTOR - memory.bytes);
  };
  return new Promise((resolve, reject) => receiveBody(request, admit, resolve, reject));
}
