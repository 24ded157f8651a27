/**
 * The format of every backup object. Numbers are big-endian.
 *
 *   header  "NORNBKUP", u16 version, u16 cipher (0 none, 1 AES-256-GCM), 16 bytes of salt,
 *           8 bytes of key check, u32 CRC-32 of the preceding bytes
 *   frame   u32 length of the content, with the top bit set in the last frame; content; check
 *
 * The content is a Brotli stream of at most 1 MiB. The first frame holds the metadata as JSON, and
 * the last one is empty. The check is the GCM tag, or a CRC-32 without a cipher. It covers the
 * header, the object's name and the frame's number and length, so a renamed, reordered or truncated
 * object is rejected. Each object has its own key, derived with HKDF-SHA-256 from its salt.
 */

import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import { brotliCompressSync, brotliDecompressSync, constants, crc32 } from "node:zlib";
import { ByteReader, type JsonObject } from "../base/index.ts";
import { BackupError, corruptObject } from "./errors.ts";
import { BACKUP_LIMITS } from "./limits.ts";

const MAGIC = Buffer.from("NORNBKUP", "latin1");
const VERSION = 1;
export const SALT_BYTES = 16;
const AT = { version: 8, cipher: 10, salt: 12, keyCheck: 28, checksum: 36, end: 40 } as const;
const LAST_FRAME = 0x8000_0000;
const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const TAG_BYTES = 16;
const { frameBytesMax } = BACKUP_LIMITS;
/** Compression shares the machine with the write path. Quality 1 saves a tenth, and costs a third more. */
const COMPRESSION = { [constants.BROTLI_PARAM_QUALITY]: 0, [constants.BROTLI_PARAM_LGWIN]: 18 };

/** Most frames are small, and a large output buffer for each would drive garbage collection. */
const chunkSizeFor = (bytes: number): number => Math.min(bytes + 64, 256 * 1024);

const compress = (bytes: Uint8Array): Buffer =>
  brotliCompressSync(bytes, { chunkSize: chunkSizeFor(bytes.length), params: COMPRESSION });

type Bytes = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

function derive(secret: string, salt: Uint8Array): { key: Buffer; check: Buffer } {
  const bytes = Buffer.from(hkdfSync("sha256", secret, salt, "nornic backup 1", KEY_BYTES + 8));
  return { key: bytes.subarray(0, KEY_BYTES), check: bytes.subarray(KEY_BYTES) };
}

/** Seals or opens the frames of one object, in order. */
class FrameCipher {
  readonly checkBytes: number;
  readonly #context: Buffer;
  readonly #key: Buffer | undefined;
  #frames = 0;

  constructor(header: Buffer, name: string, key: Buffer | undefined) {
    this.#context = Buffer.concat([header, Buffer.from(name)]);
    this.#key = key;
    this.checkBytes = key === undefined ? 4 : TAG_BYTES;
  }

