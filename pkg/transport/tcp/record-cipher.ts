import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  createSecretKey,
  type KeyObject,
  timingSafeEqual,
} from "node:crypto";

export const TAG_BYTES = 16;
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
/** The cipher allocates its output, so a large record is encrypted in slices. */
const SLICE_BYTES = 64 * 1024;

/**
 * Hashes the two opening messages of the handshake. All authentication HMACs and session keys are
 * derived from this hash, so they are valid for one connection only, and a relay cannot change
 * what the two sides have negotiated.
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
 * Encrypts and authenticates the records (groups of frames that share one tag) of one direction of
 * one connection. Uses AES-256-GCM with the record number as the nonce. Each direction has its own
 * key, so a nonce is never reused.
 */
export class RecordCipher {
  readonly #key: KeyObject;
  readonly #nonce = Buffer.alloc(NONCE_BYTES);
  #records = 0;

  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key);
  }

  #nextNonce(): Buffer {
    this.#nonce.writeUIntBE(this.#records, NONCE_BYTES - 6, 6);
    this.#records += 1;
    return this.#nonce;
  }

  /** Encrypts the record's contents in place, and writes their tag into its last bytes. */
  seal(record: Uint8Array): void {
    const text = record.subarray(0, record.length - TAG_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, this.#nextNonce());
    for (let at = 0; at < text.length; at += SLICE_BYTES)
      text.set(cipher.update(text.subarray(at, at + SLICE_BYTES)), at);
    cipher.final();
    record.set(cipher.getAuthTag(), text.length);
  }

  /**
   * @returns the contents; undefined if the record is forged, replayed, out of order or follows a
   * gap
   */
  open(record: Uint8Array): Uint8Array | undefined {
    const end = record.length - TAG_BYTES;
    if (end <= 0) return undefined;
    const decipher = createDecipheriv(CIPHER, this.#key, this.#nextNonce());
    decipher.setAuthTag(record.subarray(end));
    const text = decipher.update(record.subarray(0, end));
    try {
      decipher.final();
      return text;
    } catch {
      return undefined;
    }
  }
}
