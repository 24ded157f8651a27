import { existsSync } from "node:fs";
import { once, stringifyJson } from "../../pkg/base/index.ts";
import { messageOf } from "../../pkg/base/message-of.ts";
import { printable } from "../../pkg/base/printable.ts";
import { sh } from "../../pkg/base/shell.ts";
import { readText } from "../../pkg/config/read-text.ts";
import { FILES_DATA_DIR } from "../../pkg/data-dir/layout.ts";
import { isTransientCode } from "../../pkg/replication/errors.ts";
import {
  ADMIN_COMMANDS,
  type AdminArgs,
  type RoutedAction,
  routesOf,
} from "../../pkg/replication/requests.ts";
import { connectionReason } from "../../pkg/runtime/node/system-error.ts";
import { EXIT } from "../exit-codes.ts";
import {
  DEFAULT_ENDPOINT,
  type Endpoint,
  type LocalOptions,
  parseEndpoints,
  SOCKET_SCHEME,
} from "./endpoint.ts";
import { Failure } from "./failure.ts";
import { type RequestOptions, requestAt } from "./http-request.ts";
import { pathSegment } from "./path-segment.ts";

/** Default request timeout; after it the node counts as unreachable. */
const REQUEST_TIMEOUT_MS = 10_000;
/** Timeout for requests that scan or copy the whole store. */
export const SLOW_REQUEST_TIMEOUT_MS = 290_000;
/** Added to an admin command's timeout, so that the node's own error arrives first. */
const RESPONSE_MARGIN_MS = 3_000;
/** The time from SIGKILL until the writes of an application have settled. */
const STOP_MARGIN_MS = 5_000;
/** Limit for buffered responses. Snapshots are streamed and exempt. */
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;

const CA_FILE = "NORNICDB_CA_FILE";

export type Json = { readonly [name: string]: unknown };

type Environment = Readonly<Record<string, string | undefined>>;

export interface ClientOptions extends LocalOptions {
  readonly endpoint?: string | undefined;
  readonly token?: string | undefined;
  /** PEM file with the CA certificates that verify an https endpoint. */
  readonly caFile?: string | undefined;
  /** The name that the certificate must have, instead of the endpoint's host. */
  readonly tlsServerName?: string | undefined;
}

export interface CallOptions {
  readonly method?: "GET" | "POST" | "PATCH" | "DELETE";
  /** Sent as JSON. */
  readonly body?: Json;
  /** Statuses besides 2xx whose body is returned instead of thrown. */
  readonly alsoOk?: readonly number[];
  readonly timeoutMs?: number;
  /** The timeout is extended by the time that the cluster's application may take to stop. */
  readonly isMove?: boolean;
}

export type SendOptions = Pick<RequestOptions, "method" | "headers" | "body" | "signal">;

/** HTTP API client that tries the endpoints in order until one responds. */
export class Client {
  #endpoints: readonly Endpoint[];
  /** Replaces the endpoints by the socket of the local node, if there is one. */
  readonly #locate: () => Promise<void>;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #tls: Pick<RequestOptions, "trust" | "serverName">;
  /** The endpoint that responded; later requests stick to it. */
  #current: Endpoint | undefined;

