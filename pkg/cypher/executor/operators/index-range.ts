import type { RangeEntry } from "../../../storage/graph-source.js";
import type { StepOf } from "../../planner/plan.js";
import type { Compiler, Evaluate } from "../compiler.js";
import type { Operator } from "../cursor.js";
import { keyRange } from "../key-range.js";
import { isUsable, scanInstead } from "./index-seek.js";
import { keyScan, paged, withWrites } from "./key-scan.js";

export function compileIndexRange(
  { variable, range, isDescending }: StepOf<"index-range">,
  c: Compiler,
): Operator {
  const { index } = range;
  const values = new Map(
    [...range.equal, ...range.bounds].map((seek) => [seek, c.expression(seek.value)]),
  );
  return keyScan(variable, (run) => {
    const keys = keyRange(range, (seek) => (values.get(seek) as Evaluate)(run.row, run));
    if (keys === undefined) return undefined;
    const written = run.writeSet[index.entity === "node" ? "nodes" : "edges"];
    const hasIndex = isUsable(index, run);
    run.isUnordered ||= !keys.isInOrder || written.byKey.size > 0 || !hasIndex;
    if (!hasIndex) return scanInstead(index, run);
    const seek = { index: -index.id, from: keys.from, to: keys.to, isDescending };
    const stored = paged<RangeEntry>((after, limit) =>
      run.graph.keyed.range(index, seek, after, limit),
    );
    return withWrites(stored, written, () => written.named(index.label));
  });
}
