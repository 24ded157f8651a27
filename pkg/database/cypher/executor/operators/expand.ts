import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import {
  type Adjacency,
  type Connection,
  REVERSED,
  type Relationship,
  type StepOf,
} from "../../planner/plan.ts";
import { END, flatMap, type Operator, PAUSE, ROW } from "../cursor.ts";

/** The slots of the known and of the other end of a traversal. */
export function endsOf(
  { from, to }: Connection,
  isForward: boolean,
): readonly [near: number, far: number] {
  return isForward ? [from.slot, to.slot] : [to.slot, from.slot];
}

export function adjacencyOf({ direction, types }: Relationship, isForward: boolean): Adjacency {
  return { direction: isForward ? direction : REVERSED[direction], types };
}

export function compileExpand({ relationship, isForward, isInto }: StepOf<"expand">): Operator {
  const [near, far] = endsOf(relationship, isForward);
  const { slot } = relationship.edge;
  const adjacency = adjacencyOf(relationship, isForward);
  return (input, run) => {
    const { row } = run;
    const neighbors = new Neighbors(run.writeSet, adjacency);
    const start = (): boolean => {
      const node = row[near] as Key | null;
      const other = isInto ? (row[far] as Key | null) : undefined;
      if (node === null || other === null) return false;
      neighbors.start(node, other);
      return true;
    };
    return flatMap(input, start, () => {
      if (run.isDue()) return PAUSE;
      if (!neighbors.next()) return END;
      row[slot] = neighbors.edge;
      row[far] = neighbors.end;
      return ROW;
    });
  };
}
