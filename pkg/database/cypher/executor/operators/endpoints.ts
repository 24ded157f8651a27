import type { Key } from "../../../../storage/keyed-graph.ts";
import type { Relationship, StepOf } from "../../planner/plan.ts";
import { type Operator, perRow, ROW, type Signals } from "../cursor.ts";
import type { Row } from "../state.ts";

/** Binds or checks the ends of a relationship that is already bound. */
export function compileEndpoints({
  relationship,
  isFromKnown,
  isToKnown,
}: StepOf<"endpoints">): Operator {
  const { edge, types } = relationship;
  return perRow(function* ({ row, graph }) {
    const key = row[edge.slot] as Key;
    if (graph.isDeleted("edge", key) || types?.includes(graph.types(key)[0] as string) === false)
      return;
    const { source, target } = graph.ends(key);
    yield* bindEnds(relationship, source, target, row, isFromKnown, isToKnown);
  });
}

/** Yields both ways round if the pattern has no direction, but a self-loop once. */
export function* bindEnds(
  { from, to, direction }: Relationship,
  source: Key,
  target: Key,
  row: Row,
  isFromKnown: boolean,
  isToKnown: boolean,
): Signals {
  const bind = (left: Key, right: Key): boolean => {
    if (!isFromKnown) row[from.slot] = left;
    if (!isToKnown) row[to.slot] = right;
    return row[from.slot] === left && row[to.slot] === right;
  };
  if (direction !== "in" && bind(source, target)) yield ROW;
  if ((direction === "in" || (direction === "both" && source !== target)) && bind(target, source))
    yield ROW;
}
