import { join } from "node:path";
import type { File, FileSystem } from "../../runtime/index.ts";

/** In the data directory. Its first four bytes mirror the read lease. */
export const READ_STATUS_FILE = join("local", "read-status");

/** What the mirror holds while the grant with this number of revocations permits a read. */
export const mirroredGrant = (revocations: bigint): number => Number(revocations % 2n ** 31n) + 1;
export const NO_GRANT = 0;

/**
 * Publishes the state of the read lease to other processes, which share no memory with the node.
 * They share the page cache, so a write is visible to them when it returns.
 */
export class LeaseMirror {
  readonly #fileSystem: FileSystem;
  readonly #directory: string | undefined;
  readonly #bytes = Buffer.alloc(4);
  #file: File | undefined;
  #published = NO_GRANT;
  #isClosed = false;

  constructor(fileSystem: FileSystem, dataDirectory: string | undefined) {
    this.#fileSystem = fileSystem;
    this.#directory = dataDirectory;
  }

  /** Never throws. Without the mirror, each read of another process passes a barrier. */
  publish(value: number): void {
    if (value === this.#published || this.#isClosed || this.#directory === undefined) return;
    try {
      this.#file ??= this.#fileSystem.open(join(this.#directory, READ_STATUS_FILE), "write");
      this.#bytes.writeUInt32LE(value);
      this.#file.write(this.#bytes, 0);
      this.#published = value;
    } catch {
      this.#invalidate();
    }
  }

  close(): void {
    this.publish(NO_GRANT);
    this.#isClosed = true;
    this.#file?.close();
  }

  /** A full copy-on-write volume refuses even an overwrite. A file without bytes permits no read. */
  #invalidate(): void {
    try {
      this.#file?.truncate(0);
      this.#published = NO_GRANT;
    } catch {
      // The volume has failed, which stops the node. Its last grant expires within `GRANT_MS`.
    }
  }
}
