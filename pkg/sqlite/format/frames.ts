/** The messages on a node's socket and its pipes: each follows its length in four bytes. */

import type { Readable } from "node:stream";
import type { Packed } from "../values.ts";

const LENGTH_BYTES = 4;

export function toFrame(message: Packed, prefix = ""): Buffer {
  const start = LENGTH_BYTES + Buffer.byteLength(prefix);
  const frame = Buffer.allocUnsafe(start + Buffer.byteLength(message));
  frame.writeUInt32BE(frame.length - LENGTH_BYTES);
  frame.write(prefix, LENGTH_BYTES);
  if (typeof message === "string") frame.write(message, start);
  else frame.set(message, start);
  return frame;
}

/** Destroys the stream if `onMessage` throws. */
export function splitFrames(stream: Readable, onMessage: (message: Buffer) => void): void {
  let chunks: Buffer[] = [];
  let bytes = 0;
  let neededBytes = LENGTH_BYTES;
  stream.on("data", (chunk: Buffer) => {
    chunks.push(chunk);
    bytes += chunk.length;
    try {
      while (bytes >= neededBytes && !stream.destroyed) {
        const data = chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks, bytes);
        const end = LENGTH_BYTES + data.readUInt32BE();
        const isWhole = end <= bytes;
        const rest = isWhole ? data.subarray(end) : data;
        chunks = rest.length > 0 ? [rest] : [];
        bytes = rest.length;
        neededBytes = isWhole ? LENGTH_BYTES : end;
        if (isWhole) onMessage(data.subarray(LENGTH_BYTES, end));
      }
    } catch {
      stream.destroy();
    }
  });
}
