import { byteBudget, type QueryMemory } from "../../base/index.ts";
import { SqlError } from "./errors.ts";
import type { Cell } from "./types/arrays.ts";

/** The shared budget is drawn in such steps, and a statement's first step is free. */
const STEP_BYTES = 64 * 1024;
/** A value's header, its slot in an array, and its copies while a result is encoded. */
const CELL_BYTES = 64;

const UNLIMITED: QueryMemory = { queryBytesMax: Infinity, total: byteBudget(Infinity) };

/** Estimates the memory that a value occupies in JavaScript. */
export function cellBytes(cell: Cell): number {
  if (typeof cell === "string") return CELL_BYTES + 2 * cell.length;
  return CELL_BYTES + (cell instanceof Uint8Array ? cell.length : 0);
}

export function rowBytes(row: readonly Cell[]): number {
  let bytes = CELL_BYTES;
  for (const cell of row) bytes += cellBytes(cell);
  return bytes;
}

/** Counts the memory of the running statement against its own limit and the shared budget. */
export class StatementMemory {
  readonly #limits: QueryMemory;
  #used = 0;
  #reserved = 0;
  #rowBytes = 0;
  #inputBytes = 0;

  constructor(limits: QueryMemory = UNLIMITED) {
    this.#limits = limits;
  }

  /** @throws SqlError `53200`, having counted nothing */
  hold(bytes: number): void {
    const { queryBytesMax, total } = this.#limits;
    const used = this.#used + bytes;
    if (used > queryBytesMax) throw statementTooLarge(queryBytesMax);
    const missing = reservationFor(used) - this.#reserved;
    if (missing > 0) {
      if (!total.reserve(missing)) throw totalExhausted(total.bytesMax);
      this.#reserved += missing;
    }
    this.#used = used;
  }

  release(bytes: number): void {
    this.#used = Math.max(0, this.#used - bytes);
    const surplus = this.#reserved - reservationFor(this.#used);
    if (surplus <= 0) return;
    this.#limits.total.release(surplus);
    this.#reserved -= surplus;
  }

  /** Fails unless a function could use this much while it runs. */
  checkPeak(bytes: number): void {
    this.hold(bytes);
    this.release(bytes);
  }

  /** Holds a computed value until `nextRow`. */
  holdForRow(bytes: number): void {
    this.hold(bytes);
    this.#rowBytes += bytes;
  }

  nextRow(): void {
    if (this.#rowBytes === 0) return;
    this.release(this.#rowBytes);
    this.#rowBytes = 0;
  }

  /** Holds an aggregate's input, which its group then claims with `takeInput`. */
  holdInput(bytes: number): void {
    this.hold(bytes);
    this.#inputBytes += bytes;
  }

  /** @returns the bytes of `holdInput` since the last call, which the caller must release */
  takeInput(): number {
    const bytes = this.#inputBytes;
    this.#inputBytes = 0;
    return bytes;
  }

  releaseAll(): void {
    this.#rowBytes = 0;
    this.#inputBytes = 0;
    this.release(this.#used);
  }
}

const reservationFor = (used: number): number => Math.floor(used / STEP_BYTES) * STEP_BYTES;

function statementTooLarge(bytesMax: number): SqlError {
  const message = `out of memory: the statement needs more than ${bytesMax} bytes (NORNICDB_QUERY_MEMORY_BYTES)`;
  const hint = "aggregate or write fewer rows at once, or raise that setting";
  return new SqlError("53200", message, { hint });
}

function totalExhausted(bytesMax: number): SqlError {
  const message = `out of memory: the running statements together need more than ${bytesMax} bytes (NORNICDB_QUERY_MEMORY_TOTAL_BYTES), or than the memory budget has left`;
  const hint = "run fewer large statements at once, or raise that setting";
  return new SqlError("53200", message, { hint });
}
