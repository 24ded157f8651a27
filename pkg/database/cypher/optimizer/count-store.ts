import type { AggregateCall, Pattern, Pipeline, StepOf, Variable } from "../planner/plan.ts";
import { requiredLabels } from "../planner/seeks.ts";

/** Answers `MATCH (n:Label) RETURN count(n)`, and the same for a type, from the stored counts. */
export function countStore(pipeline: Pipeline): Pipeline {
  const [match, aggregation, ...rest] = pipeline.steps;
  if (match?.op !== "match" || aggregation?.op !== "aggregation" || aggregation.keys.length > 0)
    return pipeline;
  const { pattern } = match;
  const countsRows = ({ name, isDistinct, value }: AggregateCall): boolean =>
    name === "count" &&
    !isDistinct &&
    (value === undefined || pattern.binds.includes(value as Variable));
  const counted = aggregation.calls.every(countsRows) ? countedBy(pattern) : undefined;
  if (counted === undefined) return pipeline;
  const results = aggregation.calls.map(({ variable }) => variable);
  return { ...pipeline, steps: [{ op: "count-store", ...counted, results }, ...rest] };
}

function countedBy({
  binds,
  nodes,
  connections,
  predicates,
}: Pattern): Pick<StepOf<"count-store">, "entity" | "names"> | undefined {
  const [[connection], [predicate]] = [connections, predicates];
  if (!nodes.every((node) => binds.includes(node))) return undefined;
  if (connection === undefined) {
    if (nodes.length !== 1 || predicates.length > 1) return undefined;
    const names = predicate && requiredLabels(predicate, nodes[0] as Variable);
    return predicate === undefined || names?.length === 1 ? { entity: "node", names } : undefined;
  }
  if (connections.length > 1 || nodes.length !== 2 || predicate !== undefined) return undefined;
  const isPlain =
    connection.kind === "relationship" &&
    connection.range === undefined &&
    connection.direction !== "both" &&
    connection.from !== connection.to;
  return isPlain ? { entity: "edge", names: connection.types } : undefined;
}
