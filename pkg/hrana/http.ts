import type { IncomingMessage, ServerResponse } from "node:http";
import type { Credentials } from "../admin/auth/authentication.js";
import { PROBLEMS } from "../admin/http/problem.js";
import { ResponseStream } from "../admin/http/response-stream.js";
import { toCredentials } from "../admin/http/route.js";
import { ReplicationError } from "../replication/errors.js";
import { sqliteCodeOf } from "../sqlite/errors.js";
import { Batons, closeStream, type HttpStream } from "./batons.js";
import type { HranaContext } from "./context.js";
import { Allocation, DECODED_FACTOR } from "./memory.js";
import {
  asList,
  asString,
  decodeBatch,
  decodeRequest,
  type Fields,
  isAbsent,
  parseMessage,
} from "./requests.js";
import { encodeError, HranaError } from "./responses.js";
import { isStatementAndClose, type Resumption, responseHeader, routeOf } from "./resumption.js";
import { shuttingDown } from "./stream.js";

const ENDPOINT = /^\/(?:v1\/(?:execute|batch)|v[23]\/pipeline|v3\/cursor)$/;

/** Hrana over HTTP. */
export class HttpEndpoints {
  readonly #context: HranaContext;
  readonly #batons: Batons;

  constructor(context: HranaContext) {
    this.#context = context;
    this.#batons = new Batons(context);
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { timers, limits } = this.#context;
    const memory = new Allocation(this.#context);
    const options = { stallMs: limits.streamStallMs, heartbeatMs: 0, heartbeat: "" };
    const output = new ResponseStream(response, timers, options);
    const body = await this.#route(request, response, memory)
      .catch((error: unknown) => {
        response.statusCode = statusOf(error);
        if (response.statusCode === 401) response.setHeader("www-authenticate", "Bearer");
        return encodeError(error);
      })
      .then((text) => Buffer.from(text));
    response.setHeader("content-type", "application/json").setHeader("content-length", body.length);
    if (this.#context.isClosing) response.setHeader("connection", "close");
    for (let at = 0; at < body.length; at += limits.chunkBytes) {
      if (!(await output.write(body.subarray(at, at + limits.chunkBytes)))) break;
    }
    output.end();
    memory.release();
  }

  close(): void {
    this.#batons.close();
  }

  async #route(
    request: IncomingMessage,
    response: ServerResponse,
    memory: Allocation,
  ): Promise<string> {
    const { access, limits } = this.#context;
    const { method, url = "/", headers } = request;
    // Some clients append the endpoint to a URL that ends with a slash.
    const { path, resumption } = routeOf(request, url.replace(/\?.*/, "").replace(/^\/+/, "/"));
    access.checkOrigin(request);
    this.#addCorsHeaders(request, response);
    const isGet = method === "GET" || method === "HEAD";
    if (method === "OPTIONS" || (isGet && /^\/v[123]$/.test(path))) return "{}";
    if (isGet && path === "/health") return this.#health();
    if (method !== "POST" || !ENDPOINT.test(path)) {
      const hint = "this port serves Hrana in JSON: use a libSQL client, or POST /v3/pipeline";
      throw new ReplicationError("NOT_FOUND", `${method} ${path.slice(0, 200)}: no such route`, {
        hint,
      });
    }
    const client = await access.signIn(credentialsOf(headers.authorization), request);
    const body = parseMessage(await readBody(request, limits.bodyBytesMax, memory));
    const baton = isAbsent(body.baton) ? resumption.baton : asString(body.baton, "baton");
    const held = this.#batons.redeem(baton, client);
    // Without the response, the client has no baton with which to end its transaction.
    const abandon = (): void => closeStream(held);
    response.once("close", abandon).once("finish", () => response.off("close", abandon));
    try {
      return await this.#execute(path.slice("/v1/".length), body, held, memory, resumption);
    } catch (error) {
      abandon();
      throw error;
    }
  }

  async #execute(
    endpoint: string,
    body: Fields,
    held: HttpStream,
    memory: Allocation,
    resumption: Resumption,
  ): Promise<string> {
    const { stream, storedSql } = held;
    const lookup = storedSql.lookupFor(memory);
    const header = (isKeptOpen = false): string =>
      responseHeader(resumption, this.#batons.issue(held), isKeptOpen);
    if (endpoint === "pipeline") {
      const { results, isKeptOpen } = await runPipeline(body, held, memory);
      return `{${header(isKeptOpen)},"results":[${results.join()}]}`;
    }
    if (endpoint === "cursor") {
      const entries = await stream.openCursor(decodeBatch(body.batch, lookup), memory);
      return [`{${header()}}`, ...entries, ""].join("\n");
    }
    const request = decodeRequest({ ...body, type: endpoint }, lookup);
    return stream.respond(request, memory).finally(() => stream.close());
  }

  async #health(): Promise<string> {
    if (this.#context.isClosing) throw shuttingDown();
    const connection = this.#context.source.connect({ isReadOnly: true });
    await connection.execute("SELECT 1").finally(() => connection.close());
    return '{"status":"ok"}';
  }

  #addCorsHeaders({ method, headers }: IncomingMessage, response: ServerResponse): void {
    const { origin, "access-control-request-headers": requested = "authorization" } = headers;
    if (origin === undefined || !this.#context.access.guard.isConfiguredOrigin(origin)) return;
    response.setHeader("vary", "Origin").setHeader("access-control-allow-origin", origin);
    if (method === "OPTIONS") response.setHeader("access-control-allow-headers", requested);
  }
}

async function runPipeline(
  body: Fields,
  { stream, storedSql }: HttpStream,
  memory: Allocation,
): Promise<{ readonly results: readonly string[]; readonly isKeptOpen: boolean }> {
  const lookup = storedSql.lookupFor(memory);
  // Everything is decoded first, so that an HTTP error means that no statement has run.
  const requests = asList(body.requests, "requests");
  const wasInTransaction = !stream.isAutocommit;
  let isKeptOpen = false;
  const close = async (): Promise<string> => {
    isKeptOpen =
      isStatementAndClose(requests) &&
      (stream.guardLaterStreams() || (wasInTransaction && !stream.isAutocommit));
    if (!isKeptOpen) await stream.close();
    return '{"type":"close"}';
  };
  const calls = requests.map((fields): (() => Promise<string>) => {
    if (fields.type === "close") return close;
    const response = storedSql.handle(fields);
    if (response !== undefined) return async () => response;
    const request = decodeRequest(fields, lookup);
    return () => stream.respond(request, memory);
  });
  const results: string[] = [];
  for (const call of calls) {
    try {
      results.push(`{"type":"ok","response":${await call()}}`);
    } catch (thrown) {
      const error = encodeError(thrown);
      memory.add(error.length);
      results.push(`{"type":"error","error":${error}}`);
    }
  }
  return { results, isKeptOpen };
}

/** The token may be `user:password`, and so may contain spaces. */
function credentialsOf(header: string | undefined): Credentials {
  const token = /^bearer (.+)/i.exec(header ?? "")?.[1];
  return token === undefined ? toCredentials(header, false) : { kind: "bearer", token };
}

async function readBody(
  request: IncomingMessage,
  bytesMax: number,
  memory: Allocation,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      bytes += chunk.length;
      if (bytes > bytesMax) {
        const hint = "nothing was executed; send smaller batches";
        throw new ReplicationError("TOO_LARGE", `the request exceeds ${bytesMax} bytes`, { hint });
      }
      memory.reserve(chunk.length * DECODED_FACTOR);
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  } finally {
    // Discards the rest of a refused body. Many clients read no response until they have sent it.
    request.resume();
  }
}

export function statusOf(error: unknown): number {
  if (error instanceof ReplicationError) return PROBLEMS[error.code].status;
  return error instanceof HranaError || sqliteCodeOf(error) !== undefined ? 400 : 500;
}
