import { crc32 } from "node:zlib";
import { CommandType } from "../../replication/command.js";
import type { Envelope } from "../../replication/command-envelope.js";
import { splitPacked } from "./packed-command.js";

/**
 * Suffix that marks a command whose data may differ between retries, such as a query's write set.
 * Such a command is exempt from the check that rejects a request id reused with different data.
 */
export const NON_REPEATABLE_SUFFIX = ',"anew":true}';
const NON_REPEATABLE_BYTES = [...Buffer.from(NON_REPEATABLE_SUFFIX)];

/**
 * Returns the checksum of a batch of graph writes, used to detect a different request under a
 * reused id.
 * @returns undefined for other command types, and for commands marked with `NON_REPEATABLE_SUFFIX`
 */
export function requestChecksum({
  type,
  data,
}: Pick<Envelope, "type" | "data">): number | undefined {
  if (type !== CommandType.batchWrite) return undefined;
  const start = data.length - NON_REPEATABLE_BYTES.length;
  return NON_REPEATABLE_BYTES.every((byte, at) => data[start + at] === byte)
    ? undefined
    : (splitPacked(data)?.checksum ?? crc32(data));
}
