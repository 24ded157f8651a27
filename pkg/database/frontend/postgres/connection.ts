import type { Duplex } from "node:stream";
import { isError } from "../../../base/built-ins.ts";
import { InvariantViolation } from "../../../base/index.ts";
import type { Cancel, Random, RuntimeDeps } from "../../../runtime/index.ts";
import {
  type Authenticator,
  MEMORY_LIMITS,
  mayWrite,
  type Peer,
  type RequestMemory,
} from "../../service/index.ts";
import {
  type NoticeListener,
  READ_CONSISTENCY,
  SQL_LIMITS,
  type Sql,
  type SqlClient,
  type SqlNotice,
  type SqlRows,
  type SqlSession,
} from "../../session/sql/index.ts";
import type { TerminateReason } from "../../txn/index.ts";
import type { AuthenticatedClient, Effect, StartupInfo } from "./effects.ts";
import { type Frame, FrameDecoder } from "./frames.ts";
import type { PostgresLimits } from "./limits.ts";
import { checkValues, MessageMemory } from "./message-memory.ts";
import { errorResponse } from "./messages.ts";
import { runProtocol } from "./protocol.ts";

/** What all connections of a server share. */
export interface SharedDeps extends RuntimeDeps {
  readonly sql: Sql;
  readonly authenticator: Authenticator;
  /** Resolves to true if another node is the leader, so that reads on this node may be stale. */
  readonly isReplica: () => Promise<boolean>;
  /** Whether this node currently believes it is the leader. */
  readonly isLeader: () => boolean;
  /** The PostgreSQL version reported to clients. */
  readonly version: string;
  readonly random: Random;
  /** Absent if the node has no memory budget. */
  readonly memory?: RequestMemory | undefined;
}

export interface ConnectionDeps extends SharedDeps {
  readonly limits: PostgresLimits;
  readonly startedMs: number;
  readonly processId: number;
  readonly remote: string;
  readonly peer?: Peer;
  readonly endpoints?: SqlClient["socket"];
  /** Called once the client has authenticated. */
  readonly onAuthenticated: () => void;
}

const NONCE_BYTES = 18;
/** Time the client gets to read the final response before the socket is destroyed. */
const LINGER_MS = 1_000;

/** One connection. Performs the effects that the protocol yields. */
export class PostgresConnection {
  readonly #deps: ConnectionDeps;
  readonly #stream: Duplex;
  readonly #frames = new FrameDecoder();
  readonly #memory: MessageMemory | undefined;
  /** The socket is paused at this many buffered bytes, unless a larger message is awaited. */
  readonly #waitingBytesMax: number;
  /** Undefined until the client has authenticated. */
  #opened: SqlSession | undefined;
  readonly #listener: NoticeListener;
  readonly #results = new Map<number, SqlRows>();
  readonly secret: number;
  #lastResult = 0;
  /** Output buffered until the next flush. */
  #output: Uint8Array[] = [];
  #outputBytes = 0;
  #wakeup: PromiseWithResolvers<void> | undefined;
  #drain: PromiseWithResolvers<void> | undefined;
  #stalledSinceMs: number | undefined;
  #unsubscribe: Cancel = () => {};
  #isInTransaction = false;
  #isReadyForQuery = true;
  #isClosed = false;

