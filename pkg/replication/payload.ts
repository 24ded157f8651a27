import { allocateBytes, asBuffer } from "../base/bytes.ts";
import type { JsonValue, RequestId } from "../base/index.ts";
import type { CommandTypeCode } from "./command.ts";
import { envelopeHead, envelopeTail } from "./command-envelope.ts";
import type { Durability } from "./replicator.ts";

/**
 * Matches the characters to escape in a request id: quotes and backslashes, as JSON requires, and
 * the HTML characters that NornicDB (the database whose wire format this project uses) escapes.
 */
const NEEDS_ESCAPE = /["\\<>&]/;
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "<": "\\u003c",
  ">": "\\u003e",
  "&": "\\u0026",
};

/**
 * Formats a time as RFC 3339 with milliseconds and no trailing zeros, as the wire protocol does.
 * The transport would rewrite any other format into this one, so a follower's log entry would
 * differ from the leader's.
 */
export function toTimestamp(wallMs: number): string {
  return new Date(wallMs).toISOString().replace(/\.?0+Z$/, "Z");
}

const RETAINED_BYTES_MAX = 2 * 1024 * 1024;
/** Chunk size for base64, so that large data never becomes one string. Must be a multiple of 3. */
const CHUNK_BYTES = 48 * 1024;

const ENVELOPE_END = '"}';

/** The text before a command's data, and between its data and its request id. */
interface Frame {
  readonly type: number;
  readonly timestamp: string;
  readonly before: string;
  readonly middle: string;
}

function frameOf(type: number, timestamp: string): Frame {
  const middle = `"${envelopeTail(timestamp, '""')}`.slice(0, -ENVELOPE_END.length);
  // Unlike a concatenation, `join` returns a flat string, which is faster to copy.
  return { type, timestamp, before: [envelopeHead(type), '"'].join(""), middle };
}

/** Several payloads in one buffer. Payload `i` ends at offset `ends[i]`, exclusive. */
export interface PackedPayloads {
  readonly bytes: Uint8Array;
  readonly ends: Uint32Array;
  /** The writes that request their own durability level, as pairs of payload index and level. */
  readonly wants?: readonly (readonly [number, Durability])[];
  /** The claims for the leader's write gate, by payload index; null for a write without one. */
  readonly claims?: readonly JsonValue[];
}

/**
 * Encodes commands into one buffer. A command is encoded once, on the node that receives it, and
 * the same bytes go into every log and frame.
 */
export class PayloadPacker {
  #buffer = Buffer.allocUnsafeSlow(64 * 1024);
  #frame = frameOf(0, "");
  #used = 0;
  #ends: number[] = [];
  #wants: [number, Durability][] = [];
  #claims: JsonValue[] = [];

  get count(): number {
    return this.#ends.length;
  }

  get byteLength(): number {
    return this.#used;
  }

  /** @param timestamp - RFC 3339, assigned by the node that receives the command */
  add(
    type: CommandTypeCode,
    data: Uint8Array,
    timestamp: string,
    requestId: RequestId,
    durability?: Durability,
    attempt?: string,
  ): number {
    if (durability !== undefined) this.#wants.push([this.#ends.length, durability]);
    const id = NEEDS_ESCAPE.test(requestId)
      ? requestId.replace(/["\\<>&]/g, (character) => ESCAPES[character] as string)
      : requestId;
    const bytes = asBuffer(data);
    const start = this.#used;
    if (type !== this.#frame.type || timestamp !== this.#frame.timestamp)
      this.#frame = frameOf(type, timestamp);
    const { before } = this.#frame;
    const after =
      attempt === undefined
        ? this.#frame.middle + id + ENVELOPE_END
        : `"${envelopeTail(timestamp, `"${id}"`, attempt)}`;
    this.#reserve(before.length + Math.ceil(bytes.length / 3) * 4 + after.length);
    if (bytes.length <= CHUNK_BYTES) this.#write(before + bytes.toString("base64") + after);
    else {
      this.#write(before);
      for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
        this.#write(bytes.toString("base64", at, at + CHUNK_BYTES));
      this.#write(after);
    }
    this.#ends.push(this.#used);
    return this.#used - start;
  }

  /** Attaches a claim to the payload that was added last. */
  claim(claim: JsonValue): void {
    while (this.#claims.length < this.#ends.length - 1) this.#claims.push(null);
    this.#claims.push(claim);
  }

  #write(text: string): void {
    this.#used += this.#buffer.write(text, this.#used, "latin1");
  }

  #reserve(byteLength: number): void {
    const needed = this.#used + byteLength;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(grown, 0, 0, this.#used);
    this.#buffer = grown;
  }

  /**
   * Returns the packed bytes. A large internal buffer is handed to the caller and replaced, which
   * avoids both copying and retaining it. A small one is copied.
   */
  #takeBytes(): Uint8Array {
    if (this.#buffer.length > RETAINED_BYTES_MAX) {
      const { buffer, byteOffset } = this.#buffer;
      this.#buffer = Buffer.allocUnsafeSlow(64 * 1024);
      return new Uint8Array(buffer, byteOffset, this.#used);
    }
    const bytes = allocateBytes(this.#used);
    bytes.set(this.#buffer.subarray(0, this.#used));
    return bytes;
  }

  /** Returns the batch in a buffer that the caller owns, and resets the packer. */
  take(): PackedPayloads {
    const bytes = this.#takeBytes();
    const ends = new Uint32Array(this.#ends);
    this.#used = 0;
    this.#ends = [];
    const [wants, claims] = [this.#wants, this.#claims];
    if (wants.length + claims.length === 0) return { bytes, ends };
    [this.#wants, this.#claims] = [[], []];
    return {
      bytes,
      ends,
      ...(wants.length > 0 && { wants }),
      ...(claims.length > 0 && { claims }),
    };
  }
}

/** @returns views into `packed.bytes`, one for each payload */
export function unpackPayloads(packed: PackedPayloads): Uint8Array[] {
  const payloads: Uint8Array[] = [];
  const { buffer, byteOffset } = packed.bytes;
  let start = 0;
  for (const end of packed.ends) {
    payloads.push(new Uint8Array(buffer, byteOffset + start, end - start));
    start = end;
  }
  return payloads;
}
