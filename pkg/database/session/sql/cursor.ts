import type { ByteBudget } from "../../../base/index.ts";
import type { SqlRows } from "../../../storage/index.ts";
import type { RowEncoder } from "../../sql/index.ts";
import { RetainedMemory, sendingBytes } from "../retained-memory.ts";
import { SQL_LIMITS } from "./limits.ts";
import type { SqlBatch } from "./protocol.ts";

/** The result rows of a statement, as protocol messages. */
export class Cursor {
  #source: { readonly rows: SqlRows; readonly encode: RowEncoder } | undefined;
  /** Encoded rows; those from `#position` on have not been sent. */
  #buffered: Buffer[];
  #position = 0;
  #bufferedBytes = 0;
  #memory: RetainedMemory | undefined;

  /** @param source - the rows that follow the buffered ones */
  constructor(
    buffered: Buffer[],
    source?: { readonly rows: SqlRows; readonly encode: RowEncoder },
  ) {
    this.#buffered = buffered;
    this.#source = source;
    for (const message of buffered) this.#bufferedBytes += message.length;
  }

  /** Whether all rows are buffered and fit into one batch. */
  get isSmall(): boolean {
    return this.#source === undefined && this.#bufferedBytes <= SQL_LIMITS.batchBytes;
  }

  /**
   * Reads ahead one batch, and further as long as `needsAll` returns true.
   * @param hold - accounts for each row beyond that batch
   */
  fill(needsAll: () => boolean, hold: (message: Buffer) => void): void {
    while (this.#bufferedBytes < SQL_LIMITS.batchBytes && this.#readRow());
    while (needsAll() && this.#readRow()) hold(this.#buffered.at(-1) as Buffer);
  }

  /**
   * Reserves the memory of a result that outlives the call that opened it.
   * @throws ReplicationError `OVERLOADED`
   */
  retain(budget: ByteBudget | undefined): void {
    const rowBytesMax = this.#buffered.reduce((max, { length }) => Math.max(max, length), 0);
    this.#memory = new RetainedMemory(budget);
    this.#memory.growTo(this.#bufferedBytes + sendingBytes(SQL_LIMITS.batchBytes + rowBytesMax));
  }

  /** @param rowsMax - 0 for as many as a batch holds */
  take(rowsMax: number): SqlBatch {
    const messages: Buffer[] = [];
    let size = 0;
    while (size < SQL_LIMITS.batchBytes && (rowsMax === 0 || messages.length < rowsMax)) {
      if (this.#position === this.#buffered.length) {
        [this.#buffered, this.#position] = [[], 0];
        if (!this.#readRow()) break;
      }
      const message = this.#buffered[this.#position] as Buffer;
      this.#position += 1;
      messages.push(message);
      size += message.length;
    }
    this.#bufferedBytes -= size;
    this.#memory?.growTo(sendingBytes(size));
    // Small buffers share a pool, all of which would be copied to the other thread.
    const bytes = new Uint8Array(size);
    let offset = 0;
    for (const message of messages) {
      bytes.set(message, offset);
      offset += message.length;
    }
    // The next fetch proves that the client has received a large batch, and frees its memory.
    const isHeld = this.#memory?.isReserved && sendingBytes(size) > 0;
    const isLast =
      !isHeld && this.#source === undefined && this.#position === this.#buffered.length;
    return { bytes, rows: messages.length, isLast };
  }

  /** Idempotent. */
  close(): void {
    this.#memory?.release();
    this.#closeSource();
  }

  #closeSource(): void {
    this.#source?.rows.close();
    this.#source = undefined;
  }

  /** @returns false at the end */
  #readRow(): boolean {
    const row = this.#source?.rows.next();
    if (row === undefined || this.#source === undefined) {
      this.#closeSource();
      return false;
    }
    const message = this.#source.encode(row);
    this.#buffered.push(message);
    this.#bufferedBytes += message.length;
    return true;
  }
}
