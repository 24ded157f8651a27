import { syntaxError } from "../errors.js";
import type { WriteSet } from "../graph/write-set.js";
import { chooseRange, type RangePlan } from "./range.js";
import {
  type Condition,
  type EdgeSpec,
  type MatchSpec,
  type NodeSpec,
  type Seek,
  type SelectionSpec,
  slotsOf,
  type Test,
} from "./spec.js";

/** One move of a match; after it, the tests that have become possible. */
export type Step = { readonly tests: readonly Test[]; readonly texts: readonly string[] } & (
  | { readonly kind: "filter" }
  | { readonly kind: "all-nodes"; readonly node: NodeSpec; readonly light: boolean }
  | { readonly kind: "label-scan"; readonly node: NodeSpec; readonly label: string }
  | {
      readonly kind: "index-seek";
      readonly node: NodeSpec;
      readonly label: string;
      readonly seek: Seek;
    }
  /** By several values, of one property or of some, any of which will do. */
  | { readonly kind: "index-union"; readonly node: NodeSpec; readonly ways: readonly EndSeek[] }
  | { readonly kind: "index-range"; readonly node: NodeSpec; readonly range: RangePlan }
  /** By `elementId(n) = …` or `id(n) = …`. */
  | { readonly kind: "node-by-id"; readonly node: NodeSpec; readonly seek: Seek }
  | {
      readonly kind: "edge-scan";
      readonly edge: EdgeSpec;
      readonly light: readonly [boolean, boolean];
      readonly others: readonly number[];
    }
  | {
      readonly kind: "expand";
      readonly edge: EdgeSpec;
      /** From `edge.from`, or backwards from `edge.to`. */
      readonly forward: boolean;
      /** Whether the other end is known. */
      readonly into: boolean;
      /** The other end need not be fetched: nobody looks at more than its id. */
      readonly light: boolean;
      /** Relationships found before, which this one must differ from. */
      readonly others: readonly number[];
      /** The relationships are known too, as a list from an earlier clause. */
      readonly isGiven: boolean;
      readonly isRepeatable: boolean;
      /** How the other end could be found by itself: better than going through all of a hub's. */
      readonly direct: EndSeek | undefined;
    }
  | {
      readonly kind: "bound-edge";
      readonly edge: EdgeSpec;
      readonly others: readonly number[];
      /** Whether `edge.from` and `edge.to` are known. */
      readonly knownEnds: readonly [boolean, boolean];
      /** The relationship is fetched by its id first. */
      readonly seek: Seek | undefined;
    }
  | {
      readonly kind: "shortest";
      readonly edge: EdgeSpec;
      readonly selection: SelectionSpec;
      readonly forward: boolean;
      readonly into: boolean;
      /** Predicates on the far end node, tested before any path to it is enumerated. */
      readonly endTests: readonly Test[];
    }
);

export interface EndSeek {
  readonly seek: Seek;
  /** Absent when the seek is by id. */
  readonly label?: string;
}

type Move = Step extends infer S ? (S extends Step ? Omit<S, "tests" | "texts"> : never) : never;

/**
 * Chooses where a match begins and the order of its moves: from what is known, else by the narrowest
 * way in. The same graph and statistics give the same plan, and so the same order of rows.
 */
export function planMatch(spec: MatchSpec, writeSet: WriteSet): readonly Step[] {
  return new Planner(spec, writeSet).plan();
}

/** Whether the rows come as `spec.order` wants them. */
export function isPlannedInOrder({ order }: MatchSpec, steps: readonly Step[]): boolean {
  const first = steps.find(({ kind }) => kind !== "filter");
  if (first?.kind !== "index-range" || first.node.slot !== order?.thing) return false;
  const { index, equal, bounds } = first.range;
  return index.properties[equal.length] === order.key && bounds.length > 0;
}

class Planner {
  readonly #spec: MatchSpec;
  readonly #draft: WriteSet;
  readonly #steps: Step[] = [];
  readonly #known = new Set<number>();
  readonly #found: number[] = [];
  #edges: readonly EdgeSpec[];
  #conditions: readonly Condition[];

  constructor(spec: MatchSpec, writeSet: WriteSet) {
    this.#spec = spec;
    this.#draft = writeSet;
    this.#edges = spec.edges;
    this.#conditions = spec.conditions;
  }

  plan(): readonly Step[] {
    this.#markPaths();
    const atOnce = this.#ready();
    if (atOnce.length > 0) this.#steps.push({ kind: "filter", ...describe(atOnce) });
    while (this.#edges.length > 0) this.#add(this.#nextEdge());
    for (const node of this.#spec.nodes.values()) {
      if (!this.#isKnown(node.slot)) this.#add(this.#wayIn([node]));
    }
    // Volatile predicates run last, once per complete match.
    const rest = this.#conditions;
    if (rest.length > 0) this.#steps.push({ kind: "filter", ...describe(rest) });
    return this.#steps;
  }

  #isKnown(slot: number): boolean {
    return !this.#spec.fills.has(slot) || this.#known.has(slot);
  }

  /** Takes the conditions that can be tested now. */
  #ready(): readonly Condition[] {
    const ready = this.#conditions.filter(
      ({ slots, isVolatile }) => !isVolatile && slots.every((slot) => this.#isKnown(slot)),
    );
    this.#conditions = this.#conditions.filter((condition) => !ready.includes(condition));
    return ready;
  }

