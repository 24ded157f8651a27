import { namesOf } from "../../graph/written-entities.js";
import type { StepOf } from "../../planner/plan.js";
import { type Operator, perRow, ROW } from "../cursor.js";

/** The stored count, corrected by the transaction's own writes. */
export function compileCountStore({ entity, names, results }: StepOf<"count-store">): Operator {
  return perRow(function* ({ writeSet, row }) {
    const { source } = writeSet;
    const isCounted = (own: readonly string[]): number =>
      Number(names?.some((name) => own.includes(name)) ?? true);
    let count = 0;
    for (const name of names ?? [undefined])
      count += entity === "node" ? source.countNodes(name) : source.countEdges(name);
    for (const entry of writeSet[entity === "node" ? "nodes" : "edges"].byId.values()) {
      const { base, key, deleted } = entry;
      if (base !== undefined && key > 0)
        count -= isCounted("type" in base ? [base.type] : base.labels);
      if (!deleted) count += isCounted(namesOf(entry));
    }
    for (const { slot } of results) row[slot] = count;
    yield ROW;
  });
}
