import type { Duplex } from "node:stream";
import { type Deferred, deferred, InvariantViolation } from "../../base/index.js";
import type { Cancel, Clock, Logger, Random, Timers } from "../../runtime/index.js";
import type { Authenticator, Principal } from "../../service/index.js";
import {
  type NoticeListener,
  SQL_LIMITS,
  type Sql,
  type SqlAsker,
  type SqlNotice,
  type SqlResult,
  type SqlSession,
} from "../../session/index.js";
import { converse } from "./conversation.js";
import { type Frame, Frames } from "./frames.js";
import type { PostgresLimits } from "./limits.js";
import { errorResponse } from "./messages.js";
import type { SignedIn, Step, Welcome } from "./steps.js";

export interface ConnectionParts {
  readonly sql: Sql;
  readonly authenticator: Authenticator;
  /** Whether another node is the leader. */
  readonly isReplica: () => Promise<boolean>;
  /** Whether this node currently believes it is the leader. */
  readonly leads: () => boolean;
  readonly version: string;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly limits: PostgresLimits;
  readonly startedMs: number;
  readonly processId: number;
  readonly remote: string;
  /** Called once the client has authenticated. */
  readonly signedIn: () => void;
}

const NONCE_BYTES = 18;
/** Time the client gets to read the final response before the socket is destroyed. */
const FINISH_MS = 1_000;

/**
 * One PostgreSQL connection. Drives the protocol generator and performs its effects: socket I/O,
 * timers and calls to the SQL session.
 */
export class PostgresConnection {
  readonly #parts: ConnectionParts;
  readonly #stream: Duplex;
  readonly #frames = new Frames();
  readonly #session: SqlSession;
  readonly #listener: NoticeListener;
  readonly #results = new Map<number, Pick<SqlResult, "next" | "close">>();
  readonly secret: number;
  #lastResult = 0;
  #asker: SqlAsker | undefined;
  #principal: Principal | undefined;
  /** Output buffered until the next flush. */
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;
  #arrival: Deferred | undefined;
  #drain: Deferred | undefined;
  #stalledMs: number | undefined;
  #cancelLimit: Cancel = () => {};
  #unsubscribe: Cancel = () => {};
  #isInTransaction = false;
  #isAtRest = true;
  #isClosed = false;

