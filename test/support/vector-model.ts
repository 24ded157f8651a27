/** A brute-force reference for vector search, written from the formulas alone. */

import type { JsonValue } from "../../pkg/base/index.ts";
import type { SeededRandom } from "./index.ts";

export type Similarity = "cosine" | "euclidean";

/** The numbers of a stored list, whose floats without a fraction are tagged. */
export function numbersOf(stored: JsonValue | undefined): readonly number[] | undefined {
  if (!Array.isArray(stored) || stored.length === 0) return undefined;
  const numbers = stored.map((item) =>
    Math.fround(typeof item === "number" ? item : Number(item?.$float ?? Number.NaN)),
  );
  return numbers.every(Number.isFinite) ? numbers : undefined;
}

/** Undefined if the two cannot be compared. */
export function referenceScore(
  similarity: Similarity,
  one: JsonValue | undefined,
  other: JsonValue,
): number | undefined {
  const [a, b] = [numbersOf(one), numbersOf(other)];
  if (a === undefined || a.length !== b?.length) return undefined;
  const sum = (term: (x: number, y: number) => number) =>
    a.reduce((total, x, at) => total + term(x, b[at] as number), 0);
  if (similarity === "euclidean") return Math.fround(1 / (1 + sum((x, y) => (x - y) ** 2)));
  const norms = Math.sqrt(sum((x) => x * x) * sum((_, y) => y * y));
  return norms === 0 ? undefined : Math.fround((1 + sum((x, y) => x * y) / norms) / 2);
}

/** The `count` best ids with their scores. Equal scores are ordered by id. */
export function referenceSearch(
  vectors: Iterable<readonly [id: string, vector: JsonValue | undefined]>,
  similarity: Similarity,
  query: JsonValue,
  count: number,
): [string, number][] {
  const scored = [...vectors].flatMap(([id, vector]): [string, number][] => {
    const score = referenceScore(similarity, vector, query);
    return score === undefined ? [] : [[id, score]];
  });
  return scored.sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1)).slice(0, count);
}

/** Its elements have few enough bits that every sum is exact, in any order. */
export function randomVector(random: SeededRandom, dimensions: number): number[] {
  return Array.from({ length: dimensions }, () => (2 * random.below(2 ** 16) + 1) / 2 ** 16 - 1);
}

/** Mostly a vector; sometimes a duplicate, another length, zeros, or no vector at all. */
export function randomProperty(random: SeededRandom, dimensions: number): JsonValue {
  const vector = randomVector(random, dimensions);
  if (random.chance(3, 4)) return vector;
  return random.pick<JsonValue>([
    vector.map(() => 0.5),
    vector.map(() => 0.5),
    vector.map(() => 0),
    [...vector, 0.5],
    [...vector.slice(1), 2],
    [{ $float: 0 }, ...vector.slice(1)],
    [{ $float: "NaN" }, ...vector.slice(1)],
    [1e39, ...vector.slice(1)],
    ["x"],
    [],
    "text",
  ]);
}
