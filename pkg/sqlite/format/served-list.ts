/**
 * The entry `served` records what an application's instance replicates. Like an entry of its files, it
 * is not a write of the database: it passes the write lock, and may be repeated.
 */

export const SERVED_LISTS_LEVEL = 14;
/** It decides the content of the metadata, so it is a format. */
const LISTS_KEPT = 8;

export interface ServedList {
  /** The listed paths, normalized and sorted. */
  readonly paths: readonly string[];
  /** Whether the instance has a named database. */
  readonly hasDatabase: boolean;
}

export function isServedList(given: unknown): given is ServedList {
  const { paths, hasDatabase } = Object(given);
  const areTexts = Array.isArray(paths) && paths.every((one) => typeof one === "string");
  return areTexts && typeof hasDatabase === "boolean";
}

export function hasSamePaths(a: ServedList, b: ServedList): boolean {
  return a.paths.join("\0") === b.paths.join("\0");
}

/** @returns the lists, with the last instance's first */
export function withServed(list: ServedList, earlier: readonly ServedList[] = []): ServedList[] {
  return [list, ...earlier.filter((one) => !hasSamePaths(one, list))].slice(0, LISTS_KEPT);
}
