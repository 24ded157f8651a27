import type { IncomingMessage } from "node:http";
import type { WebSocket } from "ws";
import type { Credentials } from "../admin/auth/authentication.ts";
import type { Client } from "../admin/listeners/access.ts";
import { jsonSize } from "../admin/memory/json-size.ts";
import { messageOf } from "../base/message-of.ts";
import { type ErrorCode, ReplicationError } from "../replication/errors.ts";
import type { Cancel } from "../runtime/index.ts";
import { invalid } from "../sqlite/errors.ts";
import { admitMessage } from "./admission.ts";
import type { HranaContext } from "./context.ts";
import { Allocation, DECODED_FACTOR } from "./memory.ts";
import { asFields, asInteger, asString, type Fields, isAbsent } from "./requests.ts";
import { encodeError, shuttingDown } from "./responses.ts";
import { SocketSender } from "./socket-sender.ts";
import { SocketStreams } from "./socket-streams.ts";

/** RFC 6455, sections 5.2 and 7.4. */
const FRAME_HEADER_BYTES_MAX = 14;
const REASON_BYTES_MAX = 123;
const POLICY_VIOLATION = 1008;
const CLOSE_CODES: Partial<Record<ErrorCode, number>> = {
  SHUTTING_DOWN: 1001,
  INVALID: 1002,
  TOO_LARGE: 1009,
  OVERLOADED: 1013,
};
/** The promises and closures of a queued request. */
const REQUEST_BYTES = 1024;

/** One connection of Hrana over WebSocket. */
export class SocketSession {
  readonly #context: HranaContext;
  readonly #socket: WebSocket;
  readonly #upgrade: IncomingMessage;
  readonly #sender: SocketSender;
  /** What `ws` has buffered of incomplete messages. */
  readonly #incoming: Allocation;
  #signedIn: { readonly client: Client; readonly streams: SocketStreams } | undefined;
  /** Requests may follow `hello` before it is answered. */
  #dispatched: Promise<void> = Promise.resolve();
  #pending = 0;
  #pendingBytes = 0;
  #hasMessage = false;
  #isEnded = false;
  #cancelReceiveTimeout: Cancel | undefined;
  #cancelRevocation: Cancel | undefined;

