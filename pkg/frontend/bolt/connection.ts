import type { Duplex } from "node:stream";
import { BoundedQueue, type Deferred, deferred, InvariantViolation } from "../../base/index.js";
import type { Clock, Logger, Timers } from "../../runtime/index.js";
import type { ReplicationError } from "../../service/index.js";
import { Conversation, type ConversationParts } from "./conversation.js";
import { Dechunker, TOO_LARGE } from "./dechunker.js";
import { BoltError, toFailure } from "./failures.js";
import { isReset, readRequest } from "./requests.js";
import { agree, type BoltVersion, HELLO_BYTES, MAGIC, readChoice } from "./versions.js";

export interface ConnectionParts extends Omit<ConversationParts, "flush" | "onRevoked"> {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

type Waiting = Buffer | typeof TOO_LARGE;

/**
 * Headroom in the queue. The socket can only be paused between reads, and one 64 KiB read holds
 * fewer messages than this.
 */
const MESSAGES_PER_READ = 16_384;

/** Bolt's NOOP: an empty chunk between two messages. */
const SIGN_OF_LIFE = Buffer.alloc(2);

const UNFORESEEN = "Neo.DatabaseError.General.UnknownError";

/**
 * One Bolt connection: negotiates the version, reassembles messages, handles them in order, and
 * applies backpressure when the queue is full. RESET is detected on arrival, ahead of queued
 * messages.
 */
export class BoltConnection {
  readonly #parts: ConnectionParts;
  readonly #stream: Duplex;
  readonly #dechunker = new Dechunker();
  readonly #waiting: BoundedQueue<Waiting>;
  #waitingBytes = 0;
  /** Bytes received before the handshake completed. */
  #greeting = Buffer.alloc(0);
  #isChoosing = false;
  #conversation: Conversation | undefined;
  #isWorking = false;
  #hasFailed = false;
  #resets = 0;
  #heardMs: number;
  #sentMs: number;
  readonly #openedMs: number;
  /** When the send buffer filled up; undefined while the client keeps reading. */
  #stalledMs: number | undefined;
  #isClosed = false;
  #revoked: { readonly error: ReplicationError; readonly atMs: number } | undefined;
  #drain: Deferred | undefined;

