/**
 * The sums from which similarities are computed. Elements are 32-bit floats and sums are 64-bit, so
 * no sum overflows. The order of additions is fixed: element `i` goes to lane `i % LANES`, and the
 * lanes are added as in `total`. The SIMD kernel uses the same order and gives the same bits.
 */

/** Vectors are padded with zeros to a multiple of this length. */
export const LANES = 8;

const total = (...[a, b, c, d, e, f, g, h]: Lanes): number => a + c + (e + g) + (b + d + (f + h));

type Lanes = readonly [number, number, number, number, number, number, number, number];

/** @param start - where the other vector begins in `rows` */
export function dotProduct(query: Float64Array, rows: Float32Array, start: number): number {
  let [a, b, c, d, e, f, g, h] = [0, 0, 0, 0, 0, 0, 0, 0];
  for (let i = 0, j = start; i < query.length; i += LANES, j += LANES) {
    a += (query[i] as number) * (rows[j] as number);
    b += (query[i + 1] as number) * (rows[j + 1] as number);
    c += (query[i + 2] as number) * (rows[j + 2] as number);
    d += (query[i + 3] as number) * (rows[j + 3] as number);
    e += (query[i + 4] as number) * (rows[j + 4] as number);
    f += (query[i + 5] as number) * (rows[j + 5] as number);
    g += (query[i + 6] as number) * (rows[j + 6] as number);
    h += (query[i + 7] as number) * (rows[j + 7] as number);
  }
  return total(a, b, c, d, e, f, g, h);
}

const square = (x: number): number => x * x;

/** A vector's dot product with itself, with one load per element. */
export function sumOfSquares(elements: Float32Array): number {
  let a = 0;
  let b = 0;
  let c = 0;
  let d = 0;
  let e = 0;
  let f = 0;
  let g = 0;
  let h = 0;
  for (let i = 0; i < elements.length; i += LANES) {
    a += square(elements[i] as number);
    b += square(elements[i + 1] as number);
    c += square(elements[i + 2] as number);
    d += square(elements[i + 3] as number);
    e += square(elements[i + 4] as number);
    f += square(elements[i + 5] as number);
    g += square(elements[i + 6] as number);
    h += square(elements[i + 7] as number);
  }
  return total(a, b, c, d, e, f, g, h);
}

export function squaredDistance(query: Float64Array, rows: Float32Array, start: number): number {
  let [a, b, c, d, e, f, g, h] = [0, 0, 0, 0, 0, 0, 0, 0];
  for (let i = 0, j = start; i < query.length; i += LANES, j += LANES) {
    a += square((query[i] as number) - (rows[j] as number));
    b += square((query[i + 1] as number) - (rows[j + 1] as number));
    c += square((query[i + 2] as number) - (rows[j + 2] as number));
    d += square((query[i + 3] as number) - (rows[j + 3] as number));
    e += square((query[i + 4] as number) - (rows[j + 4] as number));
    f += square((query[i + 5] as number) - (rows[j + 5] as number));
    g += square((query[i + 6] as number) - (rows[j + 6] as number));
    h += square((query[i + 7] as number) - (rows[j + 7] as number));
  }
  return total(a, b, c, d, e, f, g, h);
}