  #add(move: Move): void {
    if ("edge" in move) {
      const { edge } = move;
      this.#edges = this.#edges.filter((one) => one !== edge);
      for (const slot of slotsOf(edge)) this.#known.add(slot);
      if (!this.#spec.isRepeatable && edge.selection === undefined) this.#found.push(edge.slot);
    } else if ("node" in move) {
      this.#known.add(move.node.slot);
      if ("label" in move) this.#answered(move.node.slot, move.label);
      if ("range" in move) this.#answered(move.node.slot, move.range.index.label);
    }
    this.#markPaths();
    this.#steps.push({ ...move, ...describe(this.#ready()) } as Step);
  }

  /** A named path is known once all its elements are. */
  #markPaths(): void {
    for (const path of this.#spec.paths) {
      if ([...path.nodes, ...path.edges].every((slot) => this.#isKnown(slot))) {
        this.#known.add(path.slot);
      }
    }
  }

  /** What was found by its label need not be asked for it. */
  #answered(node: number, label: string): void {
    this.#conditions = this.#conditions.filter(
      ({ label: asked, slots }) => asked !== label || slots[0] !== node,
    );
  }

  #nextEdge(): Move {
    const others = [...this.#found];
    const ready = this.#edges.filter(({ needs }) => needs.every((slot) => this.#isKnown(slot)));
    const plain = ready.filter(({ selection }) => selection === undefined);
    const single = plain.filter(({ range }) => range === undefined);
    const bound =
      single.find(({ slot }) => this.#byId(slot)) ??
      single.find(({ slot }) => !this.#spec.fills.has(slot));
    if (bound !== undefined) return this.#boundEdge(bound, others);
    const closing = ready.find(({ from, to }) => this.#isKnown(from) && this.#isKnown(to));
    if (closing !== undefined) return this.#expand(closing, true, true, others);
    const isOpen = ({ from, to }: EdgeSpec) => this.#isKnown(from) || this.#isKnown(to);
    // A search for one end node can stop early, so an end with an equality is looked up first.
    const next =
      single.find(isOpen) ??
      plain.find(isOpen) ??
      ready.find((edge) => isOpen(edge) && !this.#hasSeek(edge.from) && !this.#hasSeek(edge.to));
    if (next !== undefined) return this.#expand(next, this.#isKnown(next.from), false, others);
    return this.#wayIn(this.#openNodes(), single);
  }

  #hasSeek(slot: number): boolean {
    return !this.#isKnown(slot) && this.#conditions.some(({ seek }) => seek?.thing === slot);
  }

  #boundEdge(edge: EdgeSpec, others: readonly number[]): Move {
    const knownEnds = [this.#isKnown(edge.from), this.#isKnown(edge.to)] as const;
    return { kind: "bound-edge", edge, others, knownEnds, seek: this.#byId(edge.slot) };
  }

  /** A condition that names the id of a thing. */
  #byId(slot: number): Seek | undefined {
    const found = this.#conditions.find(
      ({ seek }) =>
        seek?.byId && seek.thing === slot && seek.slots.every((one) => this.#isKnown(one)),
    );
    return found?.seek;
  }

  #expand(edge: EdgeSpec, forward: boolean, into: boolean, others: readonly number[]): Move {
    const { selection } = edge;
    if (selection !== undefined) {
      this.#known.add(forward ? edge.to : edge.from);
      const endTests = this.#ready().map(({ test }) => test);
      return { kind: "shortest", edge, selection, forward, into, endTests };
    }
    const light = !into && this.#isLight(forward ? edge.to : edge.from);
    const isGiven = !this.#spec.fills.has(edge.slot);
    const end = this.#spec.nodes.get(forward ? edge.to : edge.from);
    const direct = into || end === undefined ? undefined : this.#endSeek(end);
    const { isRepeatable } = this.#spec;
    return { kind: "expand", edge, forward, into, light, others, isGiven, isRepeatable, direct };
  }

  #endSeek(node: NodeSpec): EndSeek | undefined {
    const byId = this.#byId(node.slot);
    if (byId !== undefined) return { seek: byId };
    const found = this.#seek(node);
    return found?.kind === "index-seek" ? { seek: found.seek, label: found.label } : undefined;
  }

  /** The unbound nodes that the remaining relationships connect or depend on. */
  #openNodes(): readonly NodeSpec[] {
    const slots = new Set(this.#edges.flatMap(({ from, to, needs }) => [from, to, ...needs]));
    const interior = new Set(
      this.#edges.flatMap(({ selection }) => [...(selection?.interior ?? [])]),
    );
    const nodes = [...slots]
      .filter((slot) => !this.#isKnown(slot) && !interior.has(slot))
      .flatMap((slot) => this.#spec.nodes.get(slot) ?? []);
    if (nodes.length > 0) return nodes;
    const message =
      "A predicate inside a quantified pattern depends on that pattern's own result: move it to WHERE";
    throw syntaxError("UnexpectedSyntax", message);
  }

  #wayIn(nodes: readonly NodeSpec[], edges: readonly EdgeSpec[] = []): Move {
    for (const node of nodes) {
      const byId = this.#byId(node.slot);
      if (byId !== undefined) return { kind: "node-by-id", node, seek: byId };
    }
    const way =
      firstOf(nodes, (node) => this.#range(node, 2) ?? this.#seek(node) ?? this.#union(node)) ??
      firstOf(nodes, (node) => this.#range(node, 0));
    if (way !== undefined) return way;
    const labelled = nodes.flatMap((node) => node.labels.map((label) => ({ node, label })));
    if (labelled.length > 0) return { kind: "label-scan", ...this.#fewest(labelled) };
    const edge = edges.find(({ slot }) => this.#spec.fills.has(slot));
    if (edge !== undefined && edge.from !== edge.to) {
      const light = [this.#isLight(edge.from), this.#isLight(edge.to)] as const;
      return { kind: "edge-scan", edge, light, others: [...this.#found] };
    }
    const node = nodes[0] as NodeSpec;
    return { kind: "all-nodes", node, light: this.#isLight(node.slot) };
  }

  #fewest(ways: readonly { node: NodeSpec; label: string }[]): { node: NodeSpec; label: string } {
    const first = ways[0] as { node: NodeSpec; label: string };
    if (ways.length === 1) return first;
    let fewest = this.#draft.source.countNodes(first.label);
    return ways.slice(1).reduce((best, way) => {
      const count = this.#draft.source.countNodes(way.label);
      if (count >= fewest) return best;
      fewest = count;
      return way;
    }, first);
  }

  #seek(node: NodeSpec): Move | undefined {
    if (node.labels.length === 0) return undefined;
    for (const { seek } of this.#conditions) {
      const label = seek && this.#indexedLabel(node, seek);
      if (label !== undefined) return { kind: "index-seek", node, label, seek: seek as Seek };
    }
    return undefined;
  }

  /** The label by whose index the node can be found now. */
  #indexedLabel(node: NodeSpec, seek: Seek): string | undefined {
    if (!this.#isUsable(node, seek)) return undefined;
    const index = this.#draft.source
      .indexes()
      .find(
        ({ label, property, isFilling }) =>
          property === seek.key && node.labels.includes(label) && !isFilling,
      );
    return index?.label;
  }

  #isUsable(node: NodeSpec, { thing, byId, slots }: Seek): boolean {
    return thing === node.slot && !byId && slots.every((slot) => this.#isKnown(slot));
  }

  #union(node: NodeSpec): Move | undefined {
    for (const { either = [] } of this.#conditions) {
      const ways = either.flatMap((seek) => {
        const label = this.#indexedLabel(node, seek);
        return label === undefined ? [] : [{ label, seek }];
      });
      if (ways.length > 0 && ways.length === either.length) {
        return { kind: "index-union", node, ways };
      }
    }
    return undefined;
  }

  /** @param equalMin - properties with one value each that the index must have at least */
  #range(node: NodeSpec, equalMin: number): Move | undefined {
    const seeks = this.#conditions
      .flatMap(({ seek, bounds = [] }) => (seek === undefined ? bounds : [seek]))
      .filter((seek) => this.#isUsable(node, seek));
    if (node.labels.length === 0 || seeks.length < Math.max(1, equalMin)) return undefined;
    const indexes = this.#draft.source
      .orderedIndexes()
      .filter(({ label }) => node.labels.includes(label));
    const { order } = this.#spec;
    const range = chooseRange(indexes, seeks, order?.thing === node.slot ? order.key : undefined);
    const isEnough = range !== undefined && range.equal.length >= equalMin;
    return isEnough ? { kind: "index-range", node, range } : undefined;
  }

  #isLight(slot: number): boolean {
    const node = this.#spec.nodes.get(slot);
    if (node === undefined || node.inPath || node.binding?.used) return false;
    return this.#spec.conditions.every(({ slots }) => !slots.includes(slot));
  }
}

function firstOf<T, R>(things: readonly T[], find: (thing: T) => R | undefined): R | undefined {
  for (const thing of things) {
    const found = find(thing);
    if (found !== undefined) return found;
  }
  return undefined;
}

function describe(conditions: readonly Condition[]) {
  return { tests: conditions.map(({ test }) => test), texts: conditions.map(({ text }) => text) };
}
