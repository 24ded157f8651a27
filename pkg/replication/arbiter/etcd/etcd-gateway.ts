import { messageOf } from "../../../base/message-of.ts";
import type { HttpClient, Timers, TlsOptions } from "../../../runtime/index.ts";
import { ArbiterError, type ArbiterErrorCode } from "../../ports/index.ts";
import { ARBITER_LIMITS } from "../limits.ts";

export interface EtcdLogin {
  readonly user: string;
  readonly password: string;
}

export interface EtcdGatewayDeps {
  readonly http: HttpClient;
  readonly timers: Timers;
  /** `host:port` of the client port of each member. */
  readonly addresses: readonly string[];
  /** Enables HTTPS. */
  readonly tls?: TlsOptions | undefined;
  readonly login?: EtcdLogin | undefined;
  /** Timeout of one request. */
  readonly timeoutMs: number;
  /** Opens a connection for each request. */
  readonly isNewConnection?: boolean | undefined;
}

export interface EtcdValue {
  readonly value: string;
  readonly modRevision: string;
  /** The etcd lease id; `0` if the key has no lease. */
  readonly lease: string;
}

export interface EtcdReadResult {
  readonly values: readonly (EtcdValue | undefined)[];
  readonly revision: string;
}

/** The key range `[from, to)`, watched after `revision`. */
export interface EtcdRange {
  readonly from: string;
  readonly to: string;
  readonly revision: string;
}

export interface EtcdPut {
  readonly key: string;
  readonly value: string;
  readonly lease?: string | undefined;
}

export interface EtcdTransaction {
  /**
   * The transaction's conditions: each key must still have this revision. `0` means that the key is
   * absent.
   */
  readonly unchanged: readonly { readonly key: string; readonly modRevision: string }[];
  readonly puts: readonly EtcdPut[];
  readonly deletes: readonly string[];
}

/** gRPC status codes. */
const GRPC = { invalid: 3, notFound: 5, denied: 7, exhausted: 8, unauthenticated: 16 } as const;
const NO_LOGIN =
  /authentication failed|user name is empty|authentication is not enabled|CommonName/;
/**
 * Matches etcd's errors for a stale auth token. A signed token embeds the auth revision, so any
 * change of users or roles invalidates the token.
 */
const STALE_TOKEN = /auth token|auth: revision|auth store is old/;
/**
 * Matches the `RESOURCE_EXHAUSTED` error of an etcd member that lags in applying entries. Another
 * member may still serve the request.
 */
const BUSY = /too many requests/;
const REASON_CHARACTERS_MAX = 300;

const NO_GATEWAY =
  "no JSON gateway answers here: NORNICDB_CLUSTER_HA_ARBITER_ADDR must name etcd's HTTP address " +
  "(listen-client-http-urls where that is set), and etcd's configuration file needs " +
  "enable-grpc-gateway: true before version 3.5";

/** etcd error messages, each with the configuration change that fixes it. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [
    /CommonName of client/,
    "with a login, etcd rejects client certificates that have a CommonName: give the nodes " +
      "certificates with names in subjectAltName only",
  ],
  [
    /authentication is not enabled/,
    "this etcd has authentication disabled: remove NORNICDB_CLUSTER_HA_ARBITER_AUTH",
  ],
  [
    /user name is empty/,
    "this etcd requires a login: set NORNICDB_CLUSTER_HA_ARBITER_AUTH to user:password",
  ],
  [/database space exceeded/, "compact and defragment etcd, then run etcdctl alarm disarm"],
  [/authentication failed/, "check NORNICDB_CLUSTER_HA_ARBITER_AUTH"],
];

interface ResponseBody {
  readonly [key: string]: unknown;
}

/** A minimal etcd v3 client (KV, lease, watch and auth) over the JSON gateway. */
export class EtcdGateway {
  readonly #deps: EtcdGatewayDeps;
  #memberIndex = 0;
  #token: string | undefined;
  /** The unanswered login request to each member. */
  readonly #logins = new Map<number, Promise<string>>();

  constructor(deps: EtcdGatewayDeps) {
    this.#deps = deps;
  }

  /** Switches to the next etcd member. */
  rotate(): void {
    this.#memberIndex = (this.#memberIndex + 1) % this.#deps.addresses.length;
  }

