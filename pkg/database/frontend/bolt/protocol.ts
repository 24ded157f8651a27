import type { Clock } from "../../../runtime/index.ts";
import { MessageWriter, type Value, type ValueMap } from "../../../storage/values/index.ts";
import {
  type Authenticator,
  type Credentials,
  type Peer,
  type Principal,
  ReplicationError,
} from "../../service/index.ts";
import { type DatabaseName, type Failure, NEO4J_VERSION } from "../../session/index.ts";
import { BoltError, failureFields, invalidRequest } from "./failures.ts";
import type { BoltLimits } from "./limits.ts";
import { ALL_NOTIFICATIONS, notificationFilter } from "./notifications.ts";
import {
  type BoltRequest,
  checkRunInTransaction,
  mapField,
  type PullRequest,
  parsePullRequest,
  stringField,
  targetDatabase,
  transactionOptions,
} from "./requests.ts";
import type {
  QueryResult,
  QueryRunner,
  QuerySession,
  QuerySummary,
  RowBatch,
  TransactionOptions,
} from "./session.ts";
import { summaryFields } from "./summary.ts";
import { type BoltVersion, formatOf, isAtLeast } from "./versions.ts";

const SUCCESS = 0x70;
const IGNORED = 0x7e;
const FAILURE = 0x7f;

/** The official drivers reject a server whose agent string does not start with `Neo4j/`. */
const SERVER_NAME = `Neo4j/${NEO4J_VERSION}-nornicdb`;

/** A driver's receive timeout, in keep-alive intervals. After it, the driver tries another server. */
export const KEEP_ALIVES_PER_TIMEOUT = 6;

/** The connection hints in HELLO's response. */
function hintsOf({ keepAliveMs }: BoltLimits): ValueMap {
  const timeoutMs = Math.round(keepAliveMs * KEEP_ALIVES_PER_TIMEOUT);
  return new Map<string, Value>([
    ["telemetry.enabled", false],
    ["connection.recv_timeout_seconds", Math.ceil(timeoutMs / 1_000)],
  ]);
}

export interface BoltProtocolDeps {
  readonly runner: QueryRunner;
  readonly authenticator: Authenticator;
  readonly clock: Clock;
  readonly limits: BoltLimits;
  readonly connectionId: string;
  readonly remote: string;
  readonly peer: Peer;
  /** Flushes pending responses and waits for the socket to drain. */
  readonly flush: () => Promise<void>;
  /** Called when the credentials of the session are revoked. */
  readonly onRevoked: (error: ReplicationError) => void;
}

interface OpenResult {
  readonly result: QueryResult;
  /** When RUN was answered, on the monotonic clock. */
  readonly availableMs: number;
  rows: number;
}

/**
 * The Bolt state machine of one connection, after the handshake. Validates each request against the
 * current state and writes its response. Handles one request at a time.
 */
export class BoltProtocol {
  readonly #deps: BoltProtocolDeps;
  readonly #version: BoltVersion;
  #writer: MessageWriter;
  #agent = "";
  #isRouted = false;
  #format: { readonly elementIds: boolean; readonly utc: boolean };
  #session: QuerySession | undefined;
  #unsubscribe = () => {};
  /** Counts calls of `close`, which may come while a password is being verified. */
  #closes = 0;
  #hasHello = false;
  #inTransaction = false;
  #mode: TransactionOptions["mode"] = "write";
  #selected: DatabaseName = "neo4j";
  readonly #results = new Map<number, OpenResult>();
  #lastResult = -1;
  /**
   * True if a RESET discarded an open result; PULL and DISCARD then succeed with no rows. A driver
   * that closes a session may send RESET and then PULL, and reuse the connection for another
   * session without waiting. A FAILURE response to that PULL would reach the new session.
   */
  #resultWasReset = false;
  /** The connection's notification filter. The current transaction may override it with its own. */
  #connectionFilter = ALL_NOTIFICATIONS;
  #transactionFilter = ALL_NOTIFICATIONS;

  constructor(version: BoltVersion, deps: BoltProtocolDeps) {
    this.#deps = deps;
    this.#version = version;
    this.#format = formatOf(version, []);
    this.#writer = new MessageWriter(this.#format);
  }

  get writer(): MessageWriter {
    return this.#writer;
  }

