import type { Key } from "../../keyed-graph.ts";
import { type Connection, limitedBy } from "../connection.ts";

/** A label's nodes are sampled in this many runs of consecutive keys. */
const RUNS = 32;
const RUN_LENGTH = 2;

const NODES = `SELECT node FROM node_labels WHERE label = ? AND node >= ? ORDER BY node ${limitedBy("?")}`;
const LAST_NODE = "SELECT max(node) FROM node_labels WHERE label = ?";

export interface Counts {
  count(entity: "node" | "edge", name?: string): number;
}

/** A result, with the counts from which it was computed. */
export interface Remembered<T> {
  readonly counts: readonly number[];
  readonly value: T;
}

/** A sample is taken again when one of its counts has doubled or halved. */
export const isCurrent = <T>(
  known: Remembered<T> | undefined,
  counts: readonly number[],
): known is Remembered<T> =>
  known?.counts.every((then, at) => {
    const now = counts[at] as number;
    return now <= 2 * then && then <= 2 * now;
  }) ?? false;

/** Multiples of the golden ratio are spread evenly, but coincide with no period of the data. */
export function positions(count: number, first: Key, last: Key): Key[] {
  const size = last - first + 1;
  return Array.from({ length: Math.min(count, size) }, (_, at) =>
    size <= count ? first + at : first + Math.floor(((at * 0.618_033_988_75) % 1) * size),
  );
}

/** @param label - its token */
export function sampleNodes(connection: Connection, label: number): readonly Key[] {
  const run = connection.prepare(NODES).pluck();
  const all = run.all(label, 0, RUNS * RUN_LENGTH + 1) as Key[];
  if (all.length <= RUNS * RUN_LENGTH) return all;
  const last = connection.prepare(LAST_NODE).pluck().get(label) as Key;
  const starts = positions(RUNS, all[0] as Key, last);
  return [...new Set(starts.flatMap((start) => run.all(label, start, RUN_LENGTH) as Key[]))];
}
