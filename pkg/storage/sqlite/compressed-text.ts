import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

/**
 * Shorter texts are stored as they are. Compressing batches of single writes would cost 4 to 5 µs
 * per write, and the retention window bounds their history anyway. Bulk writes are what fills it.
 */
export const COMPRESSED_BYTES_MIN = 128 * 1024;

/** The length of the text in bytes, little-endian, precedes the Brotli stream. */
const HEADER_BYTES = 4;
const CHUNK_BYTES_MAX = 1024 * 1024;

export function compressBytes(bytes: Buffer): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES);
  header.writeUInt32LE(bytes.length);
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: 1,
    [constants.BROTLI_PARAM_LGWIN]: 18,
  };
  return Buffer.concat([header, brotliCompressSync(bytes, { params })]);
}

/** @returns an empty string for a corrupt blob, so that the checksum of the text fails */
export function expandText(stored: string | Buffer): string {
  if (!Buffer.isBuffer(stored)) return stored;
  try {
    const maxOutputLength = stored.readUInt32LE(0);
    const chunkSize = Math.min(maxOutputLength + constants.Z_MIN_CHUNK, CHUNK_BYTES_MAX);
    const stream = stored.subarray(HEADER_BYTES);
    return brotliDecompressSync(stream, { maxOutputLength, chunkSize }).toString();
  } catch {
    return "";
  }
}
