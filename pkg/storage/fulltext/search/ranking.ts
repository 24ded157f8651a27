import type { Matches } from "./matches.ts";

export interface Hit {
  readonly key: number;
  /** A 32-bit float, as in Lucene. */
  readonly score: number;
}

/**
 * Yields the matches by descending score, and equal scores by key. It turns them into a heap in
 * place, so that a caller who takes only the first few does not pay for sorting the others.
 */
export function* rank({ keys, scores, length }: Matches): Generator<Hit, void, void> {
  for (let at = 0; at < length; at += 1) scores[at] = Math.fround(scores[at] as number);
  for (let at = (length >> 1) - 1; at >= 0; at -= 1) siftDown(keys, scores, length, at);
  for (let size = length - 1; size >= 0; size -= 1) {
    yield { key: keys[0] as number, score: scores[0] as number };
    keys[0] = keys[size] as number;
    scores[0] = scores[size] as number;
    siftDown(keys, scores, size, 0);
  }
}

function siftDown(keys: Float64Array, scores: Float64Array, size: number, start: number): void {
  const key = keys[start] as number;
  const score = scores[start] as number;
  let at = start;
  for (let child = 2 * at + 1; child < size; child = 2 * at + 1) {
    if (child + 1 < size && precedes(keys, scores, child + 1, keys[child], scores[child]))
      child += 1;
    if (!precedes(keys, scores, child, key, score)) break;
    keys[at] = keys[child] as number;
    scores[at] = scores[child] as number;
    at = child;
  }
  keys[at] = key;
  scores[at] = score;
}

function precedes(
  keys: Float64Array,
  scores: Float64Array,
  at: number,
  key = 0,
  score = 0,
): boolean {
  const own = scores[at] as number;
  return own > score || (own === score && (keys[at] as number) < key);
}
