/**
 * HO-4: every cut has every changed byte, and all output waits for it. So a large write may run only
 * a little ahead of the log, and no cut has much of it.
 */

import { closeSync, fstatSync, openSync, readFileSync } from "node:fs";
import { isReplicated } from "../unlisted/guard-calls.ts";
import { attempt } from "../unlisted/record.ts";
import { OUTPUT_LIMITS } from "./limits.ts";
import type { OutputLink } from "./link.ts";
import { SEQUENTIAL_FLAGS } from "./protocol.ts";

/** Of all large files of this thread, since one of them last waited for a cut. */
let unloggedBytes = 0;

/** A descriptor that is written sequentially. */
export class PacedFile {
  readonly #link: OutputLink | undefined;
  readonly #fd: number;
  #bytes: number;
  #bytesAtWait = 0;
  #isReplicated: boolean | undefined;
  #marker: number | undefined;
  #isEnded = false;

  /**
   * @param link - undefined if no output is held, so that nothing needs to wait
   * @param bytes - what has been written already
   */
  constructor(link: OutputLink | undefined, fd: number, bytes = 0) {
    this.#link = link;
    this.#fd = fd;
    this.#bytes = bytes;
  }

  async write(bytes: Uint8Array, writePiece: (piece: Uint8Array) => Promise<void>): Promise<void> {
    for (let at = 0; at < bytes.length; at += OUTPUT_LIMITS.pieceBytes) {
      const piece = bytes.subarray(at, at + OUTPUT_LIMITS.pieceBytes);
      await writePiece(piece);
      if (this.#mustWait(piece.length)) await this.#wait();
    }
  }

  [Symbol.dispose](): void {
    if (this.#marker !== undefined) closeSync(this.#marker);
    this.#marker = undefined;
    this.#isEnded = true;
  }

  #mustWait(written: number): boolean {
    const { unstagedBytesMax, unloggedBytesMax, pieceBytes } = OUTPUT_LIMITS;
    this.#bytes += written;
    if (this.#bytes <= unstagedBytesMax || this.#isEnded) return false;
    this.#isReplicated ??= isReplicated(`/proc/self/fd/${this.#fd}`);
    if (!this.#isReplicated) return false;
    unloggedBytes += written;
    // The lines of a log must not wait for an upload beside it.
    if (this.#bytes - this.#bytesAtWait < pieceBytes) return false;
    return unloggedBytes >= unloggedBytesMax || this.#bytesAtWait === 0;
  }

  async #wait(): Promise<void> {
    this.#bytesAtWait = this.#bytes;
    // The node reads any other file whole, which more cuts would only repeat.
    if (this.#marker === undefined && !attempt(() => this.#isAtEnd())) return;
    unloggedBytes = 0;
    await this.#link?.barrier();
    // After the barrier, the node has forgotten any former content of this inode.
    if (!this.#isEnded)
      this.#marker ??= attempt(() => openSync(`/proc/self/fd/${this.#fd}`, SEQUENTIAL_FLAGS));
  }

  #isAtEnd(): boolean {
    const info = readFileSync(`/proc/self/fdinfo/${this.#fd}`, "latin1");
    return Number(/^pos:\s*(\d+)/.exec(info)?.[1]) === fstatSync(this.#fd).size;
  }
}
