import type { Cancel, Stream } from "../../runtime/index.ts";
import { type Envelope, encodeFrame } from "../codec/envelope.ts";
import {
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameError,
  FrameParser,
  writeFrameHeader,
} from "../frame/frame-parser.ts";
import type { RejectReason, TransportContext } from "./context.ts";
import { type RecordCipher, TAG_BYTES } from "./record-cipher.ts";
import { isTlsFailure } from "./tls-failure.ts";

/** Small frames are coalesced up to this size, and larger ones are written in chunks of it. */
const CHUNK_BYTES_MAX = 128 * 1024;
/**
 * Queued frames are flushed immediately at this many bytes: further batching would only leave the
 * peer idle.
 */
const WRITE_NOW_BYTES = 16 * 1024;
const HANDSHAKE_FRAME_BYTES_MAX = 16 * 1024;
const HANDSHAKE_FRAMES_MAX = 8;
/**
 * Maximum frames buffered during the handshake phase. A peer that runs NornicDB sends no handshake,
 * so many of its requests may arrive before the first is handled.
 */
const LEGACY_FRAMES_MAX = 1024;
const SILENT_INTERVALS_MAX = 3;
const RECORD_BYTES_MAX = FRAME_HEADER_BYTES + FRAME_BYTES_MAX + TAG_BYTES;
const NOTHING = Buffer.alloc(0);

/**
 * Encodes a message as a frame for `Link.send`. With a cluster secret, frames are sent inside
 * records: a length prefix, one or more frames and a tag. The buffer reserves space for the
 * prefix and the tag, so that a single frame can be encrypted in place. It can therefore be sent
 * only once.
 */
export function encodeForLink(message: Envelope): Buffer {
  return encodeFrame(message, { before: FRAME_HEADER_BYTES, after: TAG_BYTES });
}

/** @returns the JSON body of a frame from `encodeForLink` */
export function bodyOf(frame: Buffer): Buffer {
  return frame.subarray(2 * FRAME_HEADER_BYTES, frame.length - TAG_BYTES);
}

/** Whether a frame from `encodeForLink` is within the peer's size limit. */
export function isSmallEnough(frame: Buffer): boolean {
  return wireBytes(frame) - FRAME_HEADER_BYTES <= FRAME_BYTES_MAX;
}

/** @returns the frame's size on the wire, excluding the record header and tag */
function wireBytes(frame: Buffer): number {
  return frame.length - FRAME_HEADER_BYTES - TAG_BYTES;
}

export interface LinkHandlers {
  onBody(json: Uint8Array): void;
  /** Called when the received bytes end inside a frame. */
  onPartialFrame?(): void;
  /** Called once per ping interval; `quiet` is true if either direction had no traffic. */
  onInterval?(quiet: boolean): void;
}

export interface RecordCiphers {
  /**
   * The cluster secret that authenticated the peer. The keys of both directions derive from it.
   */
  readonly secret: Uint8Array;
  readonly outbound: RecordCipher;
  readonly inbound: RecordCipher;
}

/** Sends and receives frames on one stream, with write coalescing, encryption and a liveness check. */
export class Link {
  readonly remote: string;
  readonly peerNames: readonly string[];
  readonly peerUser: Stream["peerUser"];
  readonly #context: TransportContext;
  readonly #pingIntervalMs: number;
  readonly #stream: Stream;
  readonly #onClose: ((reason: string) => void)[] = [];
  readonly #parser: FrameParser;
  readonly #recordParser = new FrameParser();
  #inbox: Uint8Array[] = [];
  #handlers: LinkHandlers | undefined;
  #ciphers: RecordCiphers | undefined;
  /** Frames waiting to be written, after the remainder of any partly written record. */
  #queue: Buffer[] = [];
  #queuedBytes = 0;
  #rest: Buffer = NOTHING;
  #writtenBytes = 0;
  #writable = true;
  #flushing = false;
  #timer: Cancel | undefined;
  #silentIntervals = 0;
  #hasReceived = false;
  #flushedBytes = 0;
  /** Total bytes written as of the start of the current ping interval. */
  #sentBytes = 0;
  #wasFull = false;
  #closedBy: string | undefined;
  #endedByTls = false;
  #wake: (() => void) | undefined;