  constructor(stream: Duplex, parts: ConnectionParts) {
    this.#stream = stream;
    this.#parts = parts;
    this.#waiting = new BoundedQueue(parts.limits.waitingMessagesMax + MESSAGES_PER_READ);
    this.#openedMs = parts.clock.monotonicMs();
    this.#heardMs = this.#openedMs;
    this.#sentMs = this.#openedMs;
    stream.on("data", (bytes: Buffer) => this.#read(bytes));
    stream.on("drain", () => this.#drained());
    stream.on("error", () => this.stop());
    stream.on("end", () => this.stop());
    stream.on("close", () => this.stop());
  }

  /** True if no request is in flight and no transaction or result is open. */
  get isIdle(): boolean {
    return !this.#isWorking && (this.#conversation?.isIdle ?? true);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Called periodically. Enforces the authentication, idle and send timeouts, and sends
   * keep-alives.
   */
  check(nowMs: number): void {
    const { signInTimeoutMs, idleTimeoutMs, stallTimeoutMs, signOfLifeMs } = this.#parts.limits;
    const isSignedIn = this.#revoked !== undefined || this.#conversation?.isSignedIn === true;
    const isLate = !isSignedIn && nowMs - this.#openedMs > signInTimeoutMs;
    const isSilent = !this.#isWorking && nowMs - this.#heardMs > idleTimeoutMs;
    const isStuck = this.#stalledMs !== undefined && nowMs - this.#stalledMs > stallTimeoutMs;
    const isWaitingForClient = !this.#isWorking || this.#drain !== undefined;
    const isRevoked = this.#revoked !== undefined && nowMs - this.#revoked.atMs > REVOKED_MS;
    if (isLate || isSilent || isStuck || (isRevoked && isWaitingForClient)) this.stop();
    else if (this.#isWorking && this.#drain === undefined && nowMs - this.#sentMs > signOfLifeMs)
      this.#hand(SIGN_OF_LIFE);
  }

  /** Closes the connection and rolls back its open transaction. Idempotent. */
  stop(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#drained();
    this.#stream.destroy();
    void this.#conversation?.close().catch((error: unknown) => this.#surprise(error));
  }

  /**
   * Rolls back at once. Bolt has no unsolicited messages, so a client with open work gets the error
   * as the response to its current or next request; an idle connection just closes.
   */
  #revoke(error: ReplicationError): void {
    this.#revoked = { error, atMs: this.#parts.clock.monotonicMs() };
    if (this.isIdle) this.stop();
    else void this.#conversation?.close().catch((cause: unknown) => this.#surprise(cause));
  }

  #read(bytes: Buffer): void {
    if (this.#isClosed || this.#stream.writableEnded) return;
    this.#heardMs = this.#parts.clock.monotonicMs();
    if (this.#conversation === undefined) this.#greet(bytes);
    else this.#take(bytes, this.#conversation);
  }

  #greet(bytes: Buffer): void {
    this.#greeting = Buffer.concat([this.#greeting, bytes]);
    const magic = this.#greeting.subarray(0, MAGIC.length);
    if (this.#isChoosing) this.#choose();
    else if (!magic.equals(MAGIC.subarray(0, magic.length))) this.stop();
    else if (this.#greeting.length >= HELLO_BYTES) this.#agree();
  }

  #agree(): void {
    const agreement = agree(this.#greeting.subarray(MAGIC.length, HELLO_BYTES));
    this.#greeting = this.#greeting.subarray(HELLO_BYTES);
    this.#stream.write(agreement.answer);
    if (agreement.kind === "none") this.#finish();
    else if (agreement.kind === "version") this.#start(agreement.version, this.#greeting);
    else {
      this.#isChoosing = true;
      this.#choose();
    }
  }

  #choose(): void {
    const choice = readChoice(this.#greeting);
    if (choice === null) this.stop();
    else if (choice !== undefined)
      this.#start(choice.version, this.#greeting.subarray(choice.size));
  }

  #start(version: BoltVersion, rest: Buffer): void {
    this.#greeting = Buffer.alloc(0);
    this.#conversation = new Conversation(version, {
      ...this.#parts,
      flush: () => this.#send(),
      onRevoked: (error) => this.#revoke(error),
    });
    if (rest.length > 0) this.#take(rest, this.#conversation);
  }

  #take(bytes: Buffer, conversation: Conversation): void {
    const { messageBytesMax, signInBytesMax } = this.#parts.limits;
    const largest = conversation.isSignedIn ? messageBytesMax : signInBytesMax;
    this.#dechunker.read(bytes, largest, (message) => {
      if (!this.#waiting.push(message)) return this.stop();
      if (message !== TOO_LARGE) {
        this.#waitingBytes += message.length;
        if (isReset(message)) this.#interrupt(conversation);
      }
    });
    if (this.#isFull) this.#stream.pause();
    if (!this.#isWorking) void this.#work(conversation);
  }

  get #isFull(): boolean {
    const { waitingMessagesMax, waitingBytesMax } = this.#parts.limits;
    return this.#waiting.length >= waitingMessagesMax || this.#waitingBytes >= waitingBytesMax;
  }

  /** Cancels the request in flight. Requests queued before the RESET get IGNORED. */
  #interrupt(conversation: Conversation): void {
    this.#resets += 1;
    if (this.#isWorking) void conversation.reset().catch((error: unknown) => this.#surprise(error));
  }

  async #work(conversation: Conversation): Promise<void> {
    this.#isWorking = true;
    // Flush early responses so that they do not wait for a slow request later in the pipeline.
    const cancel = this.#parts.timers.soon(() => this.#write());
    for (;;) {
      const message = this.#waiting.shift();
      if (message === undefined || this.#isClosed) break;
      if (message !== TOO_LARGE) this.#waitingBytes -= message.length;
      await this.#answer(message, conversation);
      const isLast = this.#waiting.length === 0;
      if (isLast || conversation.writer.length >= this.#parts.limits.sendBytes) await this.#send();
      if (!this.#isFull && this.#stream.isPaused()) this.#stream.resume();
    }
    cancel();
    this.#isWorking = false;
    if (this.#revoked !== undefined && conversation.isIdle) this.#finish();
  }

  async #answer(message: Waiting, conversation: Conversation): Promise<void> {
    if (message !== TOO_LARGE && isReset(message)) return this.#reset(conversation);
    if (this.#resets > 0) return conversation.ignored();
    try {
      if (message === TOO_LARGE) throw tooLarge(this.#parts.limits.messageBytesMax);
      const request = readRequest(message);
      if (request.name === "GOODBYE") return this.stop();
      if (this.#hasFailed) return conversation.ignored();
      // Let PULL and DISCARD through: the result's own error says whether its statement committed.
      const isOfResult = request.name === "PULL" || request.name === "DISCARD";
      if (this.#revoked !== undefined && !isOfResult) throw this.#revoked.error;
      await conversation.answer(request);
    } catch (error) {
      this.#fail(error, conversation);
    }
  }

  async #reset(conversation: Conversation): Promise<void> {
    try {
      await conversation.reset();
      this.#resets -= 1;
      this.#hasFailed = false;
      conversation.success();
    } catch (error) {
      this.#resets -= 1;
      this.#fail(error, conversation);
    }
  }

  #fail(error: unknown, conversation: Conversation): void {
    this.#hasFailed = true;
    let failure = toFailure(error);
    if (this.#revoked !== undefined && failure !== undefined && ABORTED.test(failure.code)) {
      const message = `${this.#revoked.error.message}. ${failure.message}`;
      failure = { code: "Neo.ClientError.Security.Unauthorized", message };
    }
    if (failure === undefined) this.#surprise(error);
    conversation.failure(
      failure ?? {
        code: UNFORESEEN,
        message: "internal error; see the server log for the cause",
      },
    );
    if (!conversation.isSignedIn) this.#finish();
  }

  /** Logs an unexpected error. An invariant violation also crashes the process. */
  #surprise(error: unknown): void {
    if (error instanceof InvariantViolation)
      this.#parts.timers.soon(() => {
        throw error;
      });
    this.#parts.logger.log("error", "bolt_failed", "A Bolt request failed unexpectedly", {
      reason: error instanceof Error ? (error.stack ?? error.message) : String(error),
    });
  }

