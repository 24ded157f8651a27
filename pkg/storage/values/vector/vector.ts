import { Float, toNumber } from "../numbers.ts";
import { isList, type Value } from "../value.ts";
import { KERNEL_LENGTH_MAX, SimdKernel } from "./simd-kernel.ts";
import { dotProduct, LANES, squaredDistance, sumOfSquares } from "./sums.ts";

export type Similarity = "cosine" | "euclidean";

/** A list of numbers as 32-bit floats, the precision in which vectors are compared. */
export interface Vector {
  readonly dimensions: number;
  /** Padded with zeros. */
  readonly elements: Float32Array;
  readonly squaredNorm: number;
}

/** @returns undefined unless the value is a list of numbers, not empty, and finite in 32 bits */
export function toVector(value: Value): Vector | undefined {
  if (!isList(value) || value.length === 0) return undefined;
  const dimensions = value.length;
  const elements = new Float32Array(paddedLength(dimensions));
  for (let at = 0; at < dimensions; at += 1) {
    const item = value[at];
    if (typeof item === "number") elements[at] = item;
    else if (item instanceof Float || typeof item === "bigint") elements[at] = toNumber(item);
    else return undefined;
  }
  return withNorm(dimensions, elements);
}

const IS_LITTLE_ENDIAN = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1;
/** 2 MiB. */
const UNPACKED_ELEMENTS_MAX = 512 * 1_024;

/** Converts binary floats to vectors in a reused buffer, because allocating one costs more than filling it. */
export class VectorUnpacker {
  #buffer: Float32Array | undefined;
  #used = 0;

  /** The vectors that it has returned must not be used afterwards. */
  reset(): void {
    this.#used = 0;
  }

  /** Like `toVector`, for little-endian floats of `width` bytes each. */
  unpack(bytes: Uint8Array, width: 4 | 8): Vector | undefined {
    const dimensions = bytes.length / width;
    const elements = this.#allocate(paddedLength(dimensions)).fill(0, dimensions);
    if (width === 4 && IS_LITTLE_ENDIAN) {
      new Uint8Array(elements.buffer, elements.byteOffset).set(bytes);
    } else {
      const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
      for (let at = 0; at < dimensions; at += 1)
        elements[at] = width === 4 ? view.getFloat32(4 * at, true) : view.getFloat64(8 * at, true);
    }
    return withNorm(dimensions, elements);
  }

  #allocate(length: number): Float32Array {
    if (this.#buffer === undefined || this.#used + length > this.#buffer.length) {
      this.#buffer = new Float32Array(Math.max(length, UNPACKED_ELEMENTS_MAX));
      this.#used = 0;
    }
    this.#used += length;
    return this.#buffer.subarray(this.#used - length, this.#used);
  }
}

const paddedLength = (dimensions: number): number => Math.ceil(dimensions / LANES) * LANES;

function withNorm(dimensions: number, elements: Float32Array): Vector | undefined {
  const squaredNorm = sumOfSquares(elements);
  return Number.isFinite(squaredNorm) ? { dimensions, elements, squaredNorm } : undefined;
}

/** Null if this process cannot run it. */
let kernel: SimdKernel | null | undefined;

function simdKernel(): SimdKernel | null {
  if (kernel !== undefined) return kernel;
  try {
    kernel = new SimdKernel();
  } catch {
    kernel = null;
  }
  return kernel;
}

/**
 * A vector that others are compared with. Scores range from 0 to 1 and are rounded to 32 bits, as
 * in Neo4j. A score is NaN if the lengths differ, or if a vector is zero under cosine.
 */
export class VectorQuery {
  readonly dimensions: number;
  readonly #isCosine: boolean;
  readonly #elements: Float64Array;
  readonly #squaredNorm: number;

  constructor(vector: Vector, similarity: Similarity) {
    this.dimensions = vector.dimensions;
    this.#isCosine = similarity === "cosine";
    this.#elements = new Float64Array(vector.elements);
    this.#squaredNorm = vector.squaredNorm;
  }

  score({ dimensions, elements, squaredNorm }: Vector): number {
    if (dimensions !== this.dimensions) return Number.NaN;
    return this.#scoreOf(this.#sum(elements, 0), squaredNorm);
  }

  /**
   * Scores the rows `from` up to `to` of a matrix of padded vectors with the query's dimensions.
   * @param at - where the first score goes in `into`
   */
  scoreRows(matrix: VectorMatrix, from: number, to: number, into: Float64Array, at: number): void {
    const { length } = this.#elements;
    const simd = length <= KERNEL_LENGTH_MAX ? simdKernel() : null;
    const rows = matrix.elements.subarray(from * length, to * length);
    simd?.run(this.#isCosine ? "dotProduct" : "squaredDistance", this.#elements, rows, into, at);
    for (let row = 0; row < to - from; row += 1) {
      const sum = simd === null ? this.#sum(rows, row * length) : (into[at + row] as number);
      into[at + row] = this.#scoreOf(sum, matrix.squaredNorms[from + row] as number);
    }
  }

  #sum(rows: Float32Array, start: number): number {
    return (this.#isCosine ? dotProduct : squaredDistance)(this.#elements, rows, start);
  }

  #scoreOf(sum: number, squaredNorm: number): number {
    if (!this.#isCosine) return Math.fround(1 / (1 + sum));
    const cosine = sum / Math.sqrt(this.#squaredNorm * squaredNorm);
    return Math.fround(Math.max(0, (1 + cosine) / 2));
  }
}

export interface VectorMatrix {
  /** The padded rows, one after the other. */
  readonly elements: Float32Array;
  readonly squaredNorms: Float64Array;
}
