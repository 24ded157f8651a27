import { COLUMN_VALUE_BYTES_MAX, type Key } from "../keyed-graph.js";
import { estimateBytes, type Value } from "../values/index.js";
import { Page } from "./page.js";

const COLUMN_BYTES = 128;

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
  /** NaN stands for null. */
  #numbers: Float64Array | undefined;
  #cells: Cell[] | undefined;

  get(offset: number): Cell {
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
    const isEmpty = this.#numbers === undefined && this.#cells === undefined;
    if (isEmpty && cell === null) return 0;
    if (isShared && cell !== null) this.shared = isEmpty || cell === this.shared ? cell : undefined;
    const allocated = isEmpty ? 8 * size + COLUMN_BYTES : 0;
    if (this.#cells === undefined && (cell === null || Number.isFinite(cell))) {
      this.#numbers ??= new Float64Array(size).fill(Number.NaN);
      this.#numbers[offset] = (cell as number | null) ?? Number.NaN;
      return allocated;
    }
    this.#cells ??= isEmpty
      ? new Array(size).fill(null)
      : Array.from({ length: size }, (_, at) => this.get(at));
    this.#numbers = undefined;
    const bytes = cell === undefined || isShared ? 0 : estimateBytes(cell);
    this.#cells[offset] = bytes > COLUMN_VALUE_BYTES_MAX ? undefined : cell;
    return allocated + (bytes > COLUMN_VALUE_BYTES_MAX ? 0 : bytes);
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