  /** Flushes pending responses and closes the connection after a fatal error. */
  #finish(): void {
    if (this.#isClosed || this.#stream.writableEnded) return;
    const writer = this.#conversation?.writer;
    this.#stream.end(writer === undefined || writer.length === 0 ? undefined : writer.take());
    this.#stream.resume();
    this.#parts.timers.after(FINISH_MS, () => this.stop());
  }

  /** Flushes pending responses and waits for the socket to drain. */
  async #send(): Promise<void> {
    this.#write();
    await this.#drain?.promise;
  }

  #write(): void {
    const writer = this.#conversation?.writer;
    if (writer === undefined || writer.length === 0 || this.#stream.writableEnded) return;
    this.#hand(writer.take());
  }

  #hand(bytes: Buffer): void {
    this.#sentMs = this.#parts.clock.monotonicMs();
    if (this.#stream.write(bytes) || this.#isClosed || this.#drain !== undefined) return;
    this.#stalledMs = this.#sentMs;
    this.#drain = deferred();
  }

  #drained(): void {
    this.#stalledMs = undefined;
    this.#drain?.resolve();
    this.#drain = undefined;
  }
}

/** How long a revoked connection stays open for the request that receives the error. */
const REVOKED_MS = 2_000;

/** Status codes of requests that were aborted because their session closed. */
const ABORTED = /\.Transaction(Terminated|NotFound)$/;

/** Time the client gets to read the final response before the socket is destroyed. */
const FINISH_MS = 1_000;

function tooLarge(bytes: number): BoltError {
  return new BoltError(
    "Neo.ClientError.Request.Invalid",
    `the message is larger than ${bytes} bytes; send smaller batches, for example by splitting the list passed to UNWIND`,
  );
}