  get isAuthenticated(): boolean {
    return this.#session !== undefined;
  }

  /** True if no transaction or result is open. */
  get isIdle(): boolean {
    return !this.#inTransaction && this.#results.size === 0;
  }

  /**
   * Executes one request and writes its response.
   * @throws an error for `toFailure` to translate; only RECORD messages may have been written by
   * then
   */
  async handle(request: BoltRequest): Promise<void> {
    switch (request.name) {
      case "HELLO":
        return this.#hello(request);
      case "LOGON":
        return this.#logon(request);
      case "LOGOFF":
        return this.#logoff();
      case "TELEMETRY":
        return this.success();
      case "ROUTE":
        return this.#route(request);
      case "BEGIN":
        return this.#begin(request);
      case "RUN":
        return this.#run(request);
      case "PULL":
        return this.#resultWasReset ? this.success() : this.#pull(parsePullRequest(request));
      case "DISCARD":
        return this.#resultWasReset ? this.success() : this.#discard(parsePullRequest(request));
      case "COMMIT":
        return this.#commit();
      case "ROLLBACK":
        return this.#rollback();
      case "GOODBYE":
      case "RESET":
        throw invalidRequest(`${request.name} is not allowed in the current connection state`);
    }
  }

  success(fields: ValueMap = new Map()): void {
    this.#writer.message(SUCCESS, [fields]);
  }

  ignored(): void {
    this.#writer.message(IGNORED, []);
  }

  failure(failure: Failure): void {
    this.#writer.message(FAILURE, [failureFields(failure, this.#version)]);
  }

  /** Cancels the running request and rolls back. May be called while a request is being handled. */
  async reset(): Promise<void> {
    await this.#session?.reset();
    this.#resultWasReset ||= this.#results.size > 0;
    this.#clearTransaction();
  }

  async close(): Promise<void> {
    this.#closes += 1;
    const session = this.#session;
    this.#session = undefined;
    this.#unsubscribe();
    await session?.close();
  }

