import type { Key } from "../../../../storage/keyed-graph.ts";
import type { ExecutionState } from "../state.ts";
import type { Arc, PathGraph, SearchSegment, Vertex } from "./path-graph.ts";

/** The arcs of a path, from its end back to the start of the search. */
export type Arcs = readonly Arc[];

interface Frame {
  readonly candidates: readonly Arc[];
  next: number;
}

/**
 * Enumerates the paths to one vertex by iterative deepening, backwards from that vertex. The
 * distances of the `PathGraph` prune the search. For lengths above the shortest, an A* search that
 * avoids the relationships in use also prunes each branch that cannot be completed; without it, a
 * path that does not exist would be looked for among all trails of the graph.
 */
export class PathSearch {
  /** False once `paths` has shown that the explored graph has no longer path. */
  hasLonger = true;
  readonly end: Vertex;
  readonly #graph: PathGraph;
  readonly #run: ExecutionState;
  readonly #isRepeatable: boolean;
  #arcs: Arc[] = [];
  #length = 0;
  #used = new Set<Key>();
  /** The repetitions of each segment in `#arcs`. */
  #counts: number[] = [];

  constructor(graph: PathGraph, end: Vertex, isRepeatable: boolean, run: ExecutionState) {
    this.#graph = graph;
    this.end = end;
    this.#isRepeatable = isRepeatable;
    this.#run = run;
  }

  /** The shortest walk that the exploration found, if it is a path. It costs no further read. */
  firstPath(): Arcs | undefined {
    this.#reset();
    for (let arc = this.end.parent; arc !== undefined; arc = arc.from.parent) {
      if (!this.#allows(arc)) return undefined;
      this.#push(arc);
    }
    return this.#arcs;
  }

  /** All paths of this length, to which the graph must be settled. Each is valid until the next. */
  *paths(length: number): Generator<Arcs | null> {
    const isShortest = length === this.end.distance;
    this.#reset();
    this.hasLonger = isShortest;
    const stack: Frame[] = [{ candidates: yield* this.#graph.incoming(this.end), next: 0 }];
    for (let frame = stack.at(-1); frame !== undefined; frame = stack.at(-1)) {
      if (this.#run.isDue()) yield null;
      const arc = frame.candidates[frame.next];
      frame.next += 1;
      if (arc === undefined) {
        stack.pop();
        this.#pop();
      } else if (this.#allows(arc)) {
        this.#push(arc);
        const { from } = arc;
        const isStart = from === this.#graph.start;
        if (isStart && this.#length === length) yield this.#arcs;
        this.hasLonger ||= isStart && this.#length > length;
        if (!isStart && (yield* this.#fits(from, length - this.#length, isShortest)))
          stack.push({ candidates: yield* this.#graph.incoming(from), next: 0 });
        else this.#pop();
      }
    }
  }

  /** Whether the start may be within `remaining` relationships of a vertex. Updates `hasLonger`. */
  *#fits(vertex: Vertex, remaining: number, isShortest: boolean): Generator<null, boolean> {
    if (isShortest || (vertex.distance > remaining && this.hasLonger))
      return vertex.distance <= remaining;
    const distance = yield* this.#remainingDistance(vertex);
    this.hasLonger ||= distance > remaining && distance < Infinity;
    return distance <= remaining;
  }

  /** The length of the shortest walk from the start to `goal` that avoids the relationships in use. */
  *#remainingDistance(goal: Vertex): Generator<null, number> {
    if (this.#isRepeatable) return goal.distance;
    const toGoal = new Map([[goal, 0]]);
    const byEstimate = new Map([[goal.distance, [goal]]]);
    for (let estimate = goal.distance; byEstimate.size > 0; estimate += 1) {
      const queue = byEstimate.get(estimate) ?? [];
      for (let vertex = queue.pop(); vertex !== undefined; vertex = queue.pop()) {
        const known = toGoal.get(vertex) as number;
        if (vertex === this.#graph.start) return known;
        for (const { from, edges } of yield* this.#graph.incoming(vertex)) {
          const length = known + edges.length;
          const isBetter = length < (toGoal.get(from) ?? Infinity);
          if (!isBetter || edges.some((edge) => this.#used.has(edge))) continue;
          toGoal.set(from, length);
          const own = Math.max(estimate, length + from.distance);
          byEstimate.get(own)?.push(from) ?? byEstimate.set(own, [from]);
        }
        if (this.#run.isDue()) yield null;
      }
      byEstimate.delete(estimate);
    }
    return Infinity;
  }

  #allows({ from, edges }: Arc): boolean {
    if (edges.length === 0) return true;
    const { max } = (this.#graph.segments[from.segment] as SearchSegment).range;
    if ((this.#counts[from.segment] ?? 0) >= max) return false;
    return this.#isRepeatable || !edges.some((edge) => this.#used.has(edge));
  }

  #push(arc: Arc): void {
    this.#arcs.push(arc);
    this.#account(arc, 1);
    for (const edge of arc.edges) this.#used.add(edge);
  }

  #pop(): void {
    const arc = this.#arcs.pop();
    if (arc === undefined) return;
    this.#account(arc, -1);
    for (const edge of arc.edges) this.#used.delete(edge);
  }

  #account({ from, edges }: Arc, sign: 1 | -1): void {
    this.#length += sign * edges.length;
    if (edges.length > 0) this.#counts[from.segment] = (this.#counts[from.segment] ?? 0) + sign;
  }

  #reset(): void {
    [this.#arcs, this.#length, this.#used, this.#counts] = [[], 0, new Set(), []];
  }
}