  constructor(context: HranaContext, socket: WebSocket, upgrade: IncomingMessage) {
    const { timers, limits } = context;
    this.#context = context;
    this.#socket = socket;
    this.#upgrade = upgrade;
    this.#sender = new SocketSender(context, socket, upgrade.socket);
    this.#incoming = new Allocation(context);
    this.#cancelReceiveTimeout = timers.after(limits.headersTimeoutMs, () => socket.terminate());
    upgrade.socket.prependListener("data", (chunk: Buffer) => this.#onData(chunk.length));
    socket.on("message", (data: Buffer, isBinary) => this.#onMessage(data, isBinary));
    socket.on("pong", (data) => this.#consume(data));
    socket.on("ping", (data) => {
      this.#consume(data);
      if (socket.bufferedAmount === 0) socket.pong(data);
    });
    socket.on("error", () => this.#end());
    socket.on("close", () => this.#end());
  }

  /** During a shutdown, closes the connection unless a response or a transaction is outstanding. */
  closeIfIdle(): void {
    const { isClosing, keepsTransactions } = this.#context;
    if (!isClosing || this.#pending > 0) return;
    if (!keepsTransactions || !this.#signedIn?.streams.hasTransaction) this.#fail(shuttingDown());
  }

  #onData(bytes: number): void {
    if (this.#isEnded) return;
    const { timers, limits } = this.#context;
    try {
      this.#incoming.reserve(bytes);
      if (!this.#hasMessage && this.#incoming.bytes > limits.helloBytesMax)
        throw new ReplicationError("TOO_LARGE", `hello exceeds ${limits.helloBytesMax} bytes`);
      if (this.#incoming.bytes <= limits.chunkBytes) return;
      this.#cancelReceiveTimeout ??= timers.after(limits.requestTimeoutMs, () =>
        this.#socket.terminate(),
      );
    } catch (error) {
      this.#fail(error);
    }
  }

  #consume(payload: Buffer): void {
    this.#incoming.release(payload.length + FRAME_HEADER_BYTES_MAX);
  }

  #onMessage(data: Buffer, isBinary: boolean): void {
    if (this.#isEnded) return;
    const { length } = data;
    this.#hasMessage = true;
    this.#consume(data);
    this.#cancelReceiveTimeout?.();
    this.#cancelReceiveTimeout = undefined;
    const memory = new Allocation(this.#context);
    memory.add(REQUEST_BYTES + length * DECODED_FACTOR);
    this.#countPending(1, length);
    const finish = (): void => {
      memory.release();
      this.#countPending(-1, -length);
      this.closeIfIdle();
    };
    this.#dispatched = this.#dispatched.then(async () => {
      let sent: Promise<void> = Promise.resolve();
      try {
        if (this.#isEnded) return;
        if (isBinary) throw invalid("messages must be text frames with JSON");
        if (this.#signedIn === undefined) this.#checkHello(data);
        const message = admitMessage(this.#context, data, memory);
        if (message.type === "hello") await this.#hello(message);
        else sent = this.#request(message, memory);
      } catch (error) {
        this.#fail(error);
      } finally {
        void sent.then(finish);
      }
    });
  }

  #countPending(requests: number, bytes: number): void {
    const { socketRequestsMax, bodyBytesMax } = this.#context.limits;
    this.#pending += requests;
    this.#pendingBytes += bytes;
    if (this.#pending >= socketRequestsMax || this.#pendingBytes >= bodyBytesMax)
      this.#socket.pause();
    else if (this.#socket.isPaused) this.#socket.resume();
  }

  #checkHello(data: Buffer): void {
    const { helloValuesMax } = this.#context.limits;
    const { containers, items } = jsonSize(data);
    if (containers + items > helloValuesMax)
      throw new ReplicationError("TOO_LARGE", `hello has more than ${helloValuesMax} values`);
  }

  async #hello({ jwt }: Fields): Promise<void> {
    const credentials: Credentials = isAbsent(jwt)
      ? { kind: "none" }
      : { kind: "bearer", token: asString(jwt, "jwt") };
    try {
      const client = await this.#context.access.signIn(this.#upgrade, credentials);
      if (this.#isEnded) return;
      if (this.#signedIn === undefined) {
        const streams = new SocketStreams(this.#context, client, this.#sender);
        this.#signedIn = { client, streams };
        this.#cancelRevocation = client.grant.onRevoked((error) => this.#fail(error));
      } else if (this.#signedIn.client.principal !== client.principal) {
        throw new ReplicationError(
          "FORBIDDEN",
          "a connection cannot change its token: connect again",
        );
      }
    } catch (error) {
      await this.#sender.send(`{"type":"hello_error","error":${encodeError(error)}}`);
      throw error;
    }
    await this.#sender.send('{"type":"hello_ok"}');
  }

  #request({ type, request_id, request }: Fields, memory: Allocation): Promise<void> {
    if (type !== "request") throw invalid("the type of a message must be hello or request");
    if (this.#signedIn === undefined) throw invalid("the first message must be hello");
    const id = asInteger(request_id, "request_id");
    return this.#signedIn.streams.handle(asFields(request, "request"), memory).then(
      (response) =>
        this.#sender.send(`{"type":"response_ok","request_id":${id},"response":${response}}`),
      (error) =>
        this.#sender.send(
          `{"type":"response_error","request_id":${id},"error":${encodeError(error)}}`,
        ),
    );
  }

  #fail(error: unknown): void {
    if (this.#isEnded) return;
    this.#end();
    const code = error instanceof ReplicationError ? CLOSE_CODES[error.code] : undefined;
    const reason = messageOf(error)
      .replace(/[^ -~]/g, "?")
      .slice(0, REASON_BYTES_MAX);
    this.#socket.close(code ?? POLICY_VIOLATION, reason);
    // `ws` would go on buffering messages until the client confirms, so further input is discarded.
    this.#upgrade.socket.removeAllListeners("data").resume().end();
  }

  #end(): void {
    this.#isEnded = true;
    this.#cancelReceiveTimeout?.();
    this.#cancelRevocation?.();
    this.#signedIn?.streams.close();
    this.#incoming.release();
  }
}
