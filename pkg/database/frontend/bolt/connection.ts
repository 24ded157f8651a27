import type { Duplex } from "node:stream";
import { isError } from "../../../base/built-ins.ts";
import { BoundedQueue, InvariantViolation } from "../../../base/index.ts";
import type { RuntimeDeps } from "../../../runtime/index.ts";
import {
  isLargeRequest,
  type ReplicationError,
  type RequestMemory,
  reserveHeap,
} from "../../service/index.ts";
import { toFailure } from "../../session/index.ts";
import { Dechunker, TOO_LARGE } from "./dechunker.ts";
import { BoltError, invalidRequest } from "./failures.ts";
import { admitMessage, MessageMemory } from "./message-memory.ts";
import { messageSize } from "./message-size.ts";
import { BoltProtocol, type BoltProtocolDeps } from "./protocol.ts";
import { isReset, readRequest } from "./requests.ts";
import {
  type BoltVersion,
  HANDSHAKE_BYTES,
  MAGIC,
  negotiateVersion,
  readManifestChoice,
} from "./versions.ts";

export interface ConnectionDeps extends RuntimeDeps, Omit<BoltProtocolDeps, "flush" | "onRevoked"> {
  readonly memory?: RequestMemory | undefined;
}

type QueuedMessage = Buffer | typeof TOO_LARGE;

/**
 * Extra slots in the message queue beyond the limit at which the socket is paused. Messages that
 * were already read from the socket must still be queued, and one 64 KiB socket read holds fewer
 * messages than this.
 */
const MESSAGES_PER_READ = 16_384;

/** Bolt's NOOP: an empty chunk between two messages. */
const NOOP_CHUNK = Buffer.alloc(2);

const UNKNOWN_ERROR = "Neo.DatabaseError.General.UnknownError";

/**
 * One Bolt connection: negotiates the version, reassembles messages, handles them in order, and
 * applies backpressure when the queue is full. RESET is detected on arrival, ahead of queued
 * messages.
 */
export class BoltConnection {
  readonly #deps: ConnectionDeps;
  readonly #stream: Duplex;
  readonly #dechunker = new Dechunker();
  readonly #queue: BoundedQueue<QueuedMessage>;
  readonly #memory: MessageMemory | undefined;
  #queuedBytes = 0;
  /** Bytes received before the handshake completed. */
  #handshake = Buffer.alloc(0);
  #awaitsManifestChoice = false;
  #protocol: BoltProtocol | undefined;
  #isProcessing = false;
  #hasFailed = false;
  #pendingResets = 0;
  #lastReceivedMs: number;
  #lastSentMs: number;
  readonly #openedMs: number;
  /**
   * The time at which the send buffer became full, for the send timeout; undefined while the client
   * keeps reading.
   */
  #stalledSinceMs: number | undefined;
  #isClosed = false;
  #revoked: { readonly error: ReplicationError; readonly atMs: number } | undefined;
  #drain: PromiseWithResolvers<void> | undefined;

