import type { Key } from "../../../../storage/keyed-graph.ts";
import { degrees, Neighbors } from "../../graph/neighbors.ts";
import type { Relationship, StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { Reservation } from "../memory.ts";
import { Numbering } from "../numbering.ts";
import { adjacencyOf, endsOf } from "../operators/expand.ts";
import { KEY_BYTES } from "../operators/key-scan.ts";
import type { ExecutionState } from "../state.ts";
import { Batch, type Batches, type Stage, type Vector } from "./batch.ts";
import { compileBatchExpand, keyAt } from "./expand.ts";
import { compileBatchFilter } from "./filter.ts";

type Step = StepOf<"expand-count">;

/** Sets the weight of each row of a batch to the relationships of its node. */
type Weigh = (batch: Batch, weights: number[]) => Iterable<undefined>;

/** Stands for a position in the table of counts, which is no variable of the statement. */
const POSITION_SLOT = -1;

/** Gives each row the number of rows that expanding it would yield, and drops it if that is 0. */
export function compileExpandCount(step: Step, c: Compiler): Stage {
  const createWeigh = step.predicates.length === 0 ? byDegree(step) : byFilteredCount(step, c);
  const createReused = step.excluded.map((_, position) => compileIsReused(step, position, c));
  return function* (input, run) {
    const memory = new Reservation(run.memory);
    const weigh = createWeigh(run, memory);
    const tests = createReused.map((create) => create(run));
    const weights: number[] = [];
    const positions: number[] = [];
    try {
      for (const batch of input) {
        if (batch !== undefined) {
          yield* weigh(batch, weights);
          for (const isReused of tests) subtract(batch, weights, isReused);
          keepWeighted(batch, weights, positions);
        }
        if (batch?.size !== 0) yield batch;
      }
    } finally {
      memory.release();
    }
  };
}

function subtract(batch: Batch, weights: number[], isReused: IsReused): void {
  for (let at = 0; at < batch.size; at += 1)
    if (weights[at] !== 0 && isReused(batch, at)) weights[at] = (weights[at] as number) - 1;
}

function keepWeighted(batch: Batch, weights: number[], positions: number[]): void {
  let count = 0;
  for (let at = 0; at < batch.size; at += 1) {
    if (weights[at] === 0) continue;
    weights[count] = weights[at] as number;
    positions[count++] = at;
  }
  batch.keep(positions, count);
  batch.weights = weights;
}

/** Without predicates, the lengths of the adjacency lists suffice. */
function byDegree({ relationship, isForward }: Step): (run: ExecutionState) => Weigh {
  const [near] = endsOf(relationship, isForward);
  const adjacency = adjacencyOf(relationship, isForward);
  return (run) => {
    const degreeOf = degrees(run.writeSet, adjacency);
    return (batch, weights) => {
      for (let at = 0; at < batch.size; at += 1) {
        const node = keyAt(batch, near, at, run);
        weights[at] = node === null ? 0 : degreeOf(node);
      }
      return run.isDue(batch.size) ? [undefined] : [];
    };
  };
}

/** With predicates, each node is expanded once, however many rows reach it. */
function byFilteredCount(
  step: Step,
  c: Compiler,
): (run: ExecutionState, memory: Reservation) => Weigh {
  const [near, far] = endsOf(step.relationship, step.isForward);
  const carried = [near, POSITION_SLOT];
  const expand = compileBatchExpand({ ...step, isInto: false }, carried);
  const slots = [step.relationship.edge.slot, far, near];
  const filter = compileBatchFilter(step.predicates, { slots, c });
  return (run, memory) => {
    const nodes = new Numbering();
    const counts: number[] = [];
    const fresh = new Batch(carried);
    const [freshNodes, freshPositions] = fresh.vectors as [Vector, Vector];
    const positionOf = (node: Key | null): number => {
      const position = nodes.numberOf(node);
      if (position < counts.length) return position;
      counts.push(0);
      freshNodes[fresh.size] = node;
      freshPositions[fresh.size++] = position;
      return position;
    };
    return function* (batch, weights) {
      fresh.size = 0;
      for (let at = 0; at < batch.size; at += 1)
        weights[at] = positionOf(keyAt(batch, near, at, run));
      memory.grow(KEY_BYTES * fresh.size);
      for (const found of fresh.size === 0 ? [] : filter(expand(only(fresh), run), run)) {
        if (found === undefined) yield;
        else tally(found, counts);
      }
      for (let at = 0; at < batch.size; at += 1)
        weights[at] = counts[weights[at] as number] as number;
    };
  };
}

function* only(batch: Batch): Batches {
  yield batch;
}

function tally(batch: Batch, counts: number[]): void {
  const positions = batch.vector(POSITION_SLOT);
  for (let at = 0; at < batch.size; at += 1) {
    const position = positions[at] as number;
    counts[position] = (counts[position] as number) + 1;
  }
}

type IsReused = (batch: Batch, at: number) => boolean;

/** Tests whether the count of a row includes a relationship that the row has already used. */
function compileIsReused(
  { relationship, isForward, predicates, excluded }: Step,
  position: number,
  c: Compiler,
): (run: ExecutionState) => IsReused {
  const used = excluded[position] as Relationship;
  const earlier = excluded.slice(0, position).map(({ edge }) => edge.slot);
  const [near, far] = endsOf(relationship, isForward);
  const adjacency = adjacencyOf(relationship, isForward);
  const passes = c.test(predicates);
  const isDirected = adjacency.direction !== "both" && used.direction !== "both";
  // If both are directed, only one end of the used relationship can be the expanded node.
  const [one, other] = endsOf(used, !isDirected || adjacency.direction === used.direction);
  return (run) => {
    const { row } = run;
    const neighbors = new Neighbors(run.writeSet, adjacency);
    return (batch, at) => {
      const node = keyAt(batch, near, at, run) as Key;
      const first = keyAt(batch, one, at, run) as Key;
      if (first !== node && isDirected) return false;
      const second = keyAt(batch, other, at, run) as Key;
      if (first !== node && second !== node) return false;
      const edge = keyAt(batch, used.edge.slot, at, run) as Key;
      // Variables of different clauses may hold the same relationship, which was counted only once.
      for (const slot of earlier) if (keyAt(batch, slot, at, run) === edge) return false;
      for (neighbors.start(node, first === node ? second : first); neighbors.next();) {
        if (neighbors.edge !== edge) continue;
        row[near] = node;
        row[relationship.edge.slot] = edge;
        row[far] = neighbors.end;
        return passes(row, run);
      }
      return false;
    };
  };
}
