import type { SourceEdge, SourceNode } from "../../../storage/graph-source.ts";
import type { Key } from "../../../storage/keyed-graph.ts";
import type { EdgeValue, NodeValue, ValueMap } from "../../../storage/values/index.ts";

/** How MERGE created an entity that another region may create too. */
export interface MergeOrigin {
  /** The properties that it looked for. */
  readonly pattern: ValueMap;
  readonly isUndirected: boolean;
  /** The values from ON CREATE that have not been assigned again. */
  readonly initial: ValueMap;
  /** The properties whose latest write was an increment or `computed`. */
  readonly computed: ReadonlySet<string>;
  /** See `WriteIntent`. */
  readonly onCreate?: readonly string[] | undefined;
  readonly once?: true | undefined;
}

/** What regions need to know about a write besides its values. */
export interface Annotations {
  readonly origin?: MergeOrigin | undefined;
  /** All properties were assigned at once. */
  readonly isReplaced?: true | undefined;
  /** See `WriteIntent`. */
  readonly tested?: readonly string[] | undefined;
  readonly joint?: true | undefined;
}

/** A node in the write set. Entries are immutable, because the undo log refers to old ones. */
export interface NodeEntry extends Annotations {
  /** Negative for a node that the transaction has created. */
  readonly key: Key;
  readonly base: SourceNode | undefined;
  readonly value: NodeValue;
  /** Written properties. A null value removes the property. */
  readonly patch: ValueMap;
  /** Written labels: true if added, false if removed. */
  readonly labels: ReadonlyMap<string, boolean>;
  /** The written properties that were only ever incremented. */
  readonly incremented?: ReadonlySet<string> | undefined;
  readonly deleted: boolean;
}

/** A relationship in the write set. */
export interface EdgeEntry extends Annotations {
  readonly key: Key;
  readonly source: Key;
  readonly target: Key;
  readonly base: SourceEdge | undefined;
  readonly value: EdgeValue;
  readonly patch: ValueMap;
  readonly incremented?: ReadonlySet<string> | undefined;
  readonly deleted: boolean;
}

/** Entries by entity id. */
export interface Entries {
  readonly nodes: ReadonlyMap<string, NodeEntry>;
  readonly edges: ReadonlyMap<string, EdgeEntry>;
}
