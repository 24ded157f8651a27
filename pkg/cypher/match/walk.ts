import type { EdgeFilter, SourceEdge } from "../../storage/graph-source.js";
import type { EdgeValue } from "../../values/index.js";
import { CYPHER_LIMITS } from "../limits.js";
import type { Running } from "../run/running.js";

interface Walk {
  readonly start: string;
  readonly direction: EdgeFilter["direction"];
  readonly types: readonly string[] | undefined;
  readonly range: { readonly min: number; readonly max: number };
  readonly allows: (edge: EdgeValue) => boolean;
  readonly isRepeatable: boolean;
}

export const REVERSED = { out: "in", in: "out", both: "both" } as const;

interface Way {
  readonly edges: readonly EdgeValue[];
  readonly end: string;
}

/** All paths from a node, depth first; null is a pause. Unless repeatable, they are trails. */
export function* walk(
  { start, direction, types, range, allows, isRepeatable }: Walk,
  run: Running,
): Generator<Way | null> {
  if (range.min === 0) yield { edges: [], end: start };
  if (range.max < 1) return;
  const edges: EdgeValue[] = [];
  const used = new Set<string>();
  const open = [branches(start, direction, types, run)];
  while (open.length > 0) {
    const { value } = (open.at(-1) as Generator<Branch>).next();
    if (value === undefined) {
      open.pop();
      const left = edges.pop();
      if (left !== undefined) used.delete(left.id);
      continue;
    }
    if (run.isDue()) yield null;
    const { edge, end } = value as Branch;
    if ((!isRepeatable && used.has(edge.id)) || !allows(edge)) continue;
    edges.push(edge);
    if (edges.length >= range.min) yield { edges: [...edges], end };
    if (edges.length < range.max) {
      used.add(edge.id);
      open.push(branches(end, direction, types, run));
    } else {
      edges.pop();
    }
  }
}

export interface Branch {
  readonly edge: EdgeValue;
  readonly end: string;
}

/** The relationships that lead on from a node. */
export function* branches(
  from: string,
  direction: EdgeFilter["direction"],
  types: readonly string[] | undefined,
  run: Running,
): Generator<Branch, undefined> {
  for (const type of types ?? [undefined]) {
    let after: SourceEdge | undefined;
    do {
      const page = run.writeSet.edgesOf(from, { direction, type }, after, CYPHER_LIMITS.pageSize);
      for (const edge of page.items) {
        yield { edge, end: edge.from === from ? edge.to : edge.from };
      }
      after = page.after;
    } while (after !== undefined);
  }
  return undefined;
}
