import { crc32 } from "node:zlib";
import { CommandType } from "../../replication/command.ts";
import type { Envelope } from "../../replication/command-envelope.ts";
import { splitPacked } from "./packed-command.ts";

/**
 * Suffix that marks a command whose data may differ between retries, such as a query's write set.
 * Such a command is exempt from the check that rejects a request id reused with different data.
 */
export const NON_REPEATABLE_SUFFIX = ',"anew":true}';
const NON_REPEATABLE_BYTES = [...Buffer.from(NON_REPEATABLE_SUFFIX)];

/**
 * The types that a value keeps if it is written back unchanged. JSON hides `all` of them, and
 * JavaScript only that of whole `floats`.
 */
export type KeptTypes = "all" | "floats";

/**
 * The suffixes that mark such commands. The checksum omits them, because a request may be retried
 * at a later format level than that of its first attempt.
 */
export const KEPT_TYPES_SUFFIXES: Readonly<Record<KeptTypes, string>> = {
  all: ',"readable":true}',
  floats: ',"keepsFloats":true}',
};
const READABLE_BYTES = [...Buffer.from(KEPT_TYPES_SUFFIXES.all)];
const KEEPS_FLOATS_BYTES = [...Buffer.from(KEPT_TYPES_SUFFIXES.floats)];

const endsWith = (data: Buffer, suffix: readonly number[]): boolean =>
  suffix.every((byte, at) => data[data.length - suffix.length + at] === byte);

export const isQueryCommand = (data: Buffer): boolean => endsWith(data, NON_REPEATABLE_BYTES);

export function keptTypesOf(data: Buffer): KeptTypes | undefined {
  if (endsWith(data, KEEPS_FLOATS_BYTES)) return "floats";
  return endsWith(data, READABLE_BYTES) ? "all" : undefined;
}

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
  const kept = keptTypesOf(data);
  if (kept === undefined) return crc32(data);
  return crc32("}", crc32(data.subarray(0, -KEPT_TYPES_SUFFIXES[kept].length)));
}
