import { EdgeValue, NodeValue, type Value } from "../../values/index.js";
import type { Row, Rows, Running } from "../run/running.js";
import type { Step } from "./plan.js";
import { idOf, isUsed } from "./row-ids.js";
import type { GroupSpec, Test } from "./spec.js";

type Expand = Extract<Step, { kind: "expand" }>;

interface Repeated {
  readonly end: NodeValue;
  readonly edges: readonly EdgeValue[];
  /** The rows of all repetitions, in the order of the pattern. */
  readonly rounds: readonly Row[];
}

/** Goes over a group as often as its range allows, from the end that is known. */
export function* expandGroup(step: Expand, row: Row, run: Running, accepts: Test): Rows {
  const { edge, forward, into } = step;
  const group = edge.group as GroupSpec;
  const [near, far] = forward ? [edge.from, edge.to] : [edge.to, edge.from];
  const id = idOf(row[near] as Value);
  const start = id === undefined ? undefined : run.writeSet.node(id);
  if (start === undefined) return;
  const target = into ? idOf(row[far] as Value) : undefined;
  for (const found of repeat(step, row, { end: start, edges: [], rounds: [] }, run)) {
    if (found === null) {
      yield null;
      continue;
    }
    if (into && found.end.id !== target) continue;
    const next = row.slice();
    next[edge.slot] = found.edges;
    for (const { inner, outer } of group.lists) {
      next[outer] = found.rounds.map((round) => round[inner] as Value);
    }
    if (!into) next[far] = found.end;
    if (accepts(next, run)) yield next;
  }
}

function* repeat(step: Expand, row: Row, so: Repeated, run: Running): Generator<Repeated | null> {
  const { forward, others, isRepeatable } = step;
  const { min, max } = step.edge.range as { min: number; max: number };
  const group = step.edge.group as GroupSpec;
  if (so.rounds.length >= min) yield so;
  if (so.rounds.length >= max) return;
  const start = row.slice();
  start[forward ? group.first : group.last] = so.end;
  for (const round of group.once(start, run, forward)) {
    if (round === null) {
      yield null;
      continue;
    }
    const own = group.edges.flatMap((slot) => {
      const found = round[slot] as EdgeValue | readonly EdgeValue[];
      return found instanceof EdgeValue ? [found] : found;
    });
    const isAgain = own.some(
      (one) => isUsed(row, others, one) || so.edges.some(({ id }) => id === one.id),
    );
    const end = round[forward ? group.last : group.first];
    if ((isAgain && !isRepeatable) || !(end instanceof NodeValue)) continue;
    const next = forward
      ? { end, edges: [...so.edges, ...own], rounds: [...so.rounds, round] }
      : { end, edges: [...own, ...so.edges], rounds: [round, ...so.rounds] };
    yield* repeat(step, row, next, run);
  }
}
