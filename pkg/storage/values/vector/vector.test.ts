import { expect, it } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import { referenceScore } from "../../../../test/support/vector-model.ts";
import { SimdKernel } from "./simd-kernel.ts";
import { dotProduct, squaredDistance } from "./sums.ts";
import { toVector, type Vector, VectorQuery } from "./vector.ts";

const random = seededRandom("vectors");
/** Magnitudes differ widely, so that another order of additions would give other bits. */
const numbers = (length: number): number[] =>
  Array.from({ length }, () => (random.below(2 ** 30) - 2 ** 29) * 2 ** (random.below(20) - 42));

it.each([8, 16, 776, 1_536, 4_096])(
  "the SIMD kernel and the scalar loops give the same bits for %i elements",
  (length) => {
    const kernel = new SimdKernel();
    const count = Math.ceil(10_000 / length);
    const rows = Float32Array.from(numbers(count * length));
    for (const sum of [dotProduct, squaredDistance]) {
      const query = Float64Array.from(Float32Array.from(numbers(length)));
      const sums = new Float64Array(count + 1);
      kernel.run(sum === dotProduct ? "dotProduct" : "squaredDistance", query, rows, sums, 1);
      const expected = Array.from({ length: count }, (_, row) => sum(query, rows, row * length));
      expect([...sums]).toEqual([0, ...expected]);
    }
  },
);

it.each([1, 3, 9, 768, 5_000])("scores of %i dimensions follow their formulas", (length) => {
  for (const similarity of ["cosine", "euclidean"] as const) {
    const [a, b] = [numbers(length), numbers(length)];
    const [stored, query] = [toVector(a) as Vector, new VectorQuery(toVector(b)!, similarity)];
    const scores = new Float64Array(1);
    const matrix = { elements: stored.elements, squaredNorms: Float64Array.of(stored.squaredNorm) };
    query.scoreRows(matrix, 0, 1, scores, 0);
    expect(scores[0]).toBe(query.score(stored));
    expect(scores[0]).toBeCloseTo(referenceScore(similarity, a, b) as number, 6);
    expect(new VectorQuery(stored, similarity).score(stored)).toBe(1);
  }
});

it("the largest and the smallest 32-bit floats neither overflow nor vanish", () => {
  for (const size of [3e38, 1e-45]) {
    const query = new VectorQuery(toVector([size, size])!, "cosine");
    expect([query.score(toVector([size, -size])!), query.score(toVector([-1, -1])!)]).toEqual([
      0.5, 0,
    ]);
  }
});
