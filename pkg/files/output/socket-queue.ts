import { AsyncResource } from "node:async_hooks";
import { Socket } from "node:net";
import type { Cancel } from "../../runtime/index.ts";
import { systemError } from "../../runtime/node/system-error.ts";
import { nextTick, repeatInBackground, systemTimers } from "../../runtime/node/time.ts";
import { OUTPUT_LIMITS } from "./limits.ts";
import type { OutputLink, Waiter } from "./link.ts";

export type Callback = (error?: Error | null) => void;

export interface Chunk {
  readonly chunk: string | Uint8Array;
  readonly encoding: string;
}

/** @returns an error number, if any */
type Close = (callback?: () => void) => number | undefined;

/** The members of Node's stream handles and sockets that are no public interface. */
export interface StreamHandle {
  /** Below TLS. */
  readonly _parentWrap?: Socket | null;
  close: Close;
  reset?: Close;
  readStop(): void;
}

export interface SocketInternals extends Socket {
  readonly encrypted?: boolean;
  readonly _secureEstablished?: boolean;
  readonly _isStdio?: boolean;
  ssl?: unknown;
  _handle: StreamHandle | null;
  /** `bytesWritten` counts it. */
  _pendingData: unknown;
  _unrefTimer(): void;
  _writeGeneric(isVector: boolean, data: unknown, encoding: string, callback: Callback): void;
}

export const { _writeGeneric: writeNow } = Socket.prototype as SocketInternals;

/**
 * HO-3: the held output of one connection. It acts as a part of the kernel's send buffer: a write
 * completes when it is accepted, and is still sent if the application then destroys the socket.
 */
export class SocketQueue implements Waiter {
  /** Set when TLS has taken over the connection, and waits for the completion of a write. */
  acceptsWrites = true;
  readonly #link: OutputLink;
  readonly #socket: SocketInternals;
  readonly #handle: StreamHandle;
  readonly #chunks: (Chunk & { readonly ticket: number })[] = [];
  /** Including those of the write in flight. A string counts its characters, as in `Writable`. */
  #bytes = 0;
  #lastTicket = 0;
  #passedTicket = 0;
  /** TLS takes one write at a time. */
  #isWriting = false;
  readonly #onDrained: Callback[] = [];
  readonly #onSent: { readonly ticket: number; readonly callback: Callback }[] = [];
  /** Why held output was dropped. */
  #error: Error | undefined;
  /** The last write was not accepted, and its callback waits. */
  #pending: "large" | "before handshake" | undefined;
  #closeHandle: (() => void) | undefined;
  #cancelLinger: Cancel | undefined;

  constructor(link: OutputLink, socket: SocketInternals, handle: StreamHandle) {
    this.#link = link;
    this.#socket = socket;
    this.#handle = handle;
    const { close, reset } = handle;
    handle.close = (callback) => this.#close(close, callback);
    if (reset !== undefined) handle.reset = (callback) => this.#close(reset, callback);
  }

  get isEmpty(): boolean {
    return !this.#isWriting && this.#passedTicket >= this.#lastTicket;
  }

