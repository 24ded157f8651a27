import { allocateBytes } from "../../base/bytes.ts";

/**
 * Maximum size of a frame body in bytes, inclusive. It equals the limit of NornicDB, a separate
 * database with the same wire protocol.
 */
export const FRAME_BYTES_MAX = 64 * 1024 * 1024;
export const FRAME_HEADER_BYTES = 4;
const FIRST_ALLOCATION_BYTES = 64 * 1024;
/** A frame's buffer grows to the full body size once one eighth of the body has arrived. */
const FULL_ALLOCATION_SHARE = 8;

export class FrameError extends Error {
  readonly code: "FRAME_EMPTY" | "FRAME_TOO_LARGE";
  override readonly name = "FrameError";
  constructor(code: "FRAME_EMPTY" | "FRAME_TOO_LARGE", message: string) {
    super(message);
    this.code = code;
  }
}

/** Recognizes HTTP and TLS clients by the bytes that were read as a frame length. */
function otherProtocol(header: Uint8Array): string | undefined {
  if (/^(GET |HEAD|POST|PUT )$/.test(Buffer.from(header).toString("latin1"))) {
    return "the client sent HTTP; this port is for the nodes of the cluster";
  }
  const isTls = header[0] === 0x16 && header[1] === 0x03;
  return isTls
    ? "the peer uses TLS, this node does not; use the same setting on all nodes"
    : undefined;
}

/**
 * Splits a byte stream into frames: a 4-byte big-endian length, then the body. The result does not
 * depend on chunk boundaries. An emitted body may share memory with its chunk and is never modified
 * afterwards.
 */
export class FrameParser {
  /** Current limit on the body size; low until the peer has authenticated. */
  bytesMax: number;
  readonly #header = Buffer.alloc(FRAME_HEADER_BYTES);
  #headerFill = 0;
  #bodyBytes = 0;
  #body: Uint8Array | undefined;
  #bodyFill = 0;
  #stopped = false;

  constructor(bytesMax: number = FRAME_BYTES_MAX) {
    this.bytesMax = bytesMax;
  }

  /** Bytes buffered for an incomplete frame. */
  get heldBytes(): number {
    return this.#body === undefined ? this.#headerFill : this.#body.length;
  }

  /** Emits no more frames, not even from the current chunk. */
  stop(): void {
    this.#stopped = true;
    this.#headerFill = 0;
    this.#body = undefined;
  }

  /** @throws FrameError for an invalid length, before allocating; the parser is then stopped */
  push(chunk: Uint8Array, onFrame: (body: Uint8Array) => void): void {
    let at = 0;
    while (at < chunk.length && !this.#stopped) {
      if (this.#body !== undefined) {
        at = this.#fillBody(chunk, at, onFrame);
        continue;
      }
      while (this.#headerFill < FRAME_HEADER_BYTES && at < chunk.length) {
        this.#header[this.#headerFill++] = chunk[at++] as number;
      }
      if (this.#headerFill < FRAME_HEADER_BYTES) return;
      this.#bodyBytes = this.#readLength();
      this.#headerFill = 0;
      const end = at + this.#bodyBytes;
      if (end <= chunk.length) {
        onFrame(chunk.subarray(at, end));
        at = end;
      } else {
        this.#body = allocateBytes(Math.min(this.#bodyBytes, FIRST_ALLOCATION_BYTES));
        this.#bodyFill = 0;
      }
    }
  }

  #readLength(): number {
    const bytes = this.#header.readUInt32BE();
    if (bytes > 0 && bytes <= this.bytesMax) return bytes;
    this.stop();
    if (bytes === 0) throw new FrameError("FRAME_EMPTY", "a frame of length 0");
    const tooLong = `a frame of ${bytes} bytes exceeds the limit of ${this.bytesMax}`;
    const text = otherProtocol(this.#header) ?? tooLong;
    throw new FrameError("FRAME_TOO_LARGE", text);
  }

  /** The buffer doubles as data arrives, so a header alone cannot force a large allocation. */
  #fillBody(chunk: Uint8Array, at: number, onFrame: (body: Uint8Array) => void): number {
    const part = chunk.subarray(at, at + this.#bodyBytes - this.#bodyFill);
    const needed = this.#bodyFill + part.length;
    let body = this.#body as Uint8Array;
    if (needed > body.length) {
      const allocatesAll = needed * FULL_ALLOCATION_SHARE >= this.#bodyBytes;
      const grown = allocateBytes(
        allocatesAll ? this.#bodyBytes : Math.max(needed, body.length * 2),
      );
      grown.set(body.subarray(0, this.#bodyFill));
      body = grown;
      this.#body = grown;
    }
    body.set(part, this.#bodyFill);
    this.#bodyFill = needed;
    if (needed === this.#bodyBytes) {
      this.#body = undefined;
      onFrame(body);
    }
    return at + part.length;
  }
}

/** Writes the 4-byte length prefix. */
export function writeFrameHeader(target: Uint8Array, bodyBytes: number, at = 0): void {
  target[at] = bodyBytes >>> 24;
  target[at + 1] = bodyBytes >>> 16;
  target[at + 2] = bodyBytes >>> 8;
  target[at + 3] = bodyBytes;
}