  /** @throws Failure `USAGE` for an invalid URL list; ConfigError for an unreadable CA file */
  constructor(options: ClientOptions, env: Environment) {
    this.#endpoints = parseEndpoints(options.endpoint ?? env.NORNICDB_ENDPOINT ?? DEFAULT_ENDPOINT);
    this.#locate = once(async () => {
      if (!namesLocalNode(options, env)) return;
      const local = await (await import("./local-node.ts")).localEndpoint(options, env);
      if (local !== undefined) this.#endpoints = parseEndpoints(local);
    });
    const token = options.token ?? env.NORNICDB_TOKEN;
    this.#headers = token ? { authorization: authorization(token) } : {};
    const caFile = options.caFile ?? env[CA_FILE];
    const trust = caFile ? readText(caFile, options.caFile ? "--ca-file" : CA_FILE) : undefined;
    this.#tls = { trust, serverName: options.tlsServerName };
  }

  get endpoint(): string {
    return (this.#current ?? this.#endpoints[0])!.name;
  }

  async endpoints(): Promise<readonly string[]> {
    await this.#locate();
    return this.#endpoints.map(({ name }) => name);
  }

  async json(path: string, options: CallOptions = {}): Promise<Json> {
    return this.#requestAny(path, options, async (response, endpoint) => {
      const body = await bodyOf(response, endpoint);
      if (body === undefined) throw notNornicd(endpoint, `response to ${path}`);
      return body;
    });
  }

  /** Sends an admin command to its route. Undefined arguments are omitted. */
  admin<Action extends RoutedAction>(action: Action, args?: AdminArgs<Action>): Promise<Json> {
    const { method, url } = routesOf(action)[0]!;
    const timeoutMs = ADMIN_COMMANDS[action].timeoutMs + RESPONSE_MARGIN_MS;
    const given: Json = args ?? {};
    const path = url.replace(/:(\w+)/, (_, name) => pathSegment(String(given[name])));
    const fields = Object.entries(given).filter(
      ([name, value]) => value !== undefined && !url.includes(`:${name}`),
    );
    const isMove = ADMIN_COMMANDS[action].movesLeader !== undefined;
    if (method === "POST")
      return this.json(path, { method, body: Object.fromEntries(fields), timeoutMs, isMove });
    const query = new URLSearchParams(fields as [string, string][]);
    return this.json(query.size === 0 ? path : `${path}?${query}`, { timeoutMs });
  }

  /** A command that moves the leadership first waits for the application of `run` to stop. */
  async #applicationStopMs(endpoint: Endpoint): Promise<number> {
    const options = { timeoutMs: RESPONSE_MARGIN_MS };
    const status = this.#requestOne(endpoint, "/cluster/status", options, bodyOf);
    const { application } = Object(await status.catch(() => undefined));
    return application ? Number(application.stop_timeout_ms) + STOP_MARGIN_MS : 0;
  }

  /** Streams the response body; the caller must consume it. */
  async bytes(
    path: string,
    onHeaders?: (headers: Response["headers"]) => void,
  ): Promise<AsyncIterable<Uint8Array>> {
    const options = { timeoutMs: SLOW_REQUEST_TIMEOUT_MS };
    return this.#requestAny(path, options, async ({ body, headers }, endpoint) => {
      if (body === null) throw notNornicd(endpoint, `response to ${path}`);
      onHeaders?.(headers);
      return bytesOf(body, endpoint);
    });
  }

  /**
   * Sends a request to one endpoint only, and returns a response of any status. After a failure to
   * connect, the next request goes to the next endpoint.
   */
  async send(path: string, options: SendOptions): Promise<Response> {
    await this.#locate();
    const endpoint = this.#current ?? this.#endpoints[0]!;
    const headers = { ...this.#headers, ...options.headers };
    try {
      return await requestAt(endpoint, path, {
        ...options,
        headers,
        ...this.#tls,
        keepsAlive: true,
      });
    } catch (error) {
      const failure = unreachable(this.endpoint, networkReason(error), error);
      if (endpoint === (this.#current ?? this.#endpoints[0])) this.useNextEndpoint();
      throw failure;
    }
  }

  useNextEndpoint(): void {
    const at = this.#endpoints.indexOf(this.#current ?? this.#endpoints[0]!);
    this.#current = this.#endpoints[(at + 1) % this.#endpoints.length];
  }

  async #requestAny<T>(path: string, options: CallOptions, read: Read<T>): Promise<T> {
    await this.#locate();
    const failures: Failure[] = [];
    for (const endpoint of this.#current ? [this.#current] : this.#endpoints) {
      try {
        const result = await this.#requestOne(endpoint, path, options, read);
        this.#current = endpoint;
        return result;
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        if (error.exit !== EXIT.unreachable && error.exit !== EXIT.tryAgain) throw error;
        failures.push(error);
      }
    }
    const last = failures.findLast(({ exit }) => exit === EXIT.tryAgain) ?? failures.at(-1)!;
    throw last.withMessage(failures.map((failure) => failure.message).join("\n"));
  }

  /** The timeout also covers `read`, which consumes the response. */
  async #requestOne<T>(
    endpoint: Endpoint,
    path: string,
    options: CallOptions,
    read: Read<T>,
  ): Promise<T> {
    const abort = new AbortController();
    let limitMs = options.timeoutMs ?? REQUEST_TIMEOUT_MS;
    const timer = setTimeout(async () => {
      const moreMs = options.isMove ? await this.#applicationStopMs(endpoint) : 0;
      limitMs += moreMs;
      setTimeout(() => abort.abort(), moreMs).unref();
    }, limitMs);
    const at = endpoint.name;
    try {
      const response = await requestAt(endpoint, path, {
        method: options.method ?? "GET",
        headers: {
          ...this.#headers,
          ...(options.body ? { "content-type": "application/json" } : {}),
        },
        ...(options.body ? { body: stringifyJson(options.body) } : {}),
        signal: abort.signal,
        ...this.#tls,
      });
      // A node that is still starting refuses even its health route.
      const isRefusal = response.headers.get("content-type")?.includes("application/problem+json");
      if (response.ok || (options.alsoOk?.includes(response.status) && !isRefusal))
        return await read(response, at);
      throw problemFailure(at, path, response.status, await bodyOf(response, at));
    } catch (error) {
      if (abort.signal.aborted)
        throw unreachable(at, `no response within ${limitMs / 1_000} s`, error);
      throw error instanceof Failure ? error : unreachable(at, networkReason(error), error);
    } finally {
      clearTimeout(timer);
    }
  }
}

