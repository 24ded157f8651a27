import type { EdgeValue, NodeValue, Value } from "../../values/index.js";
import type { Row, Running } from "../run/running.js";
import { idOf } from "./row-ids.js";
import type { EdgeSpec, Segment } from "./spec.js";
import { branches, REVERSED } from "./walk.js";

/** A node of the graph at one position in the pattern. */
export interface Vertex {
  readonly node: string;
  /** The index of a segment in search order. One past the last segment marks the end of a path. */
  readonly segment: number;
  /** Repetitions of that segment so far, counted up to its minimum but at least up to 1. */
  readonly count: number;
  /** The length of the shortest walk from the start. A walk may repeat relationships. */
  distance: number;
  /** The last arc of such a walk. */
  parent: Arc | undefined;
  incoming: readonly Arc[] | undefined;
}

/** One repetition of a segment, or without relationships the move to the next segment. */
export interface Arc {
  readonly from: Vertex;
  /** In the order of the pattern. */
  readonly edges: readonly EdgeValue[];
  /** The variables of one repetition of a quantified path pattern. */
  readonly round: Row | undefined;
}

interface Repetition extends Omit<Arc, "from"> {
  readonly end: string;
}

/** Bounds the memory of a search. Arcs beyond it are read again when they are needed. */
const CACHED_ARCS_MAX = 100_000;
const NO_EDGES: readonly EdgeValue[] = [];

export const rangeOf = ({ range }: EdgeSpec): { readonly min: number; readonly max: number } =>
  range ?? { min: 1, max: 1 };

/**
 * The product of the graph and a path pattern, explored from one node in order of distance. Its
 * walks include all matches of the pattern. They ignore relationship uniqueness, the upper bounds of
 * quantifiers, and predicates on several elements, which the caller checks.
 */
export class PathGraph {
  /** In search order. */
  readonly segments: readonly Segment[];
  readonly start: Vertex;
  readonly #isForward: boolean;
  readonly #row: Row;
  readonly #run: Running;
  /** By segment, count and node id. */
  readonly #vertices: Map<string, Vertex>[][] = [];
  /** The vertices that are not settled yet, by distance. */
  readonly #queue = new Map<number, Vertex[]>();
  /** The vertices of the last settled distance, whose arcs have not been followed yet. */
  #frontier: readonly Vertex[] = [];
  #cachedArcs = 0;

  /** @param segments - in the order of the pattern */
  constructor(
    segments: readonly Segment[],
    { node, isForward }: { readonly node: string; readonly isForward: boolean },
    row: Row,
    run: Running,
  ) {
    this.segments = isForward ? segments : segments.toReversed();
    this.#isForward = isForward;
    this.#row = row.slice();
    this.#run = run;
    this.#reach(node, 0, 0, 0, undefined);
    this.start = this.#at(0, 0).get(node) as Vertex;
  }

  get isExplored(): boolean {
    return this.#queue.size === 0 && this.#frontier.length === 0;
  }

  /**
   * Settles the vertices at a distance. Call it with 0, 1, 2 and so on.
   * @returns those that end a path
   */
  *settle(distance: number): Generator<null, Vertex[]> {
    for (const vertex of this.#frontier) yield* this.#expand(vertex);
    const frontier: Vertex[] = [];
    const ends: Vertex[] = [];
    // Moving to the next segment appends to this list.
    for (const vertex of this.#queue.get(distance) ?? []) {
      if (vertex.distance !== distance) continue;
      (vertex.segment === this.segments.length ? ends : frontier).push(vertex);
      this.#leaveSegment(vertex);
      if (this.#run.isDue()) yield null;
    }
    this.#queue.delete(distance);
    this.#frontier = frontier;
    return ends;
  }

  /** The arcs into a vertex from the vertices reached so far. */
  *incoming(vertex: Vertex): Generator<null, readonly Arc[]> {
    if (vertex.incoming !== undefined) return vertex.incoming;
    const arcs = vertex.count === 0 ? this.#entries(vertex) : yield* this.#arrivals(vertex);
    if (this.isExplored && this.#cachedArcs < CACHED_ARCS_MAX) {
      this.#cachedArcs += arcs.length;
      vertex.incoming = arcs;
    }
    return arcs;
  }

  #entries({ node, segment }: Vertex): Arc[] {
    const previous = this.segments[segment - 1];
    if (previous === undefined) return [];
    return (rangeOf(previous.edge).min === 0 ? [0, 1] : [countMax(previous)]).flatMap((count) => {
      const from = this.#at(segment - 1, count).get(node);
      return from === undefined ? [] : { from, edges: NO_EDGES, round: undefined };
    });
  }

  *#arrivals({ node, segment, count }: Vertex): Generator<null, Arc[]> {
    const own = this.segments[segment] as Segment;
    const counts = nextCount(own, count) === count ? [count - 1, count] : [count - 1];
    const arcs: Arc[] = [];
    for (const found of this.#repetitions(own, node, !this.#isForward)) {
      if (found === null) yield null;
      else
        for (const before of counts) {
          const from = this.#at(segment, before).get(found.end);
          if (from !== undefined) arcs.push({ from, edges: found.edges, round: found.round });
        }
    }
    return arcs;
  }