  constructor(stream: Duplex, deps: ConnectionDeps) {
    this.#stream = stream;
    this.#deps = deps;
    this.#memory = deps.memory && new MessageMemory(deps.memory);
    this.#queue = new BoundedQueue(deps.limits.waitingMessagesMax + MESSAGES_PER_READ);
    this.#openedMs = deps.clock.monotonicMs();
    this.#lastReceivedMs = this.#openedMs;
    this.#lastSentMs = this.#openedMs;
    stream.on("data", (bytes: Buffer) => this.#read(bytes));
    stream.on("drain", () => this.#onDrain());
    stream.on("error", () => this.stop());
    stream.on("end", () => this.stop());
    stream.on("close", () => this.stop());
  }

  /** True if no request is in flight and no transaction or result is open. */
  get isIdle(): boolean {
    return !this.#isProcessing && (this.#protocol?.isIdle ?? true);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Called periodically, to enforce timeouts and send keep-alives. */
  check(nowMs: number): void {
    const { authTimeoutMs, idleTimeoutMs, stallTimeoutMs, keepAliveMs } = this.#deps.limits;
    const isAuthenticated = this.#revoked !== undefined || this.#protocol?.isAuthenticated === true;
    const isAuthTimedOut = !isAuthenticated && nowMs - this.#openedMs > authTimeoutMs;
    const isIdleTimedOut = !this.#isProcessing && nowMs - this.#lastReceivedMs > idleTimeoutMs;
    const isSendTimedOut =
      this.#stalledSinceMs !== undefined && nowMs - this.#stalledSinceMs > stallTimeoutMs;
    const isWaitingForClient = !this.#isProcessing || this.#drain !== undefined;
    const isRevoked = this.#revoked !== undefined && nowMs - this.#revoked.atMs > REVOKED_MS;
    if (isAuthTimedOut || isIdleTimedOut || isSendTimedOut || (isRevoked && isWaitingForClient))
      this.stop();
    else if (
      this.#isProcessing &&
      this.#drain === undefined &&
      nowMs - this.#lastSentMs > keepAliveMs
    )
      this.#writeBytes(NOOP_CHUNK);
  }

  /** Closes the connection and rolls back its open transaction. Idempotent. */
  stop(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#memory?.close();
    this.#onDrain();
    this.#stream.destroy();
    void this.#protocol?.close().catch((error: unknown) => this.#handleUnexpected(error));
  }

  /**
   * Ends the session because its credentials were revoked, and rolls back at once. Bolt has no
   * unsolicited messages, so a client with open work gets the error as the response to its current
   * or next request; an idle connection just closes.
   */
  #revoke(error: ReplicationError): void {
    this.#revoked = { error, atMs: this.#deps.clock.monotonicMs() };
    if (this.isIdle) this.stop();
    else void this.#protocol?.close().catch((cause: unknown) => this.#handleUnexpected(cause));
  }

  #read(bytes: Buffer): void {
    if (this.#isClosed || this.#stream.writableEnded) return;
    this.#lastReceivedMs = this.#deps.clock.monotonicMs();
    if (this.#protocol === undefined) this.#readHandshake(bytes);
    else this.#enqueue(bytes, this.#protocol);
  }

  #readHandshake(bytes: Buffer): void {
    this.#handshake = Buffer.concat([this.#handshake, bytes]);
    const magic = this.#handshake.subarray(0, MAGIC.length);
    if (this.#awaitsManifestChoice) this.#readManifestChoice();
    else if (!magic.equals(MAGIC.subarray(0, magic.length))) this.stop();
    else if (this.#handshake.length >= HANDSHAKE_BYTES) this.#negotiate();
  }

  #negotiate(): void {
    const negotiation = negotiateVersion(this.#handshake.subarray(MAGIC.length, HANDSHAKE_BYTES));
    this.#handshake = this.#handshake.subarray(HANDSHAKE_BYTES);
    this.#stream.write(negotiation.response);
    if (negotiation.kind === "none") this.#closeGracefully();
    else if (negotiation.kind === "version") this.#start(negotiation.version, this.#handshake);
    else {
      this.#awaitsManifestChoice = true;
      this.#readManifestChoice();
    }
  }

  #readManifestChoice(): void {
    const choice = readManifestChoice(this.#handshake);
    if (choice === null) this.stop();
    else if (choice !== undefined)
      this.#start(choice.version, this.#handshake.subarray(choice.size));
  }

  #start(version: BoltVersion, rest: Buffer): void {
    this.#handshake = Buffer.alloc(0);
    this.#protocol = new BoltProtocol(version, {
      ...this.#deps,
      flush: () => this.#send(),
      onRevoked: (error) => this.#revoke(error),
    });
    if (rest.length > 0) this.#enqueue(rest, this.#protocol);
  }

  #enqueue(bytes: Buffer, protocol: BoltProtocol): void {
    const { messageBytesMax, preAuthBytesMax } = this.#deps.limits;
    const sizeLimit = protocol.isAuthenticated ? messageBytesMax : preAuthBytesMax;
    this.#dechunker.read(bytes, sizeLimit, (message) => {
      if (!this.#queue.push(message)) return this.stop();
      this.#memory?.onComplete(message === TOO_LARGE ? undefined : message);
      if (message !== TOO_LARGE) {
        this.#queuedBytes += message.length;
        if (isReset(message)) this.#interrupt(protocol);
      }
    });
    if (!this.#isClosed) this.#memory?.onProgress(this.#dechunker.size, sizeLimit, this.#resume);
    if (this.#isFull) this.#stream.pause();
    if (!this.#isProcessing) void this.#processQueue(protocol);
    // The size limit of pipelined requests depends on the outcome of authentication.
    if (this.#isProcessing && !protocol.isAuthenticated) this.#stream.pause();
  }

  readonly #resume = (): void => {
    if (!this.#isFull) this.#stream.resume();
  };

  get #isFull(): boolean {
    if (this.#memory?.isBlocked) return true;
    const { waitingMessagesMax, waitingBytesMax } = this.#deps.limits;
    return this.#queue.length >= waitingMessagesMax || this.#queuedBytes >= waitingBytesMax;
  }

  /** Cancels the request in flight. Requests queued before the RESET get IGNORED. */
  #interrupt(protocol: BoltProtocol): void {
    this.#pendingResets += 1;
    if (this.#isProcessing)
      void protocol.reset().catch((error: unknown) => this.#handleUnexpected(error));
  }

  async #processQueue(protocol: BoltProtocol): Promise<void> {
    this.#isProcessing = true;
    // Flush early responses so that they do not wait for a slow request later in the pipeline.
    const cancel = this.#deps.timers.soon(() => this.#write());
    for (;;) {
      const message = this.#queue.shift();
      if (message === undefined || this.#isClosed) break;
      if (message !== TOO_LARGE) this.#queuedBytes -= message.length;
      await this.#handleMessage(message, protocol);
      const isLast = this.#queue.length === 0;
      if (isLast || protocol.writer.length >= this.#deps.limits.sendBytes) await this.#send();
      const mayRead = !this.#isFull && (protocol.isAuthenticated || this.#queue.length === 0);
      if (mayRead && this.#stream.isPaused()) this.#stream.resume();
    }
    cancel();
    this.#memory?.onIdle();
    this.#isProcessing = false;
    if (this.#revoked !== undefined && protocol.isIdle) this.#closeGracefully();
  }

  async #handleMessage(message: QueuedMessage, protocol: BoltProtocol): Promise<void> {
    const reservation = message === TOO_LARGE ? undefined : this.#memory?.dequeue(message);
    if (message !== TOO_LARGE && isReset(message)) return this.#reset(protocol);
    if (this.#pendingResets > 0) return protocol.ignored();
    let release: (() => void) | undefined;
    try {
      if (message === TOO_LARGE) throw tooLarge(this.#deps.limits.messageBytesMax);
      if (!protocol.isAuthenticated) checkValues(message, this.#deps.limits.preAuthValuesMax);
      if (reservation !== undefined) {
        if (this.#hasFailed) return protocol.ignored();
        // A RESET must be seen while this message waits or runs.
        this.#resume();
        await admitMessage(reservation, message);
        if (this.#isClosed || this.#pendingResets > 0) return protocol.ignored();
      } else if (this.#memory === undefined && isLargeRequest(message, messageSize)) {
        if (this.#hasFailed) return protocol.ignored();
        release = reserveHeap(messageSize(message));
      }
      const request = readRequest(message);
      if (request.name === "GOODBYE") return this.stop();
      if (this.#hasFailed) return protocol.ignored();
      // After credentials are revoked, PULL and DISCARD still run, so that their error tells the
      // client whether the statement committed.
      const isResultRequest = request.name === "PULL" || request.name === "DISCARD";
      if (this.#revoked !== undefined && !isResultRequest) throw this.#revoked.error;
      await protocol.handle(request);
    } catch (error) {
      this.#fail(error, protocol);
    } finally {
      release?.();
    }
  }

  async #reset(protocol: BoltProtocol): Promise<void> {
    try {
      await protocol.reset();
      this.#pendingResets -= 1;
      this.#hasFailed = false;
      protocol.success();
    } catch (error) {
      this.#pendingResets -= 1;
      this.#fail(error, protocol);
    }
  }

  #fail(error: unknown, protocol: BoltProtocol): void {
    this.#hasFailed = true;
    let failure = toFailure(error);
    if (this.#revoked !== undefined && failure !== undefined && ABORTED.test(failure.code)) {
      const message = `${this.#revoked.error.message}. ${failure.message}`;
      failure = { code: "Neo.ClientError.Security.Unauthorized", message };
    }
    if (failure === undefined) this.#handleUnexpected(error);
    protocol.failure(
      failure ?? {
        code: UNKNOWN_ERROR,
        message: "internal error; see the server log for the cause",
      },
    );
    if (!protocol.isAuthenticated) this.#closeGracefully();
  }

  /** Logs an unexpected error. An invariant violation also crashes the process. */
  #handleUnexpected(error: unknown): void {
    if (error instanceof InvariantViolation)
      this.#deps.timers.soon(() => {
        throw error;
      });
    this.#deps.logger.log("error", "bolt_failed", "A Bolt request failed unexpectedly", {
      reason: isError(error) ? (error.stack ?? error.message) : String(error),
    });
  }

  /** Flushes pending responses and closes the connection after a fatal error. */
  #closeGracefully(): void {
    if (this.#isClosed || this.#stream.writableEnded) return;
    const writer = this.#protocol?.writer;
    this.#stream.end(writer === undefined || writer.length === 0 ? undefined : writer.take());
    while (this.#queue.length > 0) this.#queue.shift();
    this.#stream.resume();
    this.#deps.timers.after(LINGER_MS, () => this.stop());
  }

  /** Flushes pending responses and waits for the socket to drain. */
  async #send(): Promise<void> {
    this.#write();
    await this.#drain?.promise;
  }

  #write(): void {
    const writer = this.#protocol?.writer;
    if (writer === undefined || writer.length === 0 || this.#stream.writableEnded) return;
    this.#writeBytes(writer.take());
  }

  #writeBytes(bytes: Buffer): void {
    this.#lastSentMs = this.#deps.clock.monotonicMs();
    if (this.#stream.write(bytes) || this.#isClosed || this.#drain !== undefined) return;
    this.#stalledSinceMs = this.#lastSentMs;
    this.#drain = Promise.withResolvers<void>();
  }

  #onDrain(): void {
    this.#stalledSinceMs = undefined;
    this.#drain?.resolve();
    this.#drain = undefined;
  }
}

/**
 * How long a connection stays open after its credentials are revoked, so that the client's next
 * request can receive the error.
 */
const REVOKED_MS = 2_000;

/** Status codes of requests that were aborted because their session closed. */
const ABORTED = /\.Transaction(Terminated|NotFound)$/;

/** Time the client gets to read the final response before the socket is destroyed. */
const LINGER_MS = 1_000;

function checkValues(message: Buffer, valuesMax: number): void {
  if (messageSize(message).items > valuesMax)
    throw invalidRequest(`a message before authentication has more than ${valuesMax} values`);
}

function tooLarge(bytes: number): BoltError {
  return new BoltError(
    "Neo.ClientError.Request.Invalid",
    `the message is larger than ${bytes} bytes; send smaller batches, for example by splitting the list passed to UNWIND`,
  );
}
