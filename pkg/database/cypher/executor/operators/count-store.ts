import type { StepOf } from "../../planner/plan.ts";
import { type Operator, perRow, ROW } from "../cursor.ts";

/** The stored count, corrected by the transaction's own writes. */
export function compileCountStore({ entity, names, results }: StepOf<"count-store">): Operator {
  return perRow(function* ({ writeSet, row }) {
    const { source } = writeSet;
    let count = 0;
    for (const name of names ?? [undefined]) {
      count += entity === "node" ? source.countNodes(name) : source.countEdges(name);
      count += writeSet[entity === "node" ? "nodes" : "edges"].countChange(name);
    }
    for (const { slot } of results) row[slot] = count;
    yield ROW;
  });
}