  *#expand(from: Vertex): Generator<null, void> {
    const segment = this.segments[from.segment] as Segment;
    const count = nextCount(segment, from.count);
    if (count === undefined) return;
    for (const found of this.#repetitions(segment, from.node, this.#isForward)) {
      if (found === null) yield null;
      else {
        const { end, edges, round } = found;
        this.#reach(end, from.segment, count, from.distance + edges.length, { from, edges, round });
      }
    }
  }

  #leaveSegment(from: Vertex): void {
    const segment = this.segments[from.segment];
    if (segment === undefined || from.count < rangeOf(segment.edge).min) return;
    if (from.segment < this.segments.length - 1 && !this.#admitsBoundary(from)) return;
    const arc = { from, edges: NO_EDGES, round: undefined };
    this.#reach(from.node, from.segment + 1, 0, from.distance, arc);
  }

  /** Tests the node pattern between the vertex's segment and the next. */
  #admitsBoundary({ node, segment }: Vertex): boolean {
    const { edge, isEndBound, endTests } = this.segments[
      this.#isForward ? segment : segment + 1
    ] as Segment;
    if (isEndBound) return idOf(this.#row[edge.to] as Value) === node;
    if (endTests.length === 0) return true;
    this.#row[edge.to] = this.#run.writeSet.node(node) ?? null;
    return endTests.every((test) => test(this.#row, this.#run));
  }

  #reach(node: string, segment: number, count: number, distance: number, parent?: Arc): void {
    const vertices = this.#at(segment, count);
    const known = vertices.get(node);
    if (known !== undefined && known.distance <= distance) return;
    const vertex = known ?? { node, segment, count, distance, parent, incoming: undefined };
    vertex.distance = distance;
    vertex.parent = parent;
    vertices.set(node, vertex);
    const queued = this.#queue.get(distance);
    if (queued === undefined) this.#queue.set(distance, [vertex]);
    else queued.push(vertex);
  }

  #at(segment: number, count: number): Map<string, Vertex> {
    this.#vertices[segment] ??= [];
    this.#vertices[segment][count] ??= new Map();
    return this.#vertices[segment][count];
  }

  /** @param isForward - in the direction in which the pattern is written */
  *#repetitions(segment: Segment, node: string, isForward: boolean): Generator<Repetition | null> {
    const { edge: spec, edgeTests } = segment;
    const [row, run] = [this.#row, this.#run];
    const { group } = spec;
    if (group === undefined) {
      const direction = isForward ? spec.direction : REVERSED[spec.direction];
      for (const { edge, end } of branches(node, direction, spec.types, run)) {
        if (run.isDue()) yield null;
        if (edgeTests.length > 0) row[spec.slot] = edge;
        if (edgeTests.every((test) => test(row, run)) && (spec.each?.(edge, row, run) ?? true))
          yield { edges: [edge], end, round: undefined };
      }
      return;
    }
    const start = row.slice();
    start[isForward ? group.first : group.last] = run.writeSet.node(node) ?? null;
    for (const round of group.once(start, run, isForward)) {
      yield round && {
        edges: group.edges.map((slot) => round[slot] as EdgeValue),
        end: (round[isForward ? group.last : group.first] as NodeValue).id,
        round,
      };
    }
  }
}

const countMax = ({ edge }: Segment): number => Math.max(rangeOf(edge).min, 1);

/** The count after one more repetition; undefined if the quantifier cannot allow one. */
function nextCount(segment: Segment, count: number): number | undefined {
  return count < rangeOf(segment.edge).max ? Math.min(count + 1, countMax(segment)) : undefined;
}
