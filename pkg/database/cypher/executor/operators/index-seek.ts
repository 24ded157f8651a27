import type { EntityKind, Key, SearchIndex } from "../../../../storage/keyed-graph.ts";
import { storedText, type Value } from "../../../../storage/values/index.ts";
import { containsEntity } from "../../graph/graph-view.ts";
import { CYPHER_LIMITS } from "../../limits.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import type { Operator } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";
import {
  compileSeekValues,
  distinctKeys,
  keyScan,
  type Pages,
  paged,
  type SeekValue,
  soughtValues,
  withWrites,
} from "./key-scan.ts";
import { scanNodes } from "./node-scan.ts";
import { scanRelationships } from "./relationship-scan.ts";

export function compileIndexSeek({ variable, seeks }: StepOf<"index-seek">, c: Compiler): Operator {
  const sought = compileSeekValues(
    seeks.map(({ seek }) => seek),
    c,
  );
  return keyScan(variable, (run) => seekPages(seeks, sought, run));
}

export function seekPages(
  seeks: StepOf<"index-seek">["seeks"],
  sought: SeekValue,
  run: ExecutionState,
): Pages | undefined {
  const first = seeks[0];
  if (seeks.length > 1 || first?.seek.how !== "equal")
    return distinctKeys(scansOf(seeks, sought, run), run);
  const value = sought(first.seek, run);
  return isStorable(value) ? seekValue(first.index, value, run) : undefined;
}

function* scansOf(
  seeks: StepOf<"index-seek">["seeks"],
  sought: SeekValue,
  run: ExecutionState,
): Generator<Iterable<readonly Key[]>> {
  for (const { index, seek } of seeks)
    for (const value of soughtValues(seek, sought(seek, run)))
      if (isStorable(value)) yield seekValue(index, value, run);
}

/** No property equals null or an entity. */
const isStorable = (value: Value): boolean => value !== null && !containsEntity(value);

function seekValue(
  index: SearchIndex,
  value: Value,
  run: ExecutionState,
): IterableIterator<readonly Key[], void> {
  if (!isUsable(index, run)) return scanInstead(index, run);
  const text = storedText(value);
  const written = index.entity === "node" ? run.writeSet.nodes : run.writeSet.edges;
  const first = run.graph.keyed.seek(index, text, undefined, CYPHER_LIMITS.firstPageSize);
  // Most seeks end here, and a generator would cost more than a cached one.
  if (first.after === undefined && written.byKey.size === 0) return [first.keys].values();
  const stored = paged<string>((after, limit) =>
    after === undefined ? first : run.graph.keyed.seek(index, text, after, limit),
  );
  return withWrites(stored, written, () =>
    written.withValues(index.label, index.properties, [value]),
  );
}

/** An index may have been dropped between two batches of IN TRANSACTIONS. */
export function isUsable(index: SearchIndex, { writeSet, graph }: ExecutionState): boolean {
  const isSame = ({ id, entity, label, properties, isOrdered }: SearchIndex): boolean =>
    id === index.id &&
    entity === index.entity &&
    label === index.label &&
    isOrdered >= index.isOrdered &&
    properties.join("\0") === index.properties.join("\0");
  return (
    !writeSet.isBatched ||
    graph.keyed.statistics.indexes.some((one) => one === index || isSame(one))
  );
}

/** All entities that the index covered. The predicates are tested afterwards in any case. */
export function* scanInstead(
  { entity, label }: { readonly entity: EntityKind; readonly label: string | undefined },
  run: ExecutionState,
): Generator<readonly Key[], void> {
  if (entity === "node") yield* scanNodes(label, run);
  else for (const keys of scanRelationships(label, run)) yield keys.filter((_, at) => at % 3 === 0);
}