type Read<T> = (response: Response, endpoint: string) => Promise<T>;

/** Whether anything names a data directory. Only then are the node's settings loaded. */
function namesLocalNode({ endpoint, dataDir, config }: ClientOptions, env: Environment): boolean {
  if (endpoint !== undefined) return false;
  if (dataDir !== undefined) return true;
  if (env.NORNICDB_ENDPOINT !== undefined) return false;
  const { NORNICDB_SQLITE_FILE: file, NORNICDB_FILES: files } = env;
  const named = config ?? file ?? files ?? env.NORNICDB_DATA_DIR ?? env.NORNICDB_CONFIG;
  return named !== undefined || existsSync(FILES_DATA_DIR);
}

/** A bearer token cannot contain a colon, so a value with one is user:password. */
function authorization(token: string): string {
  return token.includes(":")
    ? `Basic ${Buffer.from(token, "utf8").toString("base64")}`
    : `Bearer ${token}`;
}

async function bodyOf(response: Response, endpoint: string): Promise<Json | undefined> {
  try {
    const body: unknown = JSON.parse(await textOf(response, endpoint));
    return typeof body === "object" && body !== null ? (body as Json) : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    if (error instanceof Failure) throw error;
    throw connectionLost(endpoint, error);
  }
}

/** Buffers the response body, up to a size limit. */
export async function textOf({ body }: Response, endpoint: string): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > RESPONSE_BYTES_MAX) {
      const message = `the response of ${endpoint} exceeds ${RESPONSE_BYTES_MAX} bytes`;
      throw new Failure(
        EXIT.failed,
        "NOT_OURS",
        message,
        "check that --endpoint points to a nornicd node",
      );
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}

async function* bytesOf(
  body: AsyncIterable<Uint8Array>,
  endpoint: string,
): AsyncGenerator<Uint8Array> {
  try {
    yield* body;
  } catch (error) {
    throw connectionLost(endpoint, error);
  }
}

function connectionLost(endpoint: string, cause: unknown): Failure {
  const reason = `the connection was lost during the response: ${networkReason(cause)}`;
  return unreachable(endpoint, reason, cause);
}

function networkReason(error: unknown): string {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  return (cause instanceof Error ? connectionReason(cause) : messageOf(cause)) || "no connection";
}

