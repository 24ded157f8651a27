import type { Key } from "../../../../storage/keyed-graph.ts";
import type { Neighbors } from "../../graph/neighbors.ts";
import type { Relationship, Variable } from "../../planner/plan.ts";
import { variablesIn } from "../../planner/traversal.ts";
import type { Compiler, Test } from "../compiler.ts";
import type { ExecutionState } from "../state.ts";

/** Tests the current relationship of a node, which is traversed in the pattern's direction or against it. */
export type HopTest = (neighbors: Neighbors, isForward: boolean, run: ExecutionState) => boolean;

/** Tests one relationship of a variable-length pattern; undefined if there is nothing to test. */
export function compileHopTest({ each }: Relationship, c: Compiler): HopTest | undefined {
  if (each === undefined || each.predicates.length === 0) return undefined;
  const { edge, first, last } = each;
  const compiled = each.predicates.map((one) => ({ uses: variablesIn(one), test: c.test([one]) }));
  // As in a single expansion, the predicates on the known node come first.
  const towards = (far: Variable): readonly Test[] => {
    const rank = ({ uses }: (typeof compiled)[number]): number =>
      Number(uses.has(edge.slot) || uses.has(far.slot));
    return compiled.toSorted((one, other) => rank(one) - rank(other)).map(({ test }) => test);
  };
  const forward = towards(last);
  const backward = towards(first);
  return (neighbors, isForward, run) => {
    const { row } = run;
    row[edge.slot] = neighbors.edge;
    row[first.slot] = isForward ? neighbors.node : neighbors.end;
    row[last.slot] = isForward ? neighbors.end : neighbors.node;
    for (const test of isForward ? forward : backward) if (!test(row, run)) return false;
    return true;
  };
}

/** Whether the test of a relationship can depend on the direction in which it is traversed. */
export function testsNodes({ each }: Relationship): boolean {
  if (each === undefined) return false;
  const used = variablesIn(each.predicates);
  return used.has(each.first.slot) || used.has(each.last.slot);
}

/** The last relationship of a walk from the root of a search. */
export interface Link {
  readonly node: Key;
  readonly edge: Key;
  readonly distance: number;
  /** Undefined at the root, which has no relationship. */
  readonly parent: Link | undefined;
}

export const rootAt = (node: Key): Link => ({ node, edge: 0, distance: 0, parent: undefined });

export function extended(parent: Link, edge: Key, node: Key): Link {
  return { node, edge, distance: parent.distance + 1, parent };
}

/** Continues a walk along another one, from its end to its root. */
export function joined(walk: Link, back: Link): Link {
  let link = walk;
  for (let own = back; own.parent !== undefined; own = own.parent)
    link = extended(link, own.edge, own.parent.node);
  return link;
}

/** The relationships of a walk, from its end to its root. */
export function edgesBack(walk: Link): Key[] {
  const edges: Key[] = [];
  for (let link = walk; link.parent !== undefined; link = link.parent) edges.push(link.edge);
  return edges;
}
