/** The stages that yield any number of rows for each input row. */

import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import { SharedNeighbors } from "../../graph/shared-neighbors.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { adjacencyOf, endsOf } from "../operators/expand.ts";
import { seeksOfRange } from "../operators/index-range.ts";
import { compileSeekValues, type Pages, type SeekValue } from "../operators/key-scan.ts";
import { scanLabels } from "../operators/node-scan.ts";
import { scanRelationshipKeys } from "../operators/relationship-scan.ts";
import { type IndexLookup, lookUpOrScan, rangeOf } from "../operators/wide-range.ts";
import type { ExecutionState } from "../state.ts";
import { Batch, BatchSize, copyAt, type Stage, type Vector } from "./batch.ts";

/** Finds the rows for one input row at a time. */
interface Producer {
  /** @returns false if that row yields nothing */
  start(input: Batch, at: number): boolean;
  /**
   * Appends to the vectors that it fills, until they have `limit` rows or a pause is due.
   * @returns true if the input row has no more
   */
  fill(output: Batch, limit: number): boolean;
}

/**
 * @param bound - the slots that the producer fills. They are the first vectors of its output.
 * @param carried - the slots that are copied from the input
 */
function producing(
  bound: readonly number[],
  carried: readonly number[],
  create: (run: ExecutionState) => Producer,
): Stage {
  const slots = [...bound, ...carried];
  return function* (input, run) {
    const expansion = new Expansion(create(run), new Batch(slots), carried);
    const { output } = expansion;
    const size = new BatchSize(run);
    for (const batch of input) {
      if (batch === undefined) yield;
      else expansion.open(batch);
      while (batch !== undefined && !expansion.isDone) {
        if (run.isDue(expansion.advance(size.rows))) yield;
        if (output.size < size.rows) continue;
        yield output;
        output.size = 0;
        size.adapt();
      }
    }
    if (output.size > 0) yield output;
  };
}

/** The position of a producer in an input batch. */
class Expansion {
  isDone = true;
  readonly output: Batch;
  readonly #producer: Producer;
  readonly #carried: readonly number[];
  /** For each output row, the position of its input row. */
  readonly #parents: number[] = [];
  #input: Batch;
  #at = 0;
  #isActive = false;

  constructor(producer: Producer, output: Batch, carried: readonly number[]) {
    this.#producer = producer;
    this.output = output;
    this.#input = output;
    this.#carried = carried;
  }

  open(input: Batch): void {
    this.#input = input;
    this.#at = 0;
    this.isDone = false;
  }