  #nextNonce(lengthField: number): Buffer {
    const nonce = Buffer.alloc(12);
    nonce.writeBigUInt64BE(BigInt(this.#frames));
    nonce.writeUInt32BE(lengthField, 8);
    this.#frames += 1;
    return nonce;
  }

  #checksum(nonce: Buffer, content: Uint8Array): Buffer {
    const check = Buffer.alloc(4);
    check.writeUInt32BE(crc32(content, crc32(nonce, crc32(this.#context))));
    return check;
  }

  seal(content: Uint8Array, isLast = false): Buffer {
    const lengthField = content.length + (isLast ? LAST_FRAME : 0);
    const nonce = this.#nextNonce(lengthField);
    const length = nonce.subarray(8);
    if (this.#key === undefined)
      return Buffer.concat([length, content, this.#checksum(nonce, content)]);
    const cipher = createCipheriv(CIPHER, this.#key, nonce).setAAD(this.#context);
    return Buffer.concat([length, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }

  /** @returns undefined if the check fails */
  open(lengthField: number, content: Buffer, check: Buffer): Buffer | undefined {
    const nonce = this.#nextNonce(lengthField);
    if (this.#key === undefined)
      return check.equals(this.#checksum(nonce, content)) ? content : undefined;
    const decipher = createDecipheriv(CIPHER, this.#key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(this.#context).setAuthTag(check);
    try {
      return Buffer.concat([decipher.update(content), decipher.final()]);
    } catch {
      return undefined;
    }
  }
}

export interface ObjectContent {
  readonly metadata: JsonObject;
  readonly body: Bytes;
}

/**
 * @param secret - the encryption key; undefined stores the object unencrypted
 * @param salt - `SALT_BYTES` random bytes, never reused
 */
export async function* encodeObject(
  name: string,
  { metadata, body }: ObjectContent,
  secret: string | undefined,
  salt: Uint8Array,
): AsyncGenerator<Uint8Array> {
  const derived = secret === undefined ? undefined : derive(secret, salt);
  const header = Buffer.alloc(AT.end);
  header.set(MAGIC);
  header.writeUInt16BE(VERSION, AT.version);
  header.writeUInt16BE(derived === undefined ? 0 : 1, AT.cipher);
  header.set(salt, AT.salt);
  header.set(derived?.check ?? [], AT.keyCheck);
  header.writeUInt32BE(crc32(header.subarray(0, AT.checksum)), AT.checksum);
  const cipher = new FrameCipher(header, name, derived?.key);
  const frame = (bytes: Uint8Array) => cipher.seal(compress(bytes));
  yield Buffer.concat([header, frame(Buffer.from(JSON.stringify(metadata)))]);
  for await (const part of body) {
    for (let at = 0; at < part.length; at += frameBytesMax)
      yield frame(part.subarray(at, at + frameBytesMax));
  }
  yield cipher.seal(Buffer.alloc(0), true);
}

export interface DecodedObject {
  readonly metadata: JsonObject;
  /** Verified frame by frame. The object is complete only if the iteration ends without an error. */
  readonly body: AsyncIterable<Uint8Array>;
}

/** @throws BackupError `BACKUP_CORRUPT` or `BACKUP_KEY`, here or while the body is read */
export async function decodeObject(
  name: string,
  source: AsyncIterable<Uint8Array>,
  secret: string | undefined,
): Promise<DecodedObject> {
  const body = readFrames(name, source, secret);
  const first = await body.next();
  if (first.done) throw corruptObject(name, "it has no metadata");
  return { metadata: JSON.parse(first.value.toString("utf8")), body };
}

async function* readFrames(
  name: string,
  source: AsyncIterable<Uint8Array>,
  secret: string | undefined,
): AsyncGenerator<Buffer> {
  const reader = new ByteReader(source, (what) => corruptObject(name, `it is truncated ${what}`));
  try {
    const header = await reader.take(AT.end, "in its header");
    const cipher = new FrameCipher(header, name, keyOf(name, header, secret));
    for (let frame = 0; ; frame += 1) {
      const lengthField = (await reader.take(4, `at frame ${frame}`)).readUInt32BE();
      const length = lengthField % LAST_FRAME;
      if (length > 2 * frameBytesMax) throw corruptObject(name, `frame ${frame} is too long`);
      const sealed = await reader.take(length + cipher.checkBytes, `in frame ${frame}`);
      const content = cipher.open(lengthField, sealed.subarray(0, length), sealed.subarray(length));
      if (content === undefined) throw corruptObject(name, `frame ${frame} fails its checksum`);
      if (lengthField >= LAST_FRAME) break;
      const chunkSize = chunkSizeFor(4 * length);
      yield brotliDecompressSync(content, { chunkSize, maxOutputLength: frameBytesMax });
    }
    if (!(await reader.ended())) throw corruptObject(name, "it has trailing bytes");
  } finally {
    await reader.close();
  }
}

const KEY_SETTINGS = "NORNICDB_BACKUP_ENCRYPTION_KEY or NORNICDB_BACKUP_ENCRYPTION_KEY_FILE";

/** Verifies the header, and returns the object's key if it is encrypted. */
function keyOf(name: string, header: Buffer, secret: string | undefined): Buffer | undefined {
  const isIntact = header.readUInt32BE(AT.checksum) === crc32(header.subarray(0, AT.checksum));
  if (!isIntact || !header.subarray(0, MAGIC.length).equals(MAGIC))
    throw corruptObject(name, "its header is invalid");
  const [version, cipher] = [header.readUInt16BE(AT.version), header.readUInt16BE(AT.cipher)];
  if (version !== VERSION || cipher > 1) {
    const message = `the backup object ${name} has format ${version} and cipher ${cipher}; this program reads format ${VERSION}`;
    throw new BackupError("BACKUP_CORRUPT", message, "use the version that wrote the backup");
  }
  const refuse = (problem: string, hint: string) =>
    new BackupError("BACKUP_KEY", `the backup object ${name} ${problem}`, hint);
  if (secret === undefined) {
    if (cipher === 0) return undefined;
    throw refuse("is encrypted, and no key is set", `set ${KEY_SETTINGS}`);
  }
  // Accepting it would let anyone who can write to the store bypass authentication.
  if (cipher === 0) throw refuse("is not encrypted, but a key is set", `unset ${KEY_SETTINGS}`);
  const { key, check } = derive(secret, header.subarray(AT.salt, AT.keyCheck));
  if (check.equals(header.subarray(AT.keyCheck, AT.checksum))) return key;
  throw refuse("was encrypted with a different key", `set ${KEY_SETTINGS} to that key`);
}