  constructor(
    context: TransportContext,
    stream: Stream,
    pingIntervalMs = context.limits.pingIntervalMs,
  ) {
    this.#pingIntervalMs = pingIntervalMs;
    this.#context = context;
    this.#stream = stream;
    this.remote = stream.remote;
    this.peerNames = stream.peerNames;
    this.peerUser = stream.peerUser?.bind(stream);
    const open = context.options.legacyPeers === true;
    this.#parser = new FrameParser(open ? FRAME_BYTES_MAX : HANDSHAKE_FRAME_BYTES_MAX);
    stream.start({
      onData: (bytes) => this.#onData(bytes),
      onDrain: () => {
        this.#writable = true;
        this.#write();
      },
      onClose: (error) => {
        this.#endedByTls = isTlsFailure(error);
        this.#onClosed(error === undefined ? "the peer closed the connection" : error.message);
      },
    });
  }

  get closed(): boolean {
    return this.#closedBy !== undefined;
  }

  get closedBy(): string {
    return this.#closedBy ?? "";
  }

  /**
   * Whether a TLS error closed the connection. With TLS 1.3 the client learns that its certificate
   * was rejected only after connecting.
   */
  get endedByTls(): boolean {
    return this.#endedByTls;
  }

  get unsentBytes(): number {
    return this.#queuedBytes + this.#rest.length + this.#stream.pendingBytes;
  }

