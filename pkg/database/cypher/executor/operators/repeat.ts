import type { Key } from "../../../../storage/keyed-graph.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { type Operator, PAUSE, perRow, ROW } from "../cursor.ts";
import { compileRange } from "../paths/length-range.ts";
import { bindLists, compileRounds, type Round, type Rounds } from "../paths/rounds.ts";
import { endsOf } from "./expand.ts";

/** Matches a quantified path pattern depth first, from the end that is known. */
export function compileRepeat(
  { repetition, isForward, isInto }: StepOf<"repeat">,
  c: Compiler,
  live: Live,
): Operator {
  const [near, far] = endsOf(repetition, isForward);
  const { edge, isRepeatable } = repetition;
  const rangeOf = compileRange(repetition.range, c);
  const roundsFrom = compileRounds(repetition, [], c);
  const hasLists = repetition.lists.some(({ variable }) => live.after().includes(variable));
  return perRow(function* (run) {
    const { row } = run;
    if (row[near] === null || (isInto && row[far] === null)) return;
    const range = rangeOf(run);
    if (range.min > range.max) return;
    const path: Round[] = [];
    const used = new Set<Key>();
    const open: ReturnType<Rounds>[] = [];
    for (let end: Key | undefined = row[near] as Key; end !== undefined || open.length > 0;) {
      if (run.isDue()) yield PAUSE;
      if (end !== undefined) {
        if (path.length >= range.min && (!isInto || end === row[far])) {
          const rounds = isForward ? path : path.toReversed();
          row[far] = end;
          row[edge.slot] = rounds.flatMap(({ edges }) => edges);
          if (hasLists) bindLists(repetition, rounds, run);
          yield ROW;
        }
        if (path.length < range.max) open.push(roundsFrom(end, isForward, run));
        end = undefined;
        continue;
      }
      while (path.length >= open.length)
        for (const key of (path.pop() as Round).edges) used.delete(key);
      const round = (open.at(-1) as ReturnType<Rounds>).next().value;
      if (round === undefined) open.pop();
      else if (round === null) yield PAUSE;
      else if (isRepeatable || !round.edges.some((key) => used.has(key))) {
        path.push(round);
        for (const key of round.edges) used.add(key);
        end = round.end;
      }
    }
  });
}