  constructor(stream: Duplex, parts: ConnectionParts) {
    this.#stream = stream;
    this.#parts = parts;
    this.#session = parts.sql.openSession();
    this.#listener = parts.sql.notices.listener(() => this.#heard());
    this.secret = Buffer.from(parts.random.bytes(4)).readInt32BE();
    stream.on("data", (bytes: Buffer) => this.#arrived(bytes));
    stream.on("drain", () => this.#drained());
    for (const event of ["error", "end", "close"]) stream.on(event, () => this.close());
    void this.#run();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** True if no request is in flight and no transaction is open. */
  get isIdle(): boolean {
    return this.#isAtRest && !this.#isInTransaction;
  }

  /** Cancels the running statement. The connection stays open. */
  cancel(): void {
    if (!this.#isAtRest) this.#session.cancel("user");
  }

  /** Called periodically. Enforces the send timeout. */
  check(nowMs: number): void {
    const { stallTimeoutMs } = this.#parts.limits;
    if (this.#stalledMs !== undefined && nowMs - this.#stalledMs > stallTimeoutMs) this.close();
  }

  /** Sends a FATAL error and closes the connection. */
  stop(message = "terminating connection due to administrator command"): void {
    if (!this.#isClosed) this.#stream.write(errorResponse({ code: "57P01", message }, "FATAL"));
    this.close();
  }

  /** Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelLimit();
    this.#unsubscribe();
    this.#session.close();
    this.#listener.close();
    this.#drained();
    this.#arrival?.resolve();
    this.#stream.end();
    this.#parts.timers.after(FINISH_MS, () => this.#stream.destroy());
  }

  #arrived(bytes: Buffer): void {
    this.#frames.push(bytes);
    if (this.#frames.size >= this.#parts.limits.waitingBytesMax) this.#stream.pause();
    this.#arrival?.resolve();
  }

  async #run(): Promise<void> {
    try {
      const conversation = converse(this.#parts.limits);
      let next = conversation.next();
      while (!next.done && !this.#isClosed) {
        let answer: unknown;
        try {
          answer = this.#take(next.value);
          // Await only promises, so that synchronous effects add no latency.
          if (answer instanceof Promise) answer = await answer;
        } catch (error) {
          next = conversation.throw(error);
          continue;
        }
        next = conversation.next(answer);
      }
    } catch (error) {
      this.#surprise(error);
    }
    this.close();
  }

  /**
   * Logs an unexpected error and sends it as FATAL. An invariant violation also crashes the
   * process.
   */
  #surprise(error: unknown): void {
    if (this.#isClosed) return;
    if (error instanceof InvariantViolation)
      this.#parts.timers.soon(() => {
        throw error;
      });
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#parts.logger.log("error", "postgres_failed", "An SQL request failed unexpectedly", {
      reason,
    });
    const message = "internal error; see the server log for the cause";
    this.#stream.write(errorResponse({ code: "XX000", message }, "FATAL"));
  }

  #take(step: Step): unknown {
    const { authenticator, random, remote } = this.#parts;
    switch (step.kind) {
      case "read":
        return this.#read(step.isFirst, step.bytesMax);
      case "send":
        return this.#send(step.bytes);
      case "end":
        return this.#flush();
      case "challenge":
        return authenticator.required ? (authenticator.challenge(step.user) ?? "password") : "none";
      case "authenticate":
        return authenticator.authenticate(step.credentials, remote);
      case "prove":
        return step.challenge.prove(step.message, step.proof, remote);
      case "nonce":
        return Buffer.from(random.bytes(NONCE_BYTES)).toString("base64");
      case "signed-in":
        return this.#welcome(step.who);
      case "limit":
        return this.#limit(step.ms);
      case "rest":
        this.#isInTransaction = step.isInTransaction;
        this.#isAtRest = true;
        return this.#session.rest();
      default:
        return this.#ask(step);
    }
  }

  #ask(step: Exclude<Step, { readonly kind: "read" | "send" | "end" }>): unknown {
    switch (step.kind) {
      case "parse":
        return this.#session.parse(step.text);
      case "describe":
        return this.#session.describe(step.statement, step.types, this.#asking(step.settings));
      case "open":
        return this.#open(step);
      case "next":
        return (this.#results.get(step.result) as Pick<SqlResult, "next">).next(step.rowsMax);
      case "close":
        this.#results.get(step.result)?.close();
        return this.#results.delete(step.result);
      case "begin":
        return this.#session.begin();
      case "keep-snapshot":
        return this.#session.keepSnapshot();
      case "finish":
        return step.isCommit ? this.#session.commit() : this.#session.rollBack();
      case "listen":
        return this.#listener.listen(step.channels);
      case "notices":
        return step.until === "own" ? this.#ownNotices() : this.#awaitNotices();
      case "savepoint":
        return this.#session.savepoint();
      case "release":
        return this.#session.releaseSavepoint(step.savepoint);
      case "roll-back-to":
        return this.#session.rollBackTo(step.savepoint);
      case "leads":
        return this.#parts.leads();
      case "write":
        return this.#write(step);
      default:
        return undefined;
    }
  }

  #asking(settings: string): SqlAsker {
    return { ...(this.#asker as SqlAsker), settings, channels: this.#listener.channels };
  }

  async #write({ statement, given, settings }: Extract<Step, { readonly kind: "write" }>) {
    const { authenticator } = this.#parts;
    if (this.#principal !== undefined) authenticator.authorize(this.#principal, "write");
    const result = await this.#session.write(statement, given, this.#asking(settings));
    this.#lastResult += 1;
    this.#results.set(this.#lastResult, result);
    return { result: this.#lastResult, columns: result.columns, tag: result.tag };
  }

  async #open({ statement, given, settings }: Extract<Step, { readonly kind: "open" }>) {
    const result = await this.#session.open(statement, given, this.#asking(settings));
    this.#lastResult += 1;
    this.#results.set(this.#lastResult, result);
    const { columns, head, settingChanges } = result;
    return { result: this.#lastResult, columns, head, settingChanges };
  }

  async #welcome({ principal, user, database }: SignedIn): Promise<Welcome> {
    const { authenticator, isReplica, processId, signedIn, startedMs, version } = this.#parts;
    authenticator.authorize(principal, "read");
    signedIn();
    this.#principal = principal;
    this.#unsubscribe = authenticator
      .grantOf(principal)
      .onRevoked(({ message }) => this.stop(`terminating connection: ${message}`));
    const isBehind = await isReplica();
    this.#asker = { user, database, processId, isReplica: isBehind, startedMs, settings: "[]" };
    const [major = "0"] = version.split(".");
    const settings = new Map([
      ["server_version", version],
      ["server_version_num", String(Number(major) * 10_000)],
      ["in_hot_standby", isBehind ? "on" : "off"],
      ["default_transaction_read_only", isBehind ? "on" : "off"],
      ["transaction_read_only", isBehind ? "on" : "off"],
      ["session_authorization", user],
    ]);
    return { processId, secret: this.secret, settings };
  }

  #limit(ms: number): void {
    this.#cancelLimit();
    this.#cancelLimit =
      ms === 0 ? () => {} : this.#parts.timers.after(ms, () => this.#session.cancel("timeout"));
  }

  #read(isFirst: boolean, bytesMax: number): Frame | Promise<Frame> {
    const frame = this.#frames.take(isFirst, bytesMax);
    if (frame === undefined) return this.#awaitFrame(isFirst, bytesMax);
    const isAnswered = this.#isAtRest;
    this.#isAtRest = false;
    if (this.#stream.isPaused()) this.#stream.resume();
    // Flush the completed response first, because the next request may block on a lock.
    return isAnswered && this.#unsent.length > 0 ? this.#flush().then(() => frame) : frame;
  }

  async #awaitFrame(isFirst: boolean, bytesMax: number): Promise<Frame> {
    await this.#flush();
    for (;;) {
      if (this.#isClosed) throw new ConnectionEnded();
      // The message may have arrived during the flush.
      const frame = this.#frames.take(isFirst, bytesMax);
      if (frame !== undefined) {
        this.#isAtRest = false;
        return frame;
      }
      await this.#arrive();
    }
  }

  #heard(): void {
    const { lost } = this.#listener;
    // Disconnecting is the only way to tell a client that it missed notifications.
    if (lost !== undefined) this.stop(`terminating connection: notifications were missed: ${lost}`);
    this.#arrival?.resolve();
  }