function unreachable(endpoint: string, reason: string, cause: unknown): Failure {
  const { code } = Object(cause) as { readonly code?: unknown };
  const isSocket = endpoint.startsWith(SOCKET_SCHEME);
  const isStopped = isSocket && (code === "ENOENT" || code === "ECONNREFUSED");
  const message = `${endpoint}: ${isStopped ? "no node listens on this socket" : reason}`;
  const next = isSocket ? SOCKET_HINT : (TLS_HINTS[String(code)] ?? UNREACHABLE_HINT);
  return new Failure(EXIT.unreachable, "UNREACHABLE", message, next, { cause });
}

const UNREACHABLE_HINT =
  "check that the node is running and that --endpoint is its HTTP address; for an application, set its NORNICDB_FILES or NORNICDB_SQLITE_FILE, or give it NORNICDB_ADMIN_ADDR; nornicctl doctor";
const SOCKET_HINT =
  "start the application, and run this as its user; nornicd and programs that open their own node need --endpoint; nornicctl doctor";
const CA_HINT = `pass the CA certificate with --ca-file or ${CA_FILE}`;

const TLS_HINTS: Readonly<Record<string, string>> = {
  DEPTH_ZERO_SELF_SIGNED_CERT: CA_HINT,
  SELF_SIGNED_CERT_IN_CHAIN: CA_HINT,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: CA_HINT,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: CA_HINT,
  ERR_TLS_CERT_ALTNAME_INVALID: "use a host name from the node's certificate in --endpoint",
  EPROTO: "the node may not use TLS: try --endpoint with http://",
};

function notNornicd(endpoint: string, unexpected: string): Failure {
  return new Failure(
    EXIT.failed,
    "NOT_OURS",
    `${endpoint} is not a nornicd node: unexpected ${unexpected}`,
    "set --endpoint to the HTTP address of a node",
  );
}

function problemFailure(at: string, path: string, status: number, body: Json | undefined): Failure {
  // The Hrana listener calls the detail `message`.
  const { code, detail = body?.message, hint, retryAfterMs, leader } = body ?? {};
  if (typeof code !== "string") {
    return notNornicd(at, status === 404 ? `response to ${path}` : `status ${status}`);
  }
  const isRetryable = isTransientCode(code) || retryAfterMs !== undefined;
  const { http } = Object(leader) as { readonly http?: unknown };
  const next =
    typeof http === "string"
      ? `retry on the leader: ${sh`--endpoint ${http}`}`
      : typeof hint === "string"
        ? printable(hint)
        : hintFor(code, isRetryable);
  return new Failure(
    isRetryable ? EXIT.tryAgain : EXIT.failed,
    printable(code),
    `${at}: ${printable(typeof detail === "string" ? detail : code)}`,
    next,
  );
}

/** Default hints, for errors to which the node attaches none. */
const HINTS: Readonly<Record<string, string>> = {
  INVALID: "correct the input and run the command again; nornicctl --help lists the options",
  TOO_LARGE: "send a smaller request",
  NOT_FOUND: "check the name or id: nornicctl status",
  CONFLICT: "check the node's mode and role: nornicctl status",
  READ_ONLY: "find out why writes are refused: nornicctl explain writes",
  STORAGE_FAILED: "on the node's machine: nornicctl doctor",
  COMMIT_UNKNOWN: "check whether it took effect before you retry: nornicctl status",
};

export function hintFor(code: string, isRetryable: boolean): string {
  if (code === "UNAUTHENTICATED" || code === "FORBIDDEN") {
    return "pass credentials with --token or NORNICDB_TOKEN: a token, or user:password";
  }
  if (code === "NO_LEADER" || code === "NO_QUORUM") {
    return "find the unreachable members: nornicctl explain leader";
  }
  if (code === "LAGGING" || code === "NO_STANDBY")
    return "find the cause of the lag: nornicctl explain lag";
  return isRetryable ? "run the command again in a moment" : (HINTS[code] ?? "nornicctl status");
}
