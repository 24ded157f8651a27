/** The chunks of the `RequestArchive`, which are rows of the `meta` table. */

import { isValidChunk } from "../../state-machine/archive-segment.ts";
import type { ChunkTable } from "../../state-machine/request-archive.ts";
import { correctBitFlip } from "../integrity/bit-flip.ts";
import { corruptionError } from "../integrity/corruption.ts";
import type { Connection } from "./connection.ts";

const keyOf = (number: number): string => `ids:${String(number).padStart(16, "0")}`;

export function chunkTable(connection: Connection): ChunkTable {
  const put = connection.prepare("INSERT OR REPLACE INTO meta VALUES (?, ?)");
  const remove = connection.prepare("DELETE FROM meta WHERE key BETWEEN ? AND ?");
  return {
    put: (key, chunk) => put.run(keyOf(key), chunk),
    delete: (first, last) => remove.run(keyOf(first), keyOf(last)),
  };
}

/**
 * Reads in slices, so that the connection is free between two chunks. Corrects a single-bit error.
 * @throws StateMachineError `STORAGE_DAMAGED`
 */
export function* storedChunks(connection: Connection): Iterable<Uint8Array> {
  const slice = connection
    .prepare(
      "SELECT key, CAST(value AS BLOB) FROM meta WHERE key > ? AND key < 'ids;' ORDER BY key LIMIT 256",
    )
    .raw();
  for (let after: string | undefined = "ids:"; after !== undefined;) {
    const rows = slice.all(after) as [string, Buffer | null][];
    for (const [, chunk] of rows) {
      if (chunk === null || !(isValidChunk(chunk) || correctBitFlip(chunk, isValidChunk)))
        throw corruptionError("the archive of request ids");
      yield chunk;
    }
    after = rows.at(-1)?.[0];
  }
}
