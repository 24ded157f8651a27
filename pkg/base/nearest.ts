import { closest, distance } from "fastest-levenshtein";

/** The known name with the smallest edit distance. */
export function nearestName(given: string, known: readonly string[]): string | null {
  return known.length === 0 ? null : closest(given, known);
}

/** Whether the edit distance is small enough to assume a typo. */
export function isMisspelling(given: string, known: string): boolean {
  return distance(given, known) <= Math.max(2, Math.floor(given.length / 8));
}