  write(chunks: readonly Chunk[], callback: Callback): void {
    const socket = this.#socket;
    const ticket = this.#hold();
    for (const { chunk } of chunks) this.#bytes += chunk.length;
    if (socket.encrypted && !socket._secureEstablished) this.#pending = "before handshake";
    else if (this.#bytes > OUTPUT_LIMITS.socketBytesMax || !this.acceptsWrites)
      this.#pending = "large";
    const isAccepted = this.#pending === undefined;
    for (const { chunk, encoding } of chunks) {
      // After the callback, the application may reuse its buffer.
      const kept = isAccepted && typeof chunk !== "string" ? Buffer.from(chunk) : chunk;
      this.#chunks.push({ chunk: kept, encoding, ticket });
    }
    socket._pendingData = this.#chunks;
    socket._unrefTimer();
    if (!isAccepted) this.whenDrained(callback);
    if (this.#link.isExiting) this.#link.flush();
    if (isAccepted) callback();
  }

  /** The end of the stream can be an acknowledgement too, so it has a barrier. */
  end(callback: Callback): void {
    this.#hold();
    this.whenDrained(callback);
  }

  /** The queue must not be empty. */
  whenDrained(callback: Callback): void {
    this.#onDrained.push(AsyncResource.bind(callback));
  }

  /** Calls back, in order, when the kernel has everything that was written so far. */
  whenSent(callback: Callback): void {
    this.#onSent.push({ ticket: this.#lastTicket, callback: AsyncResource.bind(callback) });
    if (this.isEmpty) this.#reportSent(this.#lastTicket);
  }

  onBarrier(ticket: number, failure: string | undefined): void {
    if (ticket <= this.#passedTicket) return;
    if (failure !== undefined) {
      const text = `the output was not sent, because earlier changes of files may not be replicated: ${failure}`;
      this.#fail(systemError("ECONNRESET", text));
      return;
    }
    this.#passedTicket = ticket;
    this.#advance();
  }

  /** Without an `error` event: a missing listener would end the application for another's write. */
  onReset(cause: string): void {
    this.#finish(systemError("ECONNRESET", `the output was not sent, because ${cause}`));
    if (this.#socket._handle === this.#handle) this.#socket.destroy();
  }

  #hold(): number {
    this.#lastTicket = this.#link.wait(this);
    return this.#lastTicket;
  }

  #reportSent(ticket: number): void {
    const later = this.#onSent.findIndex((one) => one.ticket > ticket);
    for (const { callback } of this.#onSent.splice(0, later < 0 ? Infinity : later))
      nextTick(() => callback(this.#error ?? null));
  }

  #advance(): void {
    if (!this.#isWriting) this.#dispatch();
    if (this.isEmpty) this.#finish();
    else if (this.#closeHandle !== undefined && this.#passedTicket >= this.#lastTicket) {
      // Node.js also cancels a write that has not completed.
      if (this.#pending !== undefined) this.#finish();
      else this.#cancelLinger ??= repeatInBackground(OUTPUT_LIMITS.lingerMs, () => this.#finish());
    }
  }

  #dispatch(): void {
    const socket = this.#socket;
    const held = this.#chunks.findIndex(({ ticket }) => ticket > this.#passedTicket);
    const chunks = this.#chunks.splice(0, held < 0 ? this.#chunks.length : held);
    const [first] = chunks;
    // Writing to TLS whose connection is closed would use freed memory.
    if (first === undefined || this.#handle._parentWrap?.destroyed) return;
    const ticket = this.#passedTicket;
    const onWritten: Callback = (error) => {
      this.#isWriting = false;
      for (const { chunk } of chunks) this.#bytes -= chunk.length;
      if (error) return this.#fail(error);
      this.#reportSent(ticket);
      this.#advance();
    };
    // A socket that was destroyed, or sent to another process, no longer has its handle.
    const target: SocketInternals =
      socket._handle === this.#handle
        ? socket
        : Object.assign(Object.create(socket), { connecting: false, _handle: this.#handle });
    this.#isWriting = true;
    if (chunks.length > 1) writeNow.call(target, true, chunks, "", onWritten);
    else writeNow.call(target, false, first.chunk, first.encoding, onWritten);
    if (this.#chunks.length > 0) target._pendingData = this.#chunks;
  }

  #close(close: Close, callback: (() => void) | undefined): number | undefined {
    const handle = this.#handle;
    const socket = this.#socket;
    // The application may have rejected the peer's certificate.
    if (this.isEmpty || this.#pending === "before handshake") {
      this.#finish();
      return close.call(handle, callback);
    }
    // At its event `close`, a TLS socket would free its session.
    const { ssl } = socket;
    if (ssl) socket.ssl = null;
    this.#closeHandle = () => {
      if (ssl) socket.ssl = ssl;
      close.call(handle);
    };
    handle.readStop();
    if (callback !== undefined) systemTimers.soon(callback);
    this.#advance();
    return undefined;
  }

  #fail(error: Error): void {
    this.#finish(error);
    if (this.#socket._handle === this.#handle) this.#socket.destroy(error);
  }

  /** Drops what is still held, and completes what has waited for the queue. */
  #finish(error?: Error): void {
    const closeHandle = this.#closeHandle;
    this.#chunks.length = 0;
    this.#passedTicket = this.#lastTicket;
    this.#closeHandle = undefined;
    this.#pending = undefined;
    this.#cancelLinger?.();
    closeHandle?.();
    this.#error ??= error;
    this.#reportSent(this.#lastTicket);
    if (this.#onDrained.length === 0) return;
    for (const callback of this.#onDrained.splice(0)) nextTick(() => callback(error));
  }
}
