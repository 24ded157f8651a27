import type { SqlBatch } from "./protocol.ts";

/** The kind of a message and its length, which counts itself. */
const KIND_BYTES = 1;

/** Returns rows that have all arrived, in the portions that the client asks for. */
export function readyRows(whole: SqlBatch): { next(rowsMax: number): SqlBatch; close(): void } {
  let { bytes, rows } = whole;
  return {
    next: (rowsMax) => {
      const count = rowsMax === 0 ? rows : Math.min(rowsMax, rows);
      const end = count === rows ? bytes.length : endOf(bytes, count);
      const batch = { bytes: bytes.subarray(0, end), rows: count, isLast: count === rows };
      bytes = bytes.subarray(end);
      rows -= count;
      return batch;
    },
    close: () => {},
  };
}

/** The offset after this number of messages. */
function endOf(bytes: Uint8Array, messages: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let end = 0;
  for (let i = 0; i < messages; i += 1) end += KIND_BYTES + view.getInt32(end + KIND_BYTES);
  return end;
}
