import { closeSync, openSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { FULL } from "../../../replication/core/disk-conditions.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { codeOf } from "../../../runtime/node/system-error.ts";
import { readAt } from "../../disk/read-disk.ts";
import { FILE_LIMITS } from "../../limits.ts";

export type Spooled = Buffer | readonly [position: number, length: number];

/** What a cut has read and not sent. It goes to a file beyond a budget, so no suspension waits for the log. */
export class Spool {
  /** By their hash. */
  readonly chunks = new Map<string, Spooled>();
  chunkBytes = 0;
  readonly #file: string;
  #memoryBytes = 0;
  #descriptor: number | undefined;
  #end = 0;

  constructor(directory: string) {
    this.#file = path.join(directory, "spool");
  }

  put(bytes: Buffer): Spooled {
    if (this.#memoryBytes < FILE_LIMITS.memoryBytesMax) {
      this.#memoryBytes += bytes.length;
      return bytes;
    }
    try {
      this.#descriptor ??= openSync(this.#file, "w+", 0o600);
      if (this.#end === 0) rmSync(this.#file);
      writeFileSync(this.#descriptor, bytes);
    } catch (error) {
      throw codeOf(error) === "ENOSPC" ? new ReplicationError("OVERLOADED", FULL) : error;
    }
    this.#end += bytes.length;
    return [this.#end - bytes.length, bytes.length];
  }

  get(spooled: Spooled): Buffer {
    return Buffer.isBuffer(spooled) ? spooled : readAt(this.#descriptor ?? -1, ...spooled);
  }

  addChunk(hash: string, bytes: Buffer): void {
    if (this.chunks.has(hash)) return;
    this.chunks.set(hash, this.put(bytes));
    this.chunkBytes += bytes.length;
  }

  /** Call when the log has them. */
  dropChunks(): void {
    for (const one of this.chunks.values())
      if (Buffer.isBuffer(one)) this.#memoryBytes -= one.length;
    this.chunks.clear();
    this.chunkBytes = 0;
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
  }
}
