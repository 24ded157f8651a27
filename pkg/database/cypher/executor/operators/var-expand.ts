import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { LengthRange, StepOf } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { END, flatMap, type Operator, PAUSE, ROW } from "../cursor.ts";
import { compileHopTest } from "../paths/hops.ts";
import { compileRange } from "../paths/length-range.ts";
import { adjacencyOf, endsOf } from "./expand.ts";

/** Up to this length, a path is searched for a relationship instead of keeping a set. */
const SHORT_PATH = 32;

/** Enumerates paths depth first. Unless the pattern is repeatable, they are trails. */
export function compileVarExpand(
  { relationship, isForward, isInto }: StepOf<"var-expand">,
  c: Compiler,
  live: Live,
): Operator {
  const [near, far] = endsOf(relationship, isForward);
  const { edge, isRepeatable } = relationship;
  const { min } = relationship.range as LengthRange;
  const rangeOf = compileRange(relationship.range, c);
  const adjacency = adjacencyOf(relationship, isForward);
  const allows = compileHopTest(relationship, c);
  const isListUsed = live.after().includes(edge);
  return (input, run) => {
    const { row } = run;
    /** One iterator per depth, reused for every node there. */
    const levels: Neighbors[] = [];
    const path: Key[] = [];
    const deep = new Set<Key>();
    let max = 0;
    let depth = -1;
    let end: Key | undefined;
    const descend = (node: Key): void => {
      depth += 1;
      levels[depth] ??= new Neighbors(run.writeSet, adjacency);
      (levels[depth] as Neighbors).start(node);
    };
    const isUsed = (key: Key): boolean =>
      path.lastIndexOf(key, SHORT_PATH - 1) >= 0 || (path.length > SHORT_PATH && deep.has(key));
    const start = (): boolean => {
      if (row[near] === null || (isInto && row[far] === null)) return false;
      [depth, path.length, end] = [-1, 0, row[near] as Key];
      if (deep.size > 0) deep.clear();
      max = rangeOf(run).max;
      return min <= max;
    };
    return flatMap(input, start, () => {
      for (;;) {
        if (run.isDue()) return PAUSE;
        if (end !== undefined) {
          const node = end;
          end = undefined;
          if (path.length < max) descend(node);
          if (path.length < min || (isInto && node !== row[far])) continue;
          row[far] = node;
          if (isListUsed) row[edge.slot] = isForward ? path.slice() : path.toReversed();
          return ROW;
        }
        if (depth < 0) return END;
        while (path.length > depth)
          path.length > SHORT_PATH ? deep.delete(path.pop() as Key) : path.pop();
        const level = levels[depth] as Neighbors;
        if (!level.next()) depth -= 1;
        else if (
          (isRepeatable || !isUsed(level.edge)) &&
          (allows?.(level, isForward, run) ?? true)
        ) {
          if (path.push(level.edge) > SHORT_PATH) deep.add(level.edge);
          end = level.end;
        }
      }
    });
  };
}
