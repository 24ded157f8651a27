import { ReplicationError } from "../../replication/errors.ts";
import { SQLITE_LIMITS } from "../limits.ts";

/** The memory of a row and of a value besides their content. */
const ROW_BYTES = 32;
const VALUE_BYTES = 16;

/** The memory that a listener has for one more result. */
export interface ResultRoom {
  readonly freeBytes: number;
  /** What it would have without other clients. */
  readonly bytesMax: number;
}

/** @returns a check for each row of one result, which receives the size of its content so far */
export function resultCheck(
  room: ResultRoom | undefined,
): (bytes: number, columns: number) => void {
  const { bytesMax = SQLITE_LIMITS.readBytesMax, freeBytes = Infinity } = room ?? {};
  let overhead = 0;
  return (bytes, columns) => {
    if (room !== undefined) overhead += ROW_BYTES + columns * VALUE_BYTES;
    if (bytes + overhead > bytesMax) {
      const message = `the result exceeds ${Math.floor(bytesMax / 2 ** 20)} MiB: read it in parts, with LIMIT`;
      throw new ReplicationError("TOO_LARGE", message);
    }
    if (bytes + overhead > freeBytes) {
      const message =
        "other requests and unread responses hold the memory for the result: retry shortly";
      throw new ReplicationError("OVERLOADED", message);
    }
  };
}
