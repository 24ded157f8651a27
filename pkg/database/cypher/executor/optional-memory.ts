import { CypherError } from "../errors.ts";
import { Reservation } from "./memory.ts";
import type { ExecutionState } from "./state.ts";

/** The part of a statement's budget that one such structure may take. */
const SHARE_MAX = 1 / 4;

/** The memory of a structure that only saves time. The statement continues without it if it does not fit. */
export class OptionalMemory {
  readonly #reservation: Reservation;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor({ memory, context }: ExecutionState) {
    this.#reservation = new Reservation(memory);
    this.#bytesMax = SHARE_MAX * (context.memory?.queryBytesMax ?? Infinity);
  }

  /** Counts an entry of a hash table. @returns false, having released everything, if it does not fit */
  addEntry(key: unknown): boolean {
    const bytes = ENTRY_BYTES + (typeof key === "string" ? 2 * key.length : 0);
    this.#bytes += bytes;
    try {
      if (this.#bytes <= this.#bytesMax) {
        this.#reservation.grow(bytes);
        return true;
      }
    } catch (error) {
      if (!(error instanceof CypherError)) throw error;
    }
    this.release();
    return false;
  }

  release(): void {
    this.#reservation.release();
    this.#bytes = 0;
  }
}

const ENTRY_BYTES = 48;
