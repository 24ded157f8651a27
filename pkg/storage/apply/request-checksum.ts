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
 * Suffix that marks a command whose values come from JSON without types. The checksum omits it,
 * because a request may be sent below format level 14 and retried at that level.
 */
export const READABLE_SUFFIX = ',"readable":true}';
const READABLE_BYTES = [...Buffer.from(READABLE_SUFFIX)];

const endsWith = (data: Buffer, suffix: readonly number[]): boolean =>
  suffix.every((byte, at) => data[data.length - suffix.length + at] === byte);

export const isQueryCommand = (data: Buffer): boolean => endsWith(data, NON_REPEATABLE_BYTES);
export const isReadableCommand = (data: Buffer): boolean => endsWith(data, READABLE_BYTES);

/**
 * Returns the checksum of a batch of graph writes, used to detect a different request under a
 * reused id.
 * @returns undefined for other command types, and for commands marked with `NON_REPEATABLE_SUFFIX`
 */
export function requestChecksum({
  type,
  data,
}: Pick<Envelope, "type" | "data">): number | undefined {
  if (type !== CommandType.batchWrite || isQueryCommand(data)) return undefined;
  const packed = splitPacked(data);
  if (packed !== undefined) return packed.checksum;
  if (!isReadableCommand(data)) return crc32(data);
  return crc32("}", crc32(data.subarray(0, -READABLE_BYTES.length)));
}
