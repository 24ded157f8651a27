import { distance as editDistance } from "fastest-levenshtein";

/** Maximum edit distance for a name to count as a misspelling. */
const DISTANCE_MAX = 2;

/**
 * Returns the candidate with the smallest case-insensitive edit distance from a misspelled name, or
 * undefined if none is close enough.
 */
export function nearest(name: string, candidates: Iterable<string>): string | undefined {
  const wanted = name.toLowerCase();
  let best: string | undefined;
  let bestDistance = Math.min(DISTANCE_MAX, Math.floor(wanted.length / 3) + 1) + 1;
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - wanted.length) >= bestDistance) continue;
    const distance = editDistance(wanted, candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** Returns `; did you mean X?`, or an empty string if no candidate is close. */
export function suggest(name: string, candidates: Iterable<string>): string {
  const candidate = nearest(name, candidates);
  return candidate === undefined ? "" : `; did you mean ${candidate}?`;
}
