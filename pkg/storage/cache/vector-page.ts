import type { Key } from "../keyed-graph.ts";
import type { Vector, VectorMatrix } from "../values/index.ts";
import { Page } from "./page.ts";

/** In `VectorCells.dimensions`: the record has not been read, or its property is no vector. */
export const [UNKNOWN, NO_VECTOR] = [0, -1];

const OBJECT_BYTES = 256;
const GROWTH = 1.4;

/** The vectors of one length. Rows are reused, and never move. */
class Matrix implements VectorMatrix {
  elements = new Float32Array(0);
  squaredNorms = new Float64Array(0);
  readonly #free: number[] = [];
  #end = 0;

  get bytes(): number {
    return this.elements.byteLength + this.squaredNorms.byteLength + OBJECT_BYTES;
  }

  get unusedBytes(): number {
    return (this.bytes * this.#free.length) / this.squaredNorms.length;
  }

  /**
   * @param expected - the vectors that are about to be added, including this one
   * @returns the row
   */
  add({ elements, squaredNorm }: Vector, expected: number, rowsMax: number): number {
    const row = this.#free.pop() ?? this.#end++;
    if (row === this.squaredNorms.length) {
      const rows = Math.min(rowsMax, Math.max(row + expected, Math.ceil(row * GROWTH)));
      const [grown, norms] = [new Float32Array(rows * elements.length), new Float64Array(rows)];
      grown.set(this.elements);
      norms.set(this.squaredNorms);
      [this.elements, this.squaredNorms] = [grown, norms];
    }
    this.elements.set(elements, row * elements.length);
    this.squaredNorms[row] = squaredNorm;
    return row;
  }

  remove(row: number): void {
    this.#free.push(row);
  }
}

/** One property of a page's entities. A cell is filled when a search first reads it. */
export class VectorCells {
  /** By offset: the length of the vector, `UNKNOWN` or `NO_VECTOR`. */
  readonly dimensions: Int32Array;
  /** By offset: the row in the matrix of that length. */
  readonly rows: Uint16Array;
  readonly matrices = new Map<number, Matrix>();

  constructor(size: number) {
    this.dimensions = new Int32Array(size);
    this.rows = new Uint16Array(size);
  }

  /** Fills unknown cells. */
  fill(cells: readonly (readonly [offset: number, vector: Vector | undefined])[]): void {
    const expected = new Map<number, number>();
    for (const [, vector] of cells)
      if (vector) expected.set(vector.dimensions, (expected.get(vector.dimensions) ?? 0) + 1);
    for (const [offset, vector] of cells) {
      this.dimensions[offset] = vector?.dimensions ?? NO_VECTOR;
      if (vector === undefined) continue;
      const { dimensions } = vector;
      const matrix = this.matrices.get(dimensions) ?? new Matrix();
      const count = expected.get(dimensions) as number;
      this.matrices.set(dimensions, matrix);
      this.rows[offset] = matrix.add(vector, count, this.rows.length);
      expected.set(dimensions, count - 1);
    }
  }

  clear(offset: number): void {
    this.matrices.get(this.dimensions[offset] as number)?.remove(this.rows[offset] as number);
    this.dimensions[offset] = UNKNOWN;
  }
}

/** The vectors of a range of nodes or relationships, as packed 32-bit floats. */
export class VectorPage extends Page {
  /** By stored property name. */
  readonly columns = new Map<string, VectorCells>();
  /** The keys with a label or type. Valid for the snapshots from `changedAt` on. */
  readonly members = new Map<string, readonly Key[]>();
  #stampBytes = 0;

  column(property: string): VectorCells {
    const cells = this.columns.get(property) ?? new VectorCells(this.size);
    this.columns.set(property, cells);
    return cells;
  }

  /** Forgets an entity that a commit has changed. The next search reads it again. */
  invalidate(offset: number, sequence: number): void {
    this.#stampBytes += this.stamp(offset, sequence);
    this.members.clear();
    for (const cells of this.columns.values()) cells.clear(offset);
  }

  /** @returns the bytes that it holds, and those among them in the rows of forgotten vectors */
  measure(): { readonly bytes: number; readonly unused: number } {
    let [bytes, unused] = [OBJECT_BYTES + this.#stampBytes, 0];
    for (const keys of this.members.values()) bytes += OBJECT_BYTES + 8 * keys.length;
    for (const { dimensions, rows, matrices } of this.columns.values()) {
      bytes += OBJECT_BYTES + dimensions.byteLength + rows.byteLength;
      for (const matrix of matrices.values()) {
        bytes += matrix.bytes;
        unused += matrix.unusedBytes;
      }
    }
    return { bytes, unused };
  }
}
