import { COLUMN_VALUE_BYTES_MAX, type Key } from "../keyed-graph.ts";
import { estimateBytes, type Value } from "../values/index.ts";
import { Page } from "./page.ts";

const COLUMN_BYTES = 256;
export const NULL_INTEGER = -(2 ** 31);
/** V8 stores a string without these characters in one byte per character. */
const BEYOND_LATIN1 = /[\u0100-\uffff]/;

/** A cached value; undefined if it must be read from the store. */
export type Cell = Value | undefined;

/** The columns that every node or relationship has. */
export const LABELS = 0;
export const ID = 1;
/** The ids and the keys of a relationship's ends. */
export const FROM = 2;
export const TO = 3;
export const SOURCE = 4;
export const TARGET = 5;
export const FIRST_PROPERTY = 6;

/** One column of a page. Numbers are stored unboxed until it gets any other value. */
export class Column {
  /** The interned value that all entities of the page have, if there is one. Reading it misses no CPU cache. */
  shared: Cell;
  /** The memory that it takes, including the values that have been replaced. */
  bytes = 0;
  /** The cache's clock at the last read. */
  usedAt = 0;
  #integers: Int32Array | undefined;
  /** NaN stands for null. */
  #numbers: Float64Array | undefined;
  #cells: Cell[] | undefined;

  /** Defined while all values are 32-bit integers or null. */
  get integers(): Int32Array | undefined {
    return this.#integers;
  }

  get(offset: number): Cell {
    const integers = this.#integers;
    if (integers !== undefined) {
      const integer = integers[offset] as number;
      return integer === NULL_INTEGER ? null : integer;
    }
    const numbers = this.#numbers;
    if (numbers === undefined) return this.#cells === undefined ? null : this.#cells[offset];
    const number = numbers[offset] as number;
    return Number.isNaN(number) ? null : number;
  }

  /**
   * @param isShared - the value is interned, and costs no memory of its own
   * @returns the bytes that this allocated
   */
  set(offset: number, cell: Cell, size: number, isShared: boolean): number {
    const before = this.bytes;
    if (before === 0 && cell === null) return 0;
    if (isShared && cell !== null)
      this.shared = before === 0 || cell === this.shared ? cell : undefined;
    if (this.#cells === undefined) this.#widenFor(cell, size);
    if (this.#integers !== undefined)
      this.#integers[offset] = (cell as number | null) ?? NULL_INTEGER;
    else if (this.#numbers !== undefined)
      this.#numbers[offset] = (cell as number | null) ?? Number.NaN;
    else {
      const bytes = cell === undefined || isShared ? 0 : estimateBytes(cell);
      const fits = bytes <= COLUMN_VALUE_BYTES_MAX;
      (this.#cells as Cell[])[offset] = fits ? cell : undefined;
      if (fits)
        this.bytes +=
          typeof cell === "string" && !BEYOND_LATIN1.test(cell) ? bytes - cell.length : bytes;
    }
    return this.bytes - before;
  }

  /** Selects the smallest representation that holds the present values and `cell`. */
  #widenFor(cell: Cell, size: number): void {
    if (cell === null) return;
    const isEmpty = this.bytes === 0;
    if (typeof cell !== "number" || !Number.isFinite(cell)) {
      this.#cells = isEmpty
        ? new Array(size).fill(null)
        : Array.from({ length: size }, (_, at) => this.get(at));
      this.#integers = undefined;
      this.#numbers = undefined;
    } else if (this.#numbers !== undefined) return;
    else if (Object.is(cell | 0, cell) && cell !== NULL_INTEGER)
      this.#integers ??= new Int32Array(size).fill(NULL_INTEGER);
    else {
      const numbers = new Float64Array(size);
      for (let at = 0; at < size; at += 1)
        numbers[at] = (this.get(at) as number | null) ?? Number.NaN;
      this.#numbers = numbers;
      this.#integers = undefined;
    }
    this.bytes = COLUMN_BYTES + size * (this.#integers === undefined ? 8 : 4);
  }
}

/** The store's list of the entities with a label. */
export interface Members {
  between(label: string, from: Key, to: Key): readonly Key[];
}

/** Some columns of a range of nodes or relationships. A key without an entity has nulls. */
export class RecordPage extends Page {
  readonly columns: (Column | undefined)[] = [];
  /** The results of `keysWith`; null where the page cannot tell. */
  readonly #keysByLabel = new Map<string | undefined, readonly Key[] | null>();

  /** Replaces one entity's cells by those of a newer commit. @returns the bytes allocated */
  patch(offset: number, sequence: number, cellOf: (column: number) => Cell): number {
    const labels = this.columns[LABELS]?.get(offset);
    let bytes = this.stamp(offset, sequence);
    this.columns.forEach((cells, column) => {
      bytes += cells?.set(offset, cellOf(column), this.size, column === LABELS) ?? 0;
    });
    if (labels === undefined || this.columns[LABELS]?.get(offset) !== labels)
      this.#keysByLabel.clear();
    return bytes;
  }

  /**
   * The labels stay, because the key lists of scans are derived from them.
   * @returns the bytes freed
   */
  evictColumns(isVictim: (column: Column) => boolean): number {
    let bytes = 0;
    for (let column = LABELS + 1; column < this.columns.length; column += 1) {
      const cells = this.columns[column];
      if (cells === undefined || cells.bytes === 0 || !isVictim(cells)) continue;
      this.columns[column] = undefined;
      bytes += cells.bytes;
    }
    return bytes;
  }

  /** Sets a cell that was left out when the page was built. @returns the bytes allocated */
  fill(offset: number, column: number, value: Value): number {
    if (column === LABELS)
      for (const [label, keys] of this.#keysByLabel)
        if (keys === null) this.#keysByLabel.delete(label);
    return this.columns[column]?.set(offset, value, this.size, column === LABELS) ?? 0;
  }

  /**
   * The page's entities with a label or type, or all of them.
   * @param first - the key at offset 0
   * @param members - asked if the labels of some entity are not cached
   * @returns null if neither can tell
   */
  keysWith(label: string | undefined, first: Key, members?: Members): readonly Key[] | null {
    let keys = this.#keysByLabel.get(label);
    if (keys !== undefined) return keys;
    keys = this.#collect(label, first);
    if (label !== undefined) keys ??= members?.between(label, first, first + this.size) ?? null;
    if (this.#keysByLabel.size >= LABEL_LISTS_MAX) this.#keysByLabel.clear();
    this.#keysByLabel.set(label, keys);
    return keys;
  }

  #collect(label: string | undefined, first: Key): readonly Key[] | null {
    const keys: Key[] = [];
    for (let offset = 0; offset < this.size; offset += 1) {
      const labels = this.columns[LABELS]?.get(offset) as readonly string[] | null | undefined;
      if (labels === undefined) return null;
      if (labels !== null && (label === undefined || labels.includes(label)))
        keys.push(first + offset);
    }
    return keys;
  }
}

const LABEL_LISTS_MAX = 16;