  /**
   * Returns the pending notifications. Waits briefly for this session's own NOTIFY to be applied
   * locally, so that it is included.
   */
  async #ownNotices(): Promise<readonly SqlNotice[]> {
    const index = this.#session.notified?.index ?? 0;
    let isLate = false;
    const cancel = this.#parts.timers.after(SQL_LIMITS.ownNoticesMs, () => {
      isLate = true;
      this.#arrival?.resolve();
    });
    while (this.#listener.reached < index && !isLate && !this.#isClosed) await this.#arrive();
    cancel();
    return this.#listener.take();
  }

  async #awaitNotices(): Promise<readonly SqlNotice[]> {
    if (this.#frames.size === 0) await this.#flush();
    for (;;) {
      if (this.#isClosed || this.#frames.size > 0) return [];
      const notices = this.#listener.take();
      if (notices.length > 0) return notices;
      await this.#arrive();
    }
  }

  /** Waits until the client sends data or a notification arrives. */
  async #arrive(): Promise<void> {
    this.#arrival = deferred();
    if (this.#stream.isPaused()) this.#stream.resume();
    await this.#arrival.promise;
    this.#arrival = undefined;
  }

  #send(bytes: Uint8Array): undefined | Promise<void> {
    this.#unsent.push(bytes);
    this.#unsentBytes += bytes.length;
    return this.#unsentBytes < this.#parts.limits.sendBytes ? undefined : this.#flush();
  }

  /** Flushes buffered output and waits for the socket to drain. */
  async #flush(): Promise<void> {
    if (this.#unsent.length > 0 && !this.#isClosed) {
      const bytes = Buffer.concat(this.#unsent);
      this.#unsent = [];
      this.#unsentBytes = 0;
      if (!this.#stream.write(bytes)) {
        this.#drain ??= deferred();
        this.#stalledMs = this.#parts.clock.monotonicMs();
      }
    }
    await this.#drain?.promise;
  }

  #drained(): void {
    this.#stalledMs = undefined;
    this.#drain?.resolve();
    this.#drain = undefined;
  }
}

/** The client disconnected while the server was waiting for a message. */
class ConnectionEnded extends Error {}
