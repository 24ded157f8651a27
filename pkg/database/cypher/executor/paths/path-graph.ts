import type { Key } from "../../../../storage/keyed-graph.ts";
import type { Value } from "../../../../storage/values/index.ts";
import type { LengthRange } from "../../planner/plan.ts";
import type { Reservation } from "../memory.ts";
import type { ExecutionState } from "../state.ts";
import type { Rounds } from "./rounds.ts";

/** A node of the graph at one position in the pattern. */
export interface Vertex {
  readonly node: Key;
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
  readonly edges: readonly Key[];
  /** The variables of one repetition of a quantified path pattern. */
  readonly values: readonly Value[] | undefined;
}

/** One part of a selective pattern, ready to run. */
export interface SearchSegment {
  readonly range: LengthRange;
  readonly rounds: Rounds;
  /** Tests the node pattern between this segment and the next one of the pattern. */
  readonly admitsEnd: (node: Key, run: ExecutionState) => boolean;
}

/** The memory of a vertex with its parent arc. */
const VERTEX_BYTES = 240;

/** Bounds the memory of a search. Arcs beyond it are read again when they are needed. */
const CACHED_ARCS_MAX = 100_000;
const NO_EDGES: readonly Key[] = [];

/**
 * The product of the graph and a path pattern, explored from one node in order of distance. Its
 * walks include all matches of the pattern. They ignore relationship uniqueness, the upper bounds of
 * quantifiers, and predicates on several elements, which the caller checks.
 */
export class PathGraph {
  /** In search order. */
  readonly segments: readonly SearchSegment[];
  readonly start: Vertex;
  readonly #isForward: boolean;
  readonly #memory: Reservation;
  readonly #run: ExecutionState;
  /** By segment, count and node. */
  readonly #vertices: Map<Key, Vertex>[][] = [];
  /** The vertices that are not settled yet, by distance. */
  readonly #queue = new Map<number, Vertex[]>();
  /** The vertices of the last settled distance, whose arcs have not been followed yet. */
  #frontier: readonly Vertex[] = [];
  #cachedArcs = 0;

  /** @param segments - in the order of the pattern */
  constructor(
    segments: readonly SearchSegment[],
    { node, isForward }: { readonly node: Key; readonly isForward: boolean },
    memory: Reservation,
    run: ExecutionState,
  ) {
    this.segments = isForward ? segments : segments.toReversed();
    this.#isForward = isForward;
    this.#memory = memory;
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
    return (previous.range.min === 0 ? [0, 1] : [countMax(previous)]).flatMap((count) => {
      const from = this.#at(segment - 1, count).get(node);
      return from === undefined ? [] : { from, edges: NO_EDGES, values: undefined };
    });
  }

  *#arrivals({ node, segment, count }: Vertex): Generator<null, Arc[]> {
    const own = this.segments[segment] as SearchSegment;
    const counts = nextCount(own, count) === count ? [count - 1, count] : [count - 1];
    const arcs: Arc[] = [];
    for (const found of own.rounds(node, !this.#isForward, this.#run)) {
      if (found === null) yield null;
      else
        for (const before of counts) {
          const from = this.#at(segment, before).get(found.end);
          if (from !== undefined) arcs.push({ from, edges: found.edges, values: found.values });
        }
    }
    return arcs;
  }

  *#expand(from: Vertex): Generator<null, void> {
    const segment = this.segments[from.segment] as SearchSegment;
    const count = nextCount(segment, from.count);
    if (count === undefined) return;
    for (const found of segment.rounds(from.node, this.#isForward, this.#run)) {
      if (found === null) yield null;
      else {
        const { end, edges, values } = found;
        this.#reach(end, from.segment, count, from.distance + edges.length, {
          from,
          edges,
          values,
        });
      }
    }
  }

  #leaveSegment(from: Vertex): void {
    const segment = this.segments[from.segment];
    if (segment === undefined || from.count < segment.range.min) return;
    if (from.segment < this.segments.length - 1 && !this.#admitsBoundary(from)) return;
    const arc = { from, edges: NO_EDGES, values: undefined };
    this.#reach(from.node, from.segment + 1, 0, from.distance, arc);
  }

  /** Tests the node pattern between the vertex's segment and the next. */
  #admitsBoundary({ node, segment }: Vertex): boolean {
    const own = this.segments[this.#isForward ? segment : segment + 1] as SearchSegment;
    return own.admitsEnd(node, this.#run);
  }

  #reach(node: Key, segment: number, count: number, distance: number, parent?: Arc): void {
    const vertices = this.#at(segment, count);
    const known = vertices.get(node);
    if (known !== undefined && known.distance <= distance) return;
    if (known === undefined) this.#memory.grow(VERTEX_BYTES);
    const vertex = known ?? { node, segment, count, distance, parent, incoming: undefined };
    vertex.distance = distance;
    vertex.parent = parent;
    vertices.set(node, vertex);
    const queued = this.#queue.get(distance);
    if (queued === undefined) this.#queue.set(distance, [vertex]);
    else queued.push(vertex);
  }

  #at(segment: number, count: number): Map<Key, Vertex> {
    this.#vertices[segment] ??= [];
    this.#vertices[segment][count] ??= new Map();
    return this.#vertices[segment][count];
  }
}

const countMax = ({ range }: SearchSegment): number => Math.max(range.min, 1);

/** The count after one more repetition; undefined if the quantifier cannot allow one. */
function nextCount(segment: SearchSegment, count: number): number | undefined {
  return count < segment.range.max ? Math.min(count + 1, countMax(segment)) : undefined;
}
