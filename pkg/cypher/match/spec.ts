import type { EdgeValue } from "../../values/index.js";
import type { Evaluate } from "../compile/compiler.js";
import type { Binding } from "../compile/scope.js";
import type { Row, Rows, Running } from "../run/running.js";

export type Test = (row: Row, run: Running) => boolean;

/** A condition that is tested as soon as its slots are filled. */
export interface Condition {
  readonly slots: readonly number[];
  readonly test: Test;
  /** As written, for plans. */
  readonly text: string;
  readonly seek?: Seek;
  /** Comparisons that an index in order can answer. */
  readonly bounds?: readonly Seek[];
  /** One of these must hold, and nothing else would do. */
  readonly either?: readonly Seek[];
  /** Its result differs with each call: it is tested once for each complete match. */
  readonly isVolatile?: boolean;
  /** It only asks whether the node has this label. */
  readonly label?: string;
}

/** `n.key = value` and the like, which an index can answer; `value` needs only what the slots hold. */
export interface Seek {
  /** The slot of a node or relationship. */
  readonly thing: number;
  /** A property; with `byId` it is `id` or `elementId`, which need no index. */
  readonly key: string;
  readonly byId: boolean;
  readonly value: Evaluate;
  readonly slots: readonly number[];
  /** `one-of`: a list of candidates, as in `n.key IN […]`; `any`: it only has to be there. */
  readonly how: "equal" | "one-of" | "above" | "below" | "prefix" | "any";
}

export interface NodeSpec {
  readonly slot: number;
  /** For plans. */
  readonly name: string;
  /** Labels that it has for certain: any of them can be scanned. */
  readonly labels: readonly string[];
  readonly binding: Binding | undefined;
  /** Part of a named path. */
  inPath: boolean;
}

export interface EdgeSpec {
  readonly slot: number;
  readonly name: string;
  readonly from: number;
  readonly to: number;
  readonly direction: "out" | "in" | "both";
  /** One of them; all types if absent. */
  readonly types: readonly string[] | undefined;
  /** For several lengths: what each relationship on the way must fulfil. */
  readonly range: { readonly min: number; readonly max: number } | undefined;
  readonly each: ((edge: EdgeValue, row: Row, run: Running) => boolean) | undefined;
  /** Other slots of the clause that must be filled first, because its predicates read them. */
  readonly needs: readonly number[];
  readonly group?: GroupSpec;
  /** Set if it stands for a whole path pattern, of whose matches some are selected. */
  readonly selection?: SelectionSpec;
}

/** The slots that are filled once the relationship has been matched. */
export function slotsOf({ slot, from, to, group, selection }: EdgeSpec): number[] {
  const inner = selection?.interior ?? group?.lists.map(({ outer }) => outer) ?? [];
  return [slot, from, to, ...inner];
}

/** A path selector or a shortest path function. It selects separately for each pair of end nodes. */
export interface SelectionSpec {
  /** A group is all paths of one length. */
  readonly unit: "paths" | "groups";
  readonly count: (row: Row, run: Running) => number;
  readonly segments: readonly Segment[];
  /** The slots that it fills, except those of the end nodes. */
  readonly interior: ReadonlySet<number>;
  readonly paths: readonly PathSpec[];
  /** Predicates that need the whole path, and apply before the selection. */
  readonly tests: readonly Test[];
  /** The shortest path functions find no path from a node to itself, except the empty one. */
  readonly excludesCycles: boolean;
  readonly isRepeatable: boolean;
}

/** A relationship pattern or a quantified part of a selective pattern, with the node after it. */
export interface Segment {
  readonly edge: EdgeSpec;
  /** Predicates on a single relationship. */
  readonly edgeTests: readonly Test[];
  /** Predicates on the node `edge.to`, unless that ends the pattern. */
  readonly endTests: readonly Test[];
  /** The node `edge.to` is known before the search. */
  readonly isEndBound: boolean;
}

/** A part of a pattern that repeats, `((a)-[r]->(b) WHERE …){1,3}`. */
export interface GroupSpec {
  /** Its first and last node, each the end of one repetition and the start of the next. */
  readonly first: number;
  readonly last: number;
  readonly edges: readonly number[];
  /** One repetition, with the first node known, or the last when it is gone over backwards. */
  readonly once: (row: Row, run: Running, forward: boolean) => Rows;
  /** What each repetition found becomes an item of a list outside. */
  readonly lists: readonly { readonly inner: number; readonly outer: number }[];
}

export interface PathSpec {
  readonly slot: number;
  readonly nodes: readonly number[];
  readonly edges: readonly number[];
}

/** All that one MATCH asks for. */
export interface MatchSpec {
  /** Slots that the clause fills; all others are known before. */
  readonly fills: ReadonlySet<number>;
  readonly nodes: ReadonlyMap<number, NodeSpec>;
  readonly edges: readonly EdgeSpec[];
  readonly paths: readonly PathSpec[];
  readonly conditions: readonly Condition[];
  /** A match may use a relationship more than once. */
  readonly isRepeatable: boolean;
  /** Somebody wants only the first rows by this: an index in that order is better than another. */
  order?: Order;
}

export interface Order {
  readonly thing: number;
  readonly key: string;
  readonly isDescending: boolean;
}
