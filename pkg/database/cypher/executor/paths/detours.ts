import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { LengthRange, Relationship } from "../../planner/plan.ts";
import { adjacencyOf } from "../operators/expand.ts";
import { KEY_BYTES } from "../operators/key-scan.ts";
import type { ExecutionState } from "../state.ts";
import { edgesBack, extended, type HopTest, joined, type Link, rootAt } from "./hops.ts";

/**
 * Finds trails to nodes whose distance is below the minimum length. Such a trail consists of a prefix
 * of the minimum length and a shortest path that avoids it. The prefixes are enumerated until every
 * node has a trail, and each is completed by a search from both sides.
 */
export class Detours {
  readonly #relationship: Relationship;
  readonly #isForward: boolean;
  readonly #allows: HopTest | undefined;
  readonly #run: ExecutionState;
  readonly #range: LengthRange;

  constructor(
    relationship: Relationship,
    isForward: boolean,
    allows: HopTest | undefined,
    run: ExecutionState,
  ) {
    this.#relationship = relationship;
    this.#isForward = isForward;
    this.#allows = allows;
    this.#run = run;
    this.#range = relationship.range as LengthRange;
  }

  /** Yields a walk to each wanted node that has a trail, and removes that node; null is a pause. */
  *from(prefix: Link, wanted: Set<Key>): Generator<Link | null, void> {
    const used = edgesBack(prefix);
    if (prefix.distance === this.#range.min) return yield* this.#complete(prefix, used, wanted);
    const neighbors = this.#neighbors(this.#isForward);
    for (neighbors.start(prefix.node); wanted.size > 0 && neighbors.next();) {
      if (this.#run.isDue()) yield null;
      if (this.#admits(neighbors, this.#isForward, used))
        yield* this.from(extended(prefix, neighbors.edge, neighbors.end), wanted);
    }
  }

  *#complete(prefix: Link, used: readonly Key[], wanted: Set<Key>): Generator<Link | null, void> {
    const { min, max } = this.#range;
    const reached = new Map<Key, Link>();
    const forward = this.#search([prefix], reached, this.#isForward, used, max);
    const searchBack = () =>
      this.#search(rootsAt(wanted), new Map(), !this.#isForward, used, max - min);
    let backward = searchBack();
    while (wanted.size > 0) {
      if (this.#run.isDue()) yield null;
      const ahead = forward.next();
      if (ahead.done) return;
      let found = ahead.value !== null && wanted.has(ahead.value.node) ? ahead.value : undefined;
      if (found === undefined) {
        const behind = backward.next();
        if (behind.done) return;
        const met = behind.value === null ? undefined : reached.get(behind.value.node);
        if (behind.value === null || met === undefined) continue;
        if (met.distance + behind.value.distance > max) continue;
        found = joined(met, behind.value);
      }
      wanted.delete(found.node);
      yield found;
      backward = searchBack();
    }
  }

  /** A breadth-first search that yields once for each root and relationship: a new node, or null. */
  *#search(
    roots: Iterable<Link>,
    reached: Map<Key, Link>,
    isForward: boolean,
    used: readonly Key[],
    distanceMax: number,
  ): Generator<Link | null, void> {
    for (const root of roots) {
      reached.set(root.node, root);
      yield root;
    }
    const neighbors = this.#neighbors(isForward);
    for (const link of reached.values()) {
      if (link.distance >= distanceMax) return;
      this.#run.memory.check(6 * KEY_BYTES * reached.size);
      for (neighbors.start(link.node); neighbors.next();) {
        const { edge, end } = neighbors;
        const isNew = !reached.has(end) && this.#admits(neighbors, isForward, used);
        const next = isNew ? extended(link, edge, end) : null;
        if (next !== null) reached.set(end, next);
        yield next;
      }
    }
  }

  #admits(neighbors: Neighbors, isForward: boolean, used: readonly Key[]): boolean {
    return (
      !used.includes(neighbors.edge) && (this.#allows?.(neighbors, isForward, this.#run) ?? true)
    );
  }

  #neighbors(isForward: boolean): Neighbors {
    return new Neighbors(this.#run.writeSet, adjacencyOf(this.#relationship, isForward));
  }
}

function* rootsAt(nodes: Iterable<Key>): Generator<Link, void> {
  for (const node of nodes) yield rootAt(node);
}