  #clearTransaction(): void {
    this.#inTransaction = false;
    this.#results.clear();
  }

  async #hello(request: BoltRequest): Promise<void> {
    if (this.#hasHello) throw invalidRequest("HELLO was already sent");
    const extra = mapField(request, 0);
    const requestedPatches = extra.get("patch_bolt");
    const patches =
      Array.isArray(requestedPatches) && requestedPatches.includes("utc") ? ["utc"] : [];
    const hasPatches = !isAtLeast(this.#version, 5, 0) && patches.length > 0;
    this.#format = formatOf(this.#version, patches);
    this.#writer = new MessageWriter(this.#format);
    this.#agent = String(extra.get("user_agent") ?? "unknown").slice(0, 200);
    this.#isRouted = extra.get("routing") instanceof Map;
    if (!isAtLeast(this.#version, 5, 1)) await this.#openSession(extra);
    this.#hasHello = true;
    this.#connectionFilter = notificationFilter(extra, ALL_NOTIFICATIONS);
    const fields = new Map<string, Value>([
      ["server", SERVER_NAME],
      ["connection_id", this.#deps.connectionId],
      ["hints", hintsOf(this.#deps.limits)],
    ]);
    if (hasPatches) fields.set("patch_bolt", patches);
    if (isAtLeast(this.#version, 5, 7))
      fields.set("protocol_version", `${this.#version.major}.${this.#version.minor}`);
    this.success(fields);
  }

  async #logon(request: BoltRequest): Promise<void> {
    if (!this.#hasHello || !isAtLeast(this.#version, 5, 1))
      throw invalidRequest("LOGON requires Bolt 5.1 or later and must follow HELLO");
    if (this.#session !== undefined)
      throw invalidRequest("already authenticated; send LOGOFF before LOGON");
    await this.#openSession(mapField(request, 0));
    this.success();
  }

  async #logoff(): Promise<void> {
    this.#requireReady("LOGOFF");
    await this.close();
    this.success();
  }

  async #openSession(extra: ValueMap): Promise<void> {
    const { authenticator, onRevoked, remote, runner } = this.#deps;
    const closes = this.#closes;
    const principal = await this.#authenticate(extra);
    if (this.#closes !== closes) throw invalidRequest("the connection was closed");
    this.#session = runner.openSession({
      principal,
      agent: this.#agent,
      remote,
      connectionId: this.#deps.connectionId,
      isRouted: this.#isRouted,
      format: this.#format,
    });
    this.#unsubscribe = authenticator.grantOf(principal).onRevoked(onRevoked);
  }

  /** Rate limiting is a client error, not overload, so that drivers do not retry. */
  async #authenticate(extra: ValueMap): Promise<Principal> {
    const { authenticator, peer, remote } = this.#deps;
    try {
      const origin = { protocol: "bolt", address: remote };
      const principal = await authenticator.signIn(credentialsOf(extra), origin, peer);
      // A stored user may always change the password, so each statement is authorized instead.
      if (principal.stored === undefined)
        authenticator.authorize(principal, "read", () => ({ ...origin, action: "connect" }));
      return principal;
    } catch (error) {
      if (!(error instanceof ReplicationError) || error.code !== "OVERLOADED") throw error;
      throw new BoltError("Neo.ClientError.Security.AuthenticationRateLimit", error.message);
    }
  }

  /** Throws if a transaction or result is open. */
  #requireReady(name: string): QuerySession {
    const session = this.#requireSession(name);
    if (this.#inTransaction) throw invalidRequest(`${name} is not allowed inside a transaction`);
    if (this.#results.size > 0)
      throw invalidRequest(`${name} is not allowed until the open result is consumed or discarded`);
    return session;
  }

  #requireSession(name: string): QuerySession {
    if (this.#session !== undefined) return this.#session;
    throw new BoltError("Neo.ClientError.Security.Unauthorized", `${name} requires authentication`);
  }

  async #route(request: BoltRequest): Promise<void> {
    this.#requireReady("ROUTE");
    const context = mapField(request, 0);
    const extra = request.fields[2];
    const target = extra instanceof Map ? (extra as ValueMap) : new Map<string, Value>();
    const database = targetDatabase(target);
    const { writer, readers, routers = readers, ttlSeconds } = await this.#deps.runner.routes();
    const clientAddress = context.get("address");
    const own =
      readers.length === 0 && typeof clientAddress === "string" ? [clientAddress] : readers;
    // Drivers reject a routing table without readers or routers, so those lists fall back to the
    // address that the client used. An empty writer list only makes the driver refetch the table.
    const servers = [
      { role: "ROUTE", addresses: routers.length === 0 ? own : routers },
      { role: "READ", addresses: own },
      { role: "WRITE", addresses: readers.length === 0 ? own : writer === null ? [] : [writer] },
    ];
    const table = new Map<string, Value>([
      ["ttl", ttlSeconds],
      ["servers", servers.map((server) => new Map<string, Value>(Object.entries(server)))],
    ]);
    // Return a database name only if the driver sent one. Otherwise the driver does not cache the
    // routing table, asks its seed address for every session, and fails if that server is down.
    // BEGIN and RUN omit the name too: a session would adopt it, and have no routing table for it.
    if (target.get("db")) table.set("db", database);
    this.success(new Map([["rt", table]]));
  }

  async #begin(request: BoltRequest): Promise<void> {
    const session = this.#requireReady("BEGIN");
    const extra = mapField(request, 0);
    const options = transactionOptions(extra);
    await session.begin(options);
    this.#mode = options.mode;
    this.#selected = options.database;
    this.#transactionFilter = notificationFilter(extra, this.#connectionFilter);
    this.#inTransaction = true;
    this.#lastResult = -1;
    this.#resultWasReset = false;
    this.success();
  }

  async #run(request: BoltRequest): Promise<void> {
    const session = this.#inTransaction ? this.#requireSession("RUN") : this.#requireReady("RUN");
    const extra = this.#inTransaction ? null : mapField(request, 2);
    if (this.#results.size >= this.#deps.limits.openResultsMax)
      throw invalidRequest(`${this.#results.size} results are open; consume or discard some first`);
    if (extra === null) checkRunInTransaction(request, this.#mode);
    const options = extra && transactionOptions(extra);
    if (options !== null) this.#selected = options.database;
    if (extra !== null) this.#transactionFilter = notificationFilter(extra, this.#connectionFilter);
    const startMs = this.#deps.clock.monotonicMs();
    const result = await session.run(stringField(request, 0), mapField(request, 1), options);
    const availableMs = this.#deps.clock.monotonicMs();
    this.#lastResult = this.#inTransaction ? this.#lastResult + 1 : 0;
    this.#results.set(this.#lastResult, { result, availableMs, rows: 0 });
    this.#resultWasReset = false;
    const fields = new Map<string, Value>();
    fields.set("fields", result.columns);
    fields.set("t_first", Math.round(availableMs - startMs));
    if (this.#inTransaction) fields.set("qid", this.#lastResult);
    this.success(fields);
  }

  #open(pull: PullRequest): readonly [number, OpenResult] {
    const id = pull.result ?? this.#lastResult;
    const open = this.#results.get(id);
    if (open !== undefined) return [id, open];
    throw invalidRequest("no open result has this qid");
  }

  async #pull(pull: PullRequest): Promise<void> {
    const [id, open] = this.#open(pull);
    let remaining = pull.rows;
    while (remaining > 0) {
      const batch = await open.result.next(Math.min(remaining, this.#deps.limits.rowsPerBatch));
      const count = this.#write(batch);
      open.rows += count;
      remaining -= count;
      if (batch.summary !== undefined) return this.#end(id, open, batch.summary);
      if (this.#writer.length >= this.#deps.limits.sendBytes) await this.#deps.flush();
    }
    this.success(new Map([["has_more", true]]));
  }

  /** Writes one RECORD message per row and returns the number of rows. */
  #write({ rows }: RowBatch): number {
    if ("ends" in rows) {
      const { bytes, ends } = rows;
      for (const [at, end] of ends.entries())
        this.#writer.packedRecord(bytes.subarray(ends[at - 1] ?? 0, end));
      return ends.length;
    }
    for (const row of rows) this.#writer.record(row);
    return rows.length;
  }

  async #discard(pull: PullRequest): Promise<void> {
    const [id, open] = this.#open(pull);
    let remaining = pull.rows;
    if (remaining === Number.POSITIVE_INFINITY)
      return this.#end(id, open, await open.result.discard());
    while (remaining > 0) {
      const { rows, summary } = await open.result.next(
        Math.min(remaining, this.#deps.limits.rowsPerBatch),
      );
      remaining -= "ends" in rows ? rows.ends.length : rows.length;
      if (summary !== undefined) return this.#end(id, open, summary);
    }
    this.success(new Map([["has_more", true]]));
  }

  #end(id: number, { result, availableMs, rows }: OpenResult, summary: QuerySummary): void {
    this.#results.delete(id);
    const hasColumns = result.columns.length > 0;
    this.success(
      summaryFields(summary, {
        version: this.#version,
        database: this.#selected,
        hasColumns,
        isEmpty: rows === 0,
        consumedAfterMs: Math.round(this.#deps.clock.monotonicMs() - availableMs),
        filter: this.#transactionFilter,
      }),
    );
  }

  #requireTransaction(name: string): QuerySession {
    const session = this.#requireSession(name);
    if (this.#inTransaction) return session;
    throw invalidRequest(`${name} requires an open transaction; send BEGIN first`);
  }

  async #commit(): Promise<void> {
    const session = this.#requireTransaction("COMMIT");
    const bookmark = await session.commit();
    this.#clearTransaction();
    this.success(new Map([["bookmark", bookmark]]));
  }

  async #rollback(): Promise<void> {
    await this.#requireTransaction("ROLLBACK").rollback();
    this.#clearTransaction();
    this.success();
  }
}

/** @throws BoltError for an unsupported authentication scheme */
function credentialsOf(extra: ValueMap): Credentials {
  const text = (name: string) => {
    const value = extra.get(name);
    return typeof value === "string" ? value : "";
  };
  const scheme = text("scheme") || "none";
  if (scheme === "none") return { kind: "none" };
  if (scheme === "basic")
    return { kind: "basic", user: text("principal"), password: text("credentials") };
  if (scheme === "bearer") return { kind: "bearer", token: text("credentials") };
  throw new BoltError(
    "Neo.ClientError.Security.Unauthorized",
    `unsupported authentication scheme ${JSON.stringify(scheme.slice(0, 40))}; use basic or bearer`,
  );
}