  /** Continues until the output has `limit` rows at most. @returns the steps that this took */
  advance(limit: number): number {
    const { output } = this;
    const input = this.#input;
    const producer = this.#producer;
    const parents = this.#parents;
    const first = output.size;
    let at = this.#at;
    for (; at < input.size && output.size < limit; at += 1) {
      if (!this.#isActive && !producer.start(input, at)) continue;
      let position = output.size;
      this.#isActive = !producer.fill(output, limit);
      if (this.#carried.length > 0) while (position < output.size) parents[position++] = at;
      if (this.#isActive) break;
    }
    for (const slot of this.#carried)
      copyAt(input.vector(slot), parents, output.vector(slot), first, output.size);
    const steps = at - this.#at + output.size - first;
    this.#at = at;
    this.isDone = at === input.size;
    return Math.max(1, steps);
  }
}

/** A variable of an input row. One that the batches lack is in the statement's row. */
export function keyAt(batch: Batch, slot: number, at: number, run: ExecutionState): Key | null {
  const { slots } = batch;
  for (let column = 0; column < slots.length; column += 1)
    if (slots[column] === slot) return (batch.vectors[column] as Vector)[at] as Key | null;
  return run.row[slot] as Key | null;
}

export function compileBatchScan(
  { node, labels }: StepOf<"node-scan">,
  carried: readonly number[],
): Stage {
  return producing([node.slot], carried, (run) => new Scanner(() => scanLabels(labels, run), run));
}

export function compileTypeScan(
  { edge, types }: StepOf<"type-scan">,
  carried: readonly number[],
): Stage {
  function* scan(run: ExecutionState): Pages {
    for (const type of types ?? [undefined]) yield* scanRelationshipKeys(type, run);
  }
  return producing([edge.slot], carried, (run) => new Scanner(() => scan(run), run));
}

export function compileBatchLookup(
  step: IndexLookup,
  carried: readonly number[],
  c: Compiler,
): Stage {
  const sought = compileSeekValues(seeksOfRange(rangeOf(step)), c);
  // Later stages overwrite the statement's row between two pages.
  const soughtIn =
    (input: Batch, at: number): SeekValue =>
    (seek, run) => {
      input.load(at, run.row);
      return sought(seek, run);
    };
  return producing(
    [step.variable.slot],
    carried,
    (run) => new Scanner((input, at) => lookUpOrScan(step, soughtIn(input, at), run), run),
  );
}

class Scanner implements Producer {
  readonly scan: (input: Batch, at: number) => Pages;
  readonly run: ExecutionState;
  #pages: Pages | undefined;
  #keys: readonly Key[] = [];
  #at = 0;

  constructor(scan: (input: Batch, at: number) => Pages, run: ExecutionState) {
    this.scan = scan;
    this.run = run;
  }

  start(input: Batch, at: number): boolean {
    this.#pages = this.scan(input, at);
    return true;
  }

  fill(output: Batch, limit: number): boolean {
    if (this.#at === this.#keys.length) {
      const page = (this.#pages as Pages).next();
      if (page.done) return true;
      this.#keys = page.value;
      this.#at = 0;
    }
    const keys = this.#keys;
    const from = this.#at;
    const nodes = output.vectors[0] as Vector;
    const { size } = output;
    const count = Math.min(keys.length - from, limit - size);
    for (let at = 0; at < count; at += 1) nodes[size + at] = keys[from + at] as Key;
    this.#at += count;
    output.size += count;
    this.run.writeSet.hits += count;
    return false;
  }
}

/** Binds both ends of a scanned relationship. Without a direction it comes both ways round, but a self-loop once. */
export function compileBatchEndpoints(
  { relationship: { edge, from, to, direction } }: StepOf<"endpoints">,
  carried: readonly number[],
): Stage {
  const bound = direction === "in" ? [to.slot, from.slot] : [from.slot, to.slot];
  return producing(bound, carried, (run) => new Ends(edge.slot, direction === "both", run));
}

class Ends implements Producer {
  readonly edge: number;
  readonly isUndirected: boolean;
  readonly run: ExecutionState;
  #source: Key = 0;
  #target: Key = 0;
  #remaining = 0;

  constructor(edge: number, isUndirected: boolean, run: ExecutionState) {
    this.edge = edge;
    this.isUndirected = isUndirected;
    this.run = run;
  }

  start(input: Batch, at: number): boolean {
    const key = keyAt(input, this.edge, at, this.run) as Key;
    this.#source = this.run.graph.end(key, "source");
    this.#target = this.run.graph.end(key, "target");
    this.#remaining = this.isUndirected && this.#source !== this.#target ? 2 : 1;
    return true;
  }

  fill(output: Batch, limit: number): boolean {
    for (; this.#remaining > 0 && output.size < limit; this.#remaining -= 1) {
      const isReversed = this.#remaining === 2;
      (output.vectors[0] as Vector)[output.size] = isReversed ? this.#target : this.#source;
      (output.vectors[1] as Vector)[output.size++] = isReversed ? this.#source : this.#target;
    }
    return this.#remaining === 0;
  }
}

type Expand = Pick<StepOf<"expand">, "relationship" | "isForward" | "isInto">;

export function compileBatchExpand(step: Expand, carried: readonly number[]): Stage {
  const [near, far] = endsOf(step.relationship, step.isForward);
  const adjacency = adjacencyOf(step.relationship, step.isForward);
  return producing(
    [step.relationship.edge.slot, far],
    carried.filter((slot) => slot !== far),
    (run) => {
      const neighbors = new Neighbors(run.writeSet, adjacency);
      return new Expander(neighbors, near, step.isInto ? far : undefined, run);
    },
  );
}

class Expander implements Producer {
  readonly neighbors: Neighbors;
  readonly near: number;
  readonly far: number | undefined;
  readonly run: ExecutionState;

  constructor(neighbors: Neighbors, near: number, far: number | undefined, run: ExecutionState) {
    this.neighbors = neighbors;
    this.near = near;
    this.far = far;
    this.run = run;
  }

  start(input: Batch, at: number): boolean {
    const node = keyAt(input, this.near, at, this.run);
    const other = this.far === undefined ? undefined : keyAt(input, this.far, at, this.run);
    if (node === null || other === null) return false;
    this.neighbors.start(node, other);
    return true;
  }

  fill(output: Batch, limit: number): boolean {
    const { neighbors } = this;
    const edges = output.vectors[0] as Vector;
    const ends = output.vectors[1] as Vector;
    let { size } = output;
    for (; size < limit && neighbors.next(); size += 1) {
      edges[size] = neighbors.edge;
      ends[size] = neighbors.end;
    }
    output.size = size;
    return size < limit;
  }
}

export function compileIntersect(
  { first, second }: StepOf<"intersect">,
  carried: readonly number[],
): Stage {
  const [one, common] = endsOf(first.relationship, first.isForward);
  const [other] = endsOf(second.relationship, second.isForward);
  const bound = [first.relationship.edge.slot, second.relationship.edge.slot, common];
  const firstLists = adjacencyOf(first.relationship, first.isForward);
  const secondLists = adjacencyOf(second.relationship, second.isForward);
  return producing(bound, carried, (run) => {
    const neighbors = new SharedNeighbors(run.writeSet, firstLists, secondLists);
    return new Intersector(neighbors, one, other, run);
  });
}

class Intersector implements Producer {
  readonly neighbors: SharedNeighbors;
  readonly one: number;
  readonly other: number;
  readonly run: ExecutionState;

  constructor(neighbors: SharedNeighbors, one: number, other: number, run: ExecutionState) {
    this.neighbors = neighbors;
    this.one = one;
    this.other = other;
    this.run = run;
  }

  start(input: Batch, at: number): boolean {
    const one = keyAt(input, this.one, at, this.run);
    const other = keyAt(input, this.other, at, this.run);
    if (one === null || other === null) return false;
    this.neighbors.start(one, other);
    return true;
  }

  fill(output: Batch, limit: number): boolean {
    const { neighbors } = this;
    while (output.size < limit) {
      const isFound = neighbors.next();
      if (isFound === false) return true;
      if (isFound === undefined && this.run.addSteps(1)) return false;
      if (isFound === undefined) continue;
      (output.vectors[0] as Vector)[output.size] = neighbors.first;
      (output.vectors[1] as Vector)[output.size] = neighbors.second;
      (output.vectors[2] as Vector)[output.size++] = neighbors.node;
    }
    return false;
  }
}