  /** A client of the current member that shares neither connections nor a token with this one. */
  newSession(): EtcdGateway {
    const session = new EtcdGateway({ ...this.#deps, isNewConnection: true });
    session.#memberIndex = this.#memberIndex;
    return session;
  }

  get members(): number {
    return this.#deps.addresses.length;
  }

  /** A linearizable read of all keys at one revision. */
  async read(keys: readonly string[]): Promise<EtcdReadResult> {
    const success = keys.map((key) => ({ request_range: { key: base64(key) } }));
    const { responses, header } = await this.#call("kv/txn", { success });
    const ranges = listOf(responses).map((one) => recordOf(recordOf(one).response_range));
    return {
      values: keys.map((_key, at) => toValue(listOf(ranges[at]?.kvs)[0])),
      revision: requiredString(recordOf(header).revision, "kv/txn: revision"),
    };
  }

  /** @returns false if a comparison failed, in which case nothing was changed */
  async change({ unchanged, puts, deletes }: EtcdTransaction): Promise<boolean> {
    const compare = unchanged.map(({ key, modRevision }) => ({
      key: base64(key),
      target: "MOD",
      result: "EQUAL",
      mod_revision: modRevision,
    }));
    const success = [
      ...puts.map(({ key, value, lease }) => ({
        request_put: { key: base64(key), value: base64(value), lease: lease ?? "0" },
      })),
      ...deletes.map((key) => ({ request_delete_range: { key: base64(key) } })),
    ];
    const { succeeded } = await this.#call("kv/txn", { compare, success });
    return succeeded === true;
  }

  async grant(ttlSeconds: number): Promise<string> {
    const { ID } = await this.#call("lease/grant", { TTL: String(ttlSeconds), ID: "0" });
    return requiredString(ID, "lease/grant: ID");
  }

  /** @returns the remaining TTL in seconds; 0 if the lease has expired */
  async keepAlive(lease: string): Promise<number> {
    const { result } = await this.#call("lease/keepalive", { ID: lease });
    return Number(recordOf(result).TTL ?? 0);
  }

  async revoke(lease: string): Promise<void> {
    await this.#call("lease/revoke", { ID: lease });
  }

  /** Calls `onChange` for each change in the key range after `revision`. */
  async watch(range: EtcdRange, onChange: () => void, signal: AbortSignal): Promise<void> {
    const start_revision = String(BigInt(range.revision) + 1n);
    const ends = { key: base64(range.from), range_end: base64(range.to) };
    const token = await this.#login();
    const request = this.#request("watch", { create_request: { ...ends, start_revision } }, token);
    try {
      await this.#deps.http.follow({ ...request, signal }, (line) => {
        const { result, error } = recordOf(parse(line));
        const { canceled, cancel_reason, events } = recordOf(result);
        if (error !== undefined || canceled === true) {
          const reason = sanitize(String(recordOf(error).message ?? cancel_reason ?? ""));
          throw new ArbiterError("UNREACHABLE", `etcd: the watch was cancelled: ${reason}`);
        }
        if (listOf(events).length > 0) onChange();
      });
    } catch (error) {
      if (!signal.aborted) this.#token = undefined;
      throw error;
    }
  }

  async #call(path: string, body: object): Promise<ResponseBody> {
    const token = await this.#login();
    try {
      return await this.#send(path, body, token);
    } catch (error) {
      if (token === undefined || !isStaleToken(error)) throw error;
      if (this.#token === token) this.#token = undefined;
      return this.#send(path, body, await this.#login());
    }
  }

  /**
   * Returns the token, and logs in if there is none. Callers share one login, which outlasts their
   * timeouts: etcd hashes the password even for an abandoned request, so retries would overload it.
   */
  async #login(): Promise<string | undefined> {
    const { login, timers, timeoutMs, isNewConnection } = this.#deps;
    if (login === undefined || this.#token !== undefined) return this.#token;
    const member = this.#memberIndex;
    const pending =
      this.#logins.get(member) ??
      this.#authenticate(login).finally(() => this.#logins.delete(member));
    this.#logins.set(member, pending);
    // A rehearsal's session has no later call that could use the token.
    if (isNewConnection) return pending;
    return new Promise((resolve, reject) => {
      const cancel = timers.after(timeoutMs, () => {
        const address = this.#deps.addresses[member];
        reject(new ArbiterError("UNREACHABLE", `etcd at ${address}: no response to the login yet`));
      });
      pending.then(resolve, reject).finally(cancel);
    });
  }

