import type { RangeEntry } from "../../../storage/graph-source.js";
import type { StepOf } from "../../planner/plan.js";
import type { Compiler, Evaluate } from "../compiler.js";
import type { Operator } from "../cursor.js";
import { keyRange } from "../key-range.js";
import { isUsable, scanInstead } from "./index-seek.js";
import { keyScan, paged } from "./key-scan.js";
import { withWritesInOrder } from "./written-range.js";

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
    const hasIndex = isUsable(index, run);
    run.isUnordered ||= !keys.isInOrder || !hasIndex;
    if (!hasIndex) return scanInstead(index, run);
    const seek = { index: -index.id, from: keys.from, to: keys.to, isDescending };
    const stored = paged<RangeEntry>((after, limit) =>
      run.graph.keyed.range(index, seek, after, limit),
    );
    return withWritesInOrder(stored, index, seek, run);
  });
}
