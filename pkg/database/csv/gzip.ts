import { Inflate } from "pako";
import { EncodingError } from "./errors.ts";

/** Deflate expands its input about 1,000 times at most, so this bounds the output of one step. */
const STEP_BYTES = 16 * 1024;
const GZIP_WINDOW_BITS = 15 + 16;

const OTHER_ARCHIVES: readonly (readonly [magic: string, name: string])[] = [
  ["504b0304", "a ZIP archive or an Excel workbook"],
  ["28b52ffd", "compressed with zstd"],
  ["fd377a58", "compressed with xz"],
];

/**
 * Decompresses the input if it is gzip, and passes it on unchanged otherwise. Node's zlib cannot
 * stream synchronously, as the decoders do.
 * @throws EncodingError for corrupt or truncated gzip data, and for other archive formats
 */
export function* decompress(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  let gunzip: Gunzip | null | undefined;
  for (const chunk of chunks) {
    if (gunzip === undefined) gunzip = isGzip(chunk) ? new Gunzip() : null;
    if (gunzip === null) yield chunk;
    else
      for (let at = 0; at < chunk.length; at += STEP_BYTES)
        yield* gunzip.push(chunk.subarray(at, at + STEP_BYTES));
  }
  if (gunzip?.isInMember) throw new EncodingError(0, "is where the gzip data is truncated");
}

function isGzip(start: Uint8Array): boolean {
  const magic = Buffer.from(start.subarray(0, 4)).toString("hex");
  const other = OTHER_ARCHIVES.find(([known]) => known === magic)?.[1];
  if (other === undefined) return magic.startsWith("1f8b");
  throw new EncodingError(0, `shows that the file is ${other}: supply plain text or gzip`);
}

/** A gzip file may be a concatenation of members. */
class Gunzip {
  #inflater: Inflate | undefined;

  get isInMember(): boolean {
    return this.#inflater !== undefined;
  }

  push(bytes: Uint8Array): readonly Uint8Array[] {
    const output: Uint8Array[] = [];
    this.#inflater ??= new Inflate({ windowBits: GZIP_WINDOW_BITS });
    const inflater = this.#inflater;
    inflater.onData = (data) => output.push(data);
    inflater.push(bytes);
    if (inflater.err !== 0)
      throw new EncodingError(0, `or a later one has corrupt gzip data: ${inflater.msg}`);
    if (inflater.ended) this.#inflater = undefined;
    return output;
  }
}
