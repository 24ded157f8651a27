import type { Key } from "../../../../storage/keyed-graph.ts";
import type { StepOf } from "../../planner/plan.ts";
import { type Operator, PAUSE, perRow } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";
import { bindEnds } from "./endpoints.ts";
import { inPages, paged, withWrites } from "./key-scan.ts";

export function compileRelationshipScan({ relationship }: StepOf<"relationship-scan">): Operator {
  const { edge, types = [undefined] } = relationship;
  return perRow(function* (run) {
    for (const type of types) {
      for (const keys of scanRelationships(type, run)) {
        for (let at = 0; at < keys.length; at += 3) {
          if (run.isDue()) yield PAUSE;
          run.row[edge.slot] = keys[at] as Key;
          run.writeSet.hits += 1;
          yield* bindEnds(
            relationship,
            keys[at + 1] as Key,
            keys[at + 2] as Key,
            run.row,
            false,
            false,
          );
        }
        if (keys.length === 0 && run.isDue()) yield PAUSE;
      }
    }
  });
}

/** Pages of three keys per relationship: its own, its source's and its target's. */
export function* scanRelationships(
  type: string | undefined,
  { graph, writeSet }: ExecutionState,
): Generator<readonly Key[], void> {
  const written = writeSet.edges;
  for (const keys of paged<Key>((after = 0, limit) => graph.keyed.scanEdges(type, after, limit)))
    yield written.byKey.size === 0
      ? keys
      : keys.filter((_, at) => !written.byKey.has(keys[at - (at % 3)] as Key));
  if (written.byKey.size === 0) return;
  for (const keys of inPages(written.named(type)))
    yield keys.flatMap((key) => [key, graph.ends(key).source, graph.ends(key).target]);
}

/** The relationships of a type, or all of them, without their ends. */
export function scanRelationshipKeys(
  type: string | undefined,
  { graph, writeSet }: ExecutionState,
): Generator<readonly Key[], void> {
  const stored = paged<Key>((after = 0, limit) => graph.keyed.scanEdgeKeys(type, after, limit));
  return withWrites(stored, writeSet.edges, () => writeSet.edges.named(type));
}
