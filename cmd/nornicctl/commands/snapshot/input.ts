import { createReadStream } from "node:fs";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { StateMachineError } from "../../../../pkg/replication/ports/index.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";

const READ_BYTES = 1024 * 1024;
const GZIP = "1f8b";
/** The magic numbers of other compressed formats, and the command that unpacks each to a pipe. */
const OTHER_FORMATS = [
  ["28b52ffd", "zstd", "zstd -dc"],
  ["fd377a585a00", "xz", "xz -dc"],
  ["425a68", "bzip2", "bzip2 -dc"],
  ["04224d18", "lz4", "lz4 -dc"],
  ["504b0304", "zip", "unzip -p"],
] as const;
const MAGIC_BYTES = 6;

function openInput(file: string, io: Io): AsyncIterable<Uint8Array> {
  if (file !== "-") return createReadStream(file, { highWaterMark: READ_BYTES });
  if (io.input !== undefined && !Object(io.input).isTTY) return io.input as AsyncIterable<Buffer>;
  const next = "specify a file, or pipe a snapshot into the command";
  throw usageError("refusing to read a snapshot from a terminal", next);
}

/**
 * Reads a snapshot from a file, or from standard input for `-`, and decompresses gzip.
 * @param onRead - receives the number of bytes read so far, before decompression
 */
export async function* readSnapshotInput(
  file: string,
  io: Io,
  onRead: (bytes: number) => void = () => {},
): AsyncGenerator<Uint8Array> {
  const pieces = openInput(file, io)[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < MAGIC_BYTES) {
    const next = await pieces.next();
    if (next.done) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* all() {
    let bytes = head.length;
    onRead(bytes);
    yield head;
    for await (const piece of { [Symbol.asyncIterator]: () => pieces }) {
      bytes += piece.length;
      onRead(bytes);
      yield piece;
    }
  }
  const magic = head.subarray(0, MAGIC_BYTES).toString("hex");
  const [, format, unpack] = OTHER_FORMATS.find(([start]) => magic.startsWith(start)) ?? [];
  if (format !== undefined) {
    await pieces.return?.();
    const cause = `${file === "-" ? "the input" : file} is compressed with ${format}`;
    const next = `pipe it through ${unpack}, and pass - as the file`;
    throw new Failure(EXIT.failed, "SNAPSHOT_INVALID", cause, next);
  }
  yield* magic.startsWith(GZIP) ? gunzipped(all()) : all();
}

async function* gunzipped(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    // An error of either stream also ends the iteration, so the callback need not report it.
    yield* pipeline(Readable.from(source), createGunzip({ chunkSize: READ_BYTES }), () => {});
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (!code?.startsWith("Z_")) throw error;
    const text = `the snapshot is not usable: its gzip stream is corrupt or truncated (${message})`;
    throw new StateMachineError("SNAPSHOT_INVALID", text, { cause: error });
  }
}