  /** Calls `run` once when the link closes, or immediately if it already has. */
  whenClosed(run: (reason: string) => void): void {
    if (this.#closedBy === undefined) this.#onClose.push(run);
    else run(this.#closedBy);
  }

  /** @returns the next handshake frame, or undefined if the link has closed */
  async next(): Promise<Uint8Array | undefined> {
    while (this.#inbox.length === 0 && !this.closed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#inbox.shift();
  }

  /**
   * Ends the handshake phase: frames now go to `handlers`, inside records if ciphers are given.
   */
  open(handlers: LinkHandlers, ciphers: RecordCiphers | undefined): void {
    if (this.closed) return;
    this.#rest = Buffer.concat([this.#rest, ...this.#queue.splice(0).map(plain)]);
    this.#queuedBytes = 0;
    this.#ciphers = ciphers;
    this.#parser.bytesMax = ciphers === undefined ? FRAME_BYTES_MAX : RECORD_BYTES_MAX;
    this.#handlers = handlers;
    this.#startInterval();
    for (const body of this.#inbox.splice(0)) this.#checked(() => this.#deliver(body));
  }

  #startInterval(): void {
    const { timers } = this.#context.options;
    this.#timer = timers.after(this.#pingIntervalMs, () => {
      const quiet = !this.#hasReceived || this.#sentBytes === this.#writtenBytes;
      this.#sentBytes = this.#writtenBytes;
      this.#checkAlive();
      this.#checkSecret();
      if (this.closed) return;
      this.#startInterval();
      this.#handlers?.onInterval?.(quiet);
    });
  }

  /**
   * Closes the link if the peer shows no activity for several ping intervals. Activity means that
   * the peer sent bytes, or that it read from a full send buffer. A write to a buffer that was not
   * full succeeds even if the peer is dead, so it does not count.
   */
  #checkAlive(): void {
    const { pendingBytes } = this.#stream;
    const flushed = this.#writtenBytes - pendingBytes;
    const alive = this.#hasReceived || (this.#wasFull && flushed > this.#flushedBytes);
    this.#silentIntervals = alive ? 0 : this.#silentIntervals + 1;
    this.#hasReceived = false;
    this.#flushedBytes = flushed;
    this.#wasFull = pendingBytes > 0;
    if (this.#silentIntervals >= SILENT_INTERVALS_MAX) this.close("the peer stopped responding");
  }

  /** TR-49: revoking a secret also closes the links that it authenticated. */
  #checkSecret(): void {
    if (this.#ciphers === undefined) return;
    if (!this.#context.acceptsSecret(this.#ciphers.secret))
      this.close("the connection used a cluster secret that is no longer accepted");
  }

  #onData(bytes: Uint8Array): void {
    this.#hasReceived = true;
    this.#checked(() => this.#parser.push(bytes, (body) => this.#deliver(body)));
    if (this.#parser.heldBytes > 0) this.#handlers?.onPartialFrame?.();
  }

  #checked(parse: () => void): void {
    try {
      parse();
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      this.reject("bad_frame", error.message);
    }
  }

  #deliver(body: Uint8Array): void {
    if (this.closed) return;
    if (this.#handlers === undefined) {
      this.#inbox.push(body);
      const legacy = this.#context.options.legacyPeers === true;
      if (this.#inbox.length > (legacy ? LEGACY_FRAMES_MAX : HANDSHAKE_FRAMES_MAX))
        this.reject("protocol", "too many frames before the handshake");
      this.#wake?.();
    } else if (this.#ciphers === undefined) this.#handlers.onBody(body);
    else this.#deliverRecord(this.#ciphers.inbound.open(body), this.#handlers);
  }

  #deliverRecord(frames: Uint8Array | undefined, handlers: LinkHandlers): void {
    if (frames === undefined) {
      this.reject("bad_mac", "a record is forged, replayed or out of order");
      return;
    }
    this.#recordParser.push(frames, (json) => handlers.onBody(json));
    if (this.#recordParser.heldBytes > 0) this.reject("bad_frame", "a record ends inside a frame");
  }

  /**
   * Queues a frame from `encodeForLink`, preserving order. Small frames are flushed after the
   * current callback, so that they share a write.
   */
  send(frame: Buffer): void {
    if (this.closed) return;
    this.#queue.push(frame);
    this.#queuedBytes += frame.length;
    if (!this.#writable) return;
    if (this.#queuedBytes >= WRITE_NOW_BYTES) this.#write();
    else if (!this.#flushing) {
      this.#flushing = true;
      // `queueMicrotask` would allocate an async resource for each frame.
      void Promise.resolve().then(() => {
        this.#flushing = false;
        this.#write();
      });
    }
  }

  #write(): void {
    while (this.#writable && !this.closed) {
      if (this.#rest.length === 0) {
        if (this.#queue.length === 0) return;
        this.#rest = this.#nextRecord();
      }
      const isLast = this.#rest.length <= CHUNK_BYTES_MAX;
      const chunk = isLast ? this.#rest : this.#rest.subarray(0, CHUNK_BYTES_MAX);
      this.#rest = isLast ? NOTHING : this.#rest.subarray(CHUNK_BYTES_MAX);
      this.#writtenBytes += chunk.length;
      this.#writable = this.#stream.write(chunk);
    }
  }

  /**
   * Builds the next record, the unit that one tag authenticates. A single frame is used in place;
   * several small frames are copied into one buffer.
   */
  #nextRecord(): Buffer {
    let count = 0;
    let bytes = 0;
    for (const frame of this.#queue) {
      if (count > 0 && bytes + wireBytes(frame) > CHUNK_BYTES_MAX) break;
      bytes += wireBytes(frame);
      this.#queuedBytes -= frame.length;
      count += 1;
    }
    const frames = this.#queue.splice(0, count);
    const record = count === 1 ? (frames[0] as Buffer) : joined(frames, bytes);
    if (this.#ciphers === undefined) return plain(record);
    writeFrameHeader(record, bytes + TAG_BYTES);
    this.#ciphers.outbound.seal(record.subarray(FRAME_HEADER_BYTES));
    return record;
  }

  /** Closes the link, and counts and logs the reason. */
  reject(reason: RejectReason, message: string): void {
    if (this.closed) return;
    this.#context.rejected(reason, this.remote, message);
    this.close(message);
  }

  /** Stops reading and closes after `delayMs`, which gives the last frame time to arrive. */
  closeAfter(delayMs: number, reason: string): void {
    if (this.closed) return;
    this.#parser.stop();
    this.#timer = this.#context.options.timers.after(delayMs, () => this.close(reason));
  }

  close(reason: string): void {
    if (this.closed) return;
    this.#onClosed(reason);
    this.#stream.destroy();
  }

  #onClosed(reason: string): void {
    if (this.closed) return;
    this.#closedBy = reason;
    this.#parser.stop();
    this.#recordParser.stop();
    this.#timer?.();
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#rest = NOTHING;
    this.#inbox = [];
    this.#wake?.();
    for (const run of this.#onClose.splice(0)) run(reason);
  }
}

function plain(frame: Buffer): Buffer {
  return frame.subarray(FRAME_HEADER_BYTES, frame.length - TAG_BYTES);
}

function joined(frames: readonly Buffer[], bytes: number): Buffer {
  const record = Buffer.allocUnsafe(FRAME_HEADER_BYTES + bytes + TAG_BYTES);
  let at = FRAME_HEADER_BYTES;
  for (const frame of frames)
    at += frame.copy(record, at, FRAME_HEADER_BYTES, frame.length - TAG_BYTES);
  return record;
}
