import {
  createCipheriv,
  createHash,
  createHmac,
  createSecretKey,
  type KeyObject,
  timingSafeEqual,
} from "node:crypto";

export const TAG_BYTES = 16;
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;

/**
 * Hashes the two opening messages of the handshake. All authentication HMACs and session keys are
 * derived from this hash, so they are valid for one connection only.
 */
export function transcriptOf(hello: Uint8Array, reply: Uint8Array): Uint8Array {
  const first = createHash("sha256").update(hello).digest();
  return createHash("sha256").update(first).update(reply).digest();
}

export function derive(secret: Uint8Array, purpose: string, transcript: Uint8Array): Buffer {
  return createHmac("sha256", secret)
    .update(`nornic transport 1 ${purpose}\n`)
    .update(transcript)
    .digest();
}

/** Compares in constant time, except that different lengths return early. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}

/**
 * Authenticates the records (groups of frames that share one MAC tag) of one direction of one
 * connection. Uses AES-256-GMAC with the record number as the nonce. Each direction has its own
 * key, so a nonce is never reused.
 */
export class RecordMac {
  readonly #key: KeyObject;
  readonly #nonce = Buffer.alloc(NONCE_BYTES);
  #records = 0;

  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key);
  }

  #tag(text: Uint8Array): Buffer {
    this.#nonce.writeUIntBE(this.#records, NONCE_BYTES - 6, 6);
    this.#records += 1;
    const cipher = createCipheriv(CIPHER, this.#key, this.#nonce);
    cipher.setAAD(text);
    cipher.final();
    return cipher.getAuthTag();
  }

  /** Writes the tag of the record's contents into its last bytes. */
  sign(record: Uint8Array): void {
    const end = record.length - TAG_BYTES;
    record.set(this.#tag(record.subarray(0, end)), end);
  }

  /**
   * @returns the contents; undefined if the record is forged, replayed, out of order or follows a
   * gap
   */
  verify(record: Uint8Array): Uint8Array | undefined {
    const end = record.length - TAG_BYTES;
    if (end <= 0) return undefined;
    const text = record.subarray(0, end);
    return sameBytes(this.#tag(text), record.subarray(end)) ? text : undefined;
  }
}
