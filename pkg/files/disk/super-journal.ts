/**
 * FS-9: a commit of several databases ends each journal with the absolute path of a super-journal, and
 * takes effect when it deletes that file. SQLite discards a journal whose super-journal is missing, as
 * it is on every other member. Without the name, each member rolls back.
 */

import { statOf } from "./read-disk.ts";

const MAGIC = "d9d505f920a163d7";
/** A page number precedes the name. Its length, its checksum and the magic follow it. */
const PREFIX_BYTES = 4;
const SUFFIX_BYTES = 16;
const NAME_BYTES_MAX = 4096;

/** @returns the journal's size without that name; undefined unless it names a super-journal that exists */
export function sizeWithoutSuperJournal(
  size: number,
  read: (offset: number, length: number) => Buffer,
): number | undefined {
  const suffix = read(Math.max(size - SUFFIX_BYTES, 0), SUFFIX_BYTES);
  if (suffix.subarray(8).toString("hex") !== MAGIC) return undefined;
  const length = suffix.readUInt32BE(0);
  const start = size - SUFFIX_BYTES - length;
  if (length > NAME_BYTES_MAX || start < PREFIX_BYTES) return undefined;
  const name = read(start, length).toString();
  return !name.includes("\0") && statOf(name)?.size ? start - PREFIX_BYTES : undefined;
}