  constructor(stream: Duplex, deps: ConnectionDeps) {
    this.#stream = stream;
    this.#deps = deps;
    this.#memory = deps.memory && new MessageMemory(deps.memory);
    this.#waitingBytesMax = deps.memory ? MEMORY_LIMITS.smallBytes : deps.limits.waitingBytesMax;
    this.#listener = deps.sql.notices.listener(() => this.#onNotification());
    this.secret = Buffer.from(deps.random.bytes(4)).readInt32BE();
    stream.on("data", (bytes: Buffer) => this.#onData(bytes));
    stream.on("drain", () => this.#onDrain());
    for (const event of ["error", "end", "close"]) stream.on(event, () => this.close());
    void this.#run();
  }

  get #session(): SqlSession {
    if (this.#opened === undefined) throw new InvariantViolation("the client is not authenticated");
    return this.#opened;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** True if no request is in flight and no transaction is open. */
  get isIdle(): boolean {
    return this.#isReadyForQuery && !this.#isInTransaction;
  }

  /** Cancels the running statement. The connection stays open. */
  cancel(): void {
    if (!this.#isReadyForQuery) this.#opened?.cancel("user");
  }

  /** Called periodically. Enforces the send timeout. */
  check(nowMs: number): void {
    const { stallTimeoutMs } = this.#deps.limits;
    if (this.#stalledSinceMs !== undefined && nowMs - this.#stalledSinceMs > stallTimeoutMs)
      this.close();
  }

  /** Sends a FATAL error and closes the connection. */
  stop(message = "terminating connection due to administrator command", code = "57P01"): void {
    if (!this.#isClosed) this.#stream.write(errorResponse({ code, message }, "FATAL"));
    this.close();
  }

  #terminate(reason: TerminateReason): void {
    if (reason === "user") this.stop();
    else if (reason === "lock_lost")
      this.stop(
        "terminating connection because its advisory locks were lost: the leader changed or was unreachable",
      );
    else if (this.#isInTransaction)
      this.stop("terminating connection due to idle-in-transaction timeout", "25P03");
    else this.stop("terminating connection due to idle-session timeout", "57P05");
  }

  /** Closes the connection. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#memory?.release();
    this.#unsubscribe();
    this.#opened?.close();
    this.#listener.close();
    this.#onDrain();
    this.#wakeup?.resolve();
    this.#stream.end();
    this.#deps.timers.after(LINGER_MS, () => this.#stream.destroy());
  }

  #onData(bytes: Buffer): void {
    this.#frames.push(bytes);
    if (this.#frames.size >= this.#waitingBytesMax) this.#stream.pause();
    this.#wakeup?.resolve();
  }

  async #run(): Promise<void> {
    try {
      const protocol = runProtocol(this.#deps.limits);
      let next = protocol.next();
      while (!next.done && !this.#isClosed) {
        let result: unknown;
        try {
          result = this.#perform(next.value);
          // Await only promises, so that synchronous effects add no latency.
          if (result instanceof Promise) result = await result;
        } catch (error) {
          next = protocol.throw(error);
          continue;
        }
        next = protocol.next(result);
      }
    } catch (error) {
      this.#handleUnexpected(error);
    }
    this.close();
  }

  #handleUnexpected(error: unknown): void {
    if (this.#isClosed) return;
    if (error instanceof InvariantViolation)
      this.#deps.timers.soon(() => {
        throw error;
      });
    const reason = isError(error) ? (error.stack ?? error.message) : String(error);
    this.#deps.logger.log("error", "postgres_failed", "An SQL request failed unexpectedly", {
      reason,
    });
    const message = "internal error; see the server log for the cause";
    this.#stream.write(errorResponse({ code: "XX000", message }, "FATAL"));
  }

  #perform(effect: Effect): unknown {
    const { authenticator, peer, random, remote } = this.#deps;
    switch (effect.kind) {
      case "read":
        return this.#read(effect.isFirst, effect.bytesMax);
      case "read-buffered":
        return this.#frames.take(false, effect.bytesMax);
      case "admit":
        checkValues(effect.content, this.#deps.memory);
        return this.#memory?.admit(effect.content, effect.isSql);
      case "copy-progress":
        return this.#memory?.onCopyProgress(effect.bytes, this.#deps.limits.waitingBytesMax);
      case "send":
        return this.#send(effect.bytes);
      case "end":
        return this.#flush();
      case "challenge":
        return effect.isAnonymous && !authenticator.required
          ? "anonymous"
          : authenticator.challenge(effect.user);
      case "authenticate":
        return authenticator.signIn(effect.credentials, { protocol: "sql", address: remote }, peer);
      case "prove":
        return effect.challenge.prove(effect.message, effect.proof, remote);
      case "nonce":
        return Buffer.from(random.bytes(NONCE_BYTES)).toString("base64");
      case "authenticated":
        return this.#completeStartup(effect.client);
      case "start-statement":
        return this.#session.startStatement(effect.text, effect.timeoutMs);
      case "end-statement":
        return this.#session.endStatement(effect.isFailed);
      case "status":
        return this.#session.setStatus(effect.applicationName, effect.isAborted);
      case "warnings":
        return this.#session.takeWarnings();
      case "idle":
        this.#memory?.release();
        this.#isInTransaction = effect.isInTransaction;
        this.#isReadyForQuery = true;
        return this.#session.idle(effect.timeoutMs);
      default:
        return this.#performOnSession(effect);
    }
  }

  #performOnSession(effect: Exclude<Effect, { readonly kind: "read" | "send" | "end" }>): unknown {
    switch (effect.kind) {
      case "parse":
        return this.#session.parse(effect.text);
      case "describe":
        return this.#session.describe(effect.statement, effect.settings);
      case "lock-tables":
        return this.#session.lockTables(effect.statement, effect.settings);
      case "unlock-all":
        return this.#session.unlockAll();
      case "abort":
        return this.#session.abort();
      case "open":
        return this.#open(effect);
      case "next":
        return (this.#results.get(effect.result) as SqlRows).next(effect.rowsMax);
      case "close":
        this.#results.get(effect.result)?.close();
        return this.#results.delete(effect.result);
      case "begin":
        return this.#session.begin();
      case "keep-snapshot":
        return this.#session.keepSnapshot(effect);
      case "finish":
        return effect.isCommit ? this.#session.commit() : this.#session.rollBack();
      case "listen":
        return this.#listener.listen(effect.channels);
      case "notices":
        return effect.until === "own" ? this.#ownNotifications() : this.#awaitNotifications();
      case "savepoint":
        return this.#session.savepoint();
      case "release":
        return this.#session.releaseSavepoint(effect.savepoint);
      case "roll-back-to":
        return this.#session.rollBackTo(effect.savepoint);
      case "is-leader":
        return this.#deps.isLeader();
      case "write":
        return this.#write(effect);
      default:
        return undefined;
    }
  }

  async #write({ statement, given, settings }: Effect & { readonly kind: "open" | "write" }) {
    const { result, rows } = await this.#session.write(statement, given, settings);
    const { columns, tag, settingChanges = [] } = result;
    return { result: this.#register(rows), columns, tag, settingChanges };
  }

  async #open({ statement, given, settings }: Effect & { readonly kind: "open" | "write" }) {
    const { result, rows } = await this.#session.open(statement, given, settings);
    const { columns, head, settingChanges } = result;
    return { result: this.#register(rows), columns, head, settingChanges };
  }

  /** @returns the handle by which the protocol fetches the rows */
  #register(rows: SqlRows): number {
    this.#lastResult += 1;
    this.#results.set(this.#lastResult, rows);
    return this.#lastResult;
  }

  async #completeStartup({ principal, user, database }: AuthenticatedClient): Promise<StartupInfo> {
    const { authenticator, isReplica, processId, onAuthenticated, startedMs, version } = this.#deps;
    const request = { protocol: "sql", address: this.#deps.remote, action: "connect" };
    authenticator.authorize(principal, "read", () => request);
    onAuthenticated();
    this.#unsubscribe = authenticator
      .grantOf(principal)
      .onRevoked(({ message }) => this.stop(`terminating connection: ${message}`));
    const isStandby = await isReplica();
    if (this.#isClosed) throw new ConnectionEnded();
    this.#opened = this.#deps.sql.openSession({
      user,
      database,
      processId,
      startedMs,
      address: this.#deps.remote,
      viewer: {
        user: authenticator.required || principal.stored ? principal.name : "",
        origin: { protocol: "sql", address: this.#deps.remote },
        get isAdmin() {
          return principal.role === "admin";
        },
      },
      channels: () => this.#listener.channels,
      socket: this.#deps.endpoints,
      role: () => (principal.role === "admin" ? "admin" : mayWrite(principal) ? "write" : "read"),
      authorizeWrite: () =>
        authenticator.authorize(principal, "write", () => ({ ...request, action: "write" })),
      onTerminate: (reason) => this.#terminate(reason),
    });
    const [major = "0"] = version.split(".");
    const settings = new Map([
      ["server_version", version],
      ["server_version_num", String(Number(major) * 10_000)],
      ["in_hot_standby", isStandby ? "on" : "off"],
      ["default_transaction_read_only", isStandby ? "on" : "off"],
      ["transaction_read_only", isStandby ? "on" : "off"],
      ["session_authorization", user],
      [READ_CONSISTENCY, this.#deps.sql.readLevel],
    ]);
    return { processId, secret: this.secret, settings };
  }

  #read(isFirst: boolean, bytesMax: number): Frame | Promise<Frame> {
    const frame = this.#frames.take(isFirst, bytesMax);
    if (frame === undefined) return this.#awaitFrame(isFirst, bytesMax);
    const isResponseComplete = this.#isReadyForQuery;
    this.#onRequest();
    if (this.#stream.isPaused() && this.#frames.size < this.#waitingBytesMax) this.#stream.resume();
    // Flush the completed response first, because the next request may block on a lock.
    return isResponseComplete && this.#output.length > 0 ? this.#flush().then(() => frame) : frame;
  }

  async #awaitFrame(isFirst: boolean, bytesMax: number): Promise<Frame> {
    await this.#flush();
    for (;;) {
      if (this.#isClosed) throw new ConnectionEnded();
      // Check the input buffer before waiting: the next message may have arrived during the flush.
      const frame = this.#frames.take(isFirst, bytesMax);
      if (frame !== undefined) {
        this.#onRequest();
        return frame;
      }
      const reserving = isFirst ? undefined : this.#memory?.receive(this.#frames.awaitedSize);
      await (reserving ?? this.#awaitWakeup());
    }
  }

  #onRequest(): void {
    if (this.#isReadyForQuery) this.#opened?.resume();
    this.#isReadyForQuery = false;
  }

  #onNotification(): void {
    const { lost } = this.#listener;
    // Disconnecting is the only way to tell a client that it missed notifications.
    if (lost !== undefined) this.stop(`terminating connection: notifications were missed: ${lost}`);
    this.#wakeup?.resolve();
  }

  /**
   * Returns the pending notifications. Waits briefly for this session's own NOTIFY to be applied
   * locally, so that it is included.
   */
  async #ownNotifications(): Promise<readonly SqlNotice[]> {
    const index = this.#session.notified?.index ?? 0;
    let isTimedOut = false;
    const cancel = this.#deps.timers.after(SQL_LIMITS.ownNoticesMs, () => {
      isTimedOut = true;
      this.#wakeup?.resolve();
    });
    while (this.#listener.reached < index && !isTimedOut && !this.#isClosed)
      await this.#awaitWakeup();
    cancel();
    return this.#listener.take();
  }

  async #awaitNotifications(): Promise<readonly SqlNotice[]> {
    if (this.#frames.size === 0) await this.#flush();
    for (;;) {
      if (this.#isClosed || this.#frames.size > 0) return [];
      const notices = this.#listener.take();
      if (notices.length > 0) return notices;
      await this.#awaitWakeup();
    }
  }

  /** Waits until the client sends data or a notification arrives. */
  async #awaitWakeup(): Promise<void> {
    this.#wakeup = Promise.withResolvers<void>();
    if (this.#stream.isPaused()) this.#stream.resume();
    await this.#wakeup.promise;
    this.#wakeup = undefined;
  }

  #send(bytes: Uint8Array): undefined | Promise<void> {
    this.#output.push(bytes);
    this.#outputBytes += bytes.length;
    return this.#outputBytes < this.#deps.limits.sendBytes ? undefined : this.#flush();
  }

  /** Flushes buffered output and waits for the socket to drain. */
  async #flush(): Promise<void> {
    if (this.#output.length > 0 && !this.#isClosed) {
      const bytes = Buffer.concat(this.#output);
      this.#output = [];
      this.#outputBytes = 0;
      if (!this.#stream.write(bytes)) {
        this.#drain ??= Promise.withResolvers<void>();
        this.#stalledSinceMs = this.#deps.clock.monotonicMs();
      }
    }
    await this.#drain?.promise;
  }

  #onDrain(): void {
    this.#stalledSinceMs = undefined;
    this.#drain?.resolve();
    this.#drain = undefined;
  }
}

/** The client disconnected while the server was waiting for a message. */
class ConnectionEnded extends Error {}