  async #authenticate({ user, password }: EtcdLogin): Promise<string> {
    const { token } = await this.#send("auth/authenticate", { name: user, password }, undefined, {
      timeoutMs: Math.max(this.#deps.timeoutMs, ARBITER_LIMITS.loginMs),
      // A dead pooled connection would block all callers for that long.
      isNewConnection: true,
    });
    this.#token = requiredString(token, "auth/authenticate: token");
    return this.#token;
  }

  #request(path: string, body: object, token: string | undefined) {
    const { addresses, tls, timeoutMs, isNewConnection } = this.#deps;
    return {
      method: "POST" as const,
      url: `${tls === undefined ? "http" : "https"}://${addresses[this.#memberIndex]}/v3/${path}`,
      headers: token === undefined ? {} : { authorization: token },
      body: JSON.stringify(body),
      tls,
      timeoutMs,
      isNewConnection,
      responseBytesMax: ARBITER_LIMITS.answerBytesMax,
    };
  }

  async #send(
    path: string,
    body: object,
    token: string | undefined,
    options?: Pick<EtcdGatewayDeps, "timeoutMs" | "isNewConnection">,
  ): Promise<ResponseBody> {
    const request = { ...this.#request(path, body, token), ...options };
    const response = await this.#deps.http.send(request).catch((cause: unknown) => {
      const detail = messageOf(cause);
      // A gRPC-only port responds in HTTP/2, which fails to parse as HTTP/1.1.
      const reason = detail.startsWith("Parse Error") ? `${NO_GATEWAY} (${detail})` : detail;
      throw new ArbiterError("UNREACHABLE", `etcd at ${request.url}: ${reason}`, { cause });
    });
    const fields = recordOf(parse(response.text.split("\n")[0] ?? ""));
    const failure = fields.error;
    if (response.status === 200 && failure === undefined) return fields;
    const inStream = recordOf(failure);
    // Streams report `grpc_code` in etcd 3.4 and 3.5, and `code` in 3.6. Errors raised before gRPC
    // are plain text.
    const code = Number(inStream.grpc_code ?? inStream.code ?? fields.code ?? Number.NaN);
    const detail = sanitize(String(inStream.message ?? fields.message ?? failure ?? response.text));
    const remedy =
      response.status === 404 ? NO_GATEWAY : REMEDIES.find(([of]) => of.test(detail))?.[1];
    const reason = [`HTTP ${response.status} ${detail}`.trim(), remedy].filter(Boolean).join("; ");
    throw new EtcdError(code, `etcd at ${request.url}: ${reason}`);
  }
}

export class EtcdError extends ArbiterError {
  readonly grpcCode: number;

  constructor(grpcCode: number, message: string) {
    super(codeOf(grpcCode, message), message);
    this.grpcCode = grpcCode;
  }

  /** The request named an etcd lease that has expired; it had no effect. */
  get leaseGone(): boolean {
    return this.grpcCode === GRPC.notFound;
  }
}

function codeOf(grpcCode: number, message: string): ArbiterErrorCode {
  if (grpcCode === GRPC.denied || grpcCode === GRPC.unauthenticated) return "REFUSED";
  if (BUSY.test(message)) return "UNREACHABLE";
  if (grpcCode === GRPC.exhausted || NO_LOGIN.test(message)) return "REFUSED";
  return grpcCode === GRPC.invalid ? "INVALID" : "UNREACHABLE";
}

function isStaleToken(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return error.grpcCode === GRPC.unauthenticated || STALE_TOKEN.test(error.message);
}

/** Sanitizes a message to one printable line of bounded length. */
function sanitize(text: string): string {
  return text
    .replace(/\p{C}+/gu, " ")
    .trim()
    .slice(0, REASON_CHARACTERS_MAX);
}

function base64(text: string): string {
  return Buffer.from(text, "utf8").toString("base64");
}

function toValue(kv: unknown): EtcdValue | undefined {
  if (kv === undefined) return undefined;
  const { value, mod_revision, lease } = recordOf(kv);
  return {
    value: Buffer.from(String(value ?? ""), "base64").toString("utf8"),
    modRevision: requiredString(mod_revision, "kv/txn: mod_revision"),
    lease: String(lease ?? "0"),
  };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function recordOf(value: unknown): ResponseBody {
  return typeof value === "object" && value !== null ? (value as ResponseBody) : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function requiredString(value: unknown, field: string): string {
  if (typeof value === "string" && value !== "") return value;
  throw new ArbiterError("INVALID", `etcd's response lacks ${field}; is this etcd's client port?`);
}
