import type { SourceEdge, SourceNode } from "../../storage/graph-source.js";
import type { EdgeValue, NodeValue, ValueMap } from "../../values/index.js";

/** A node in the write set. Entries are immutable, because the undo log refers to old ones. */
export interface NodeEntry {
  readonly base: SourceNode | undefined;
  readonly value: NodeValue;
  /** Written properties. A null value removes the property. */
  readonly patch: ValueMap;
  /** Written labels: true if added, false if removed. */
  readonly labels: ReadonlyMap<string, boolean>;
  readonly deleted: boolean;
}

/** A relationship in the write set. */
export interface EdgeEntry {
  readonly base: SourceEdge | undefined;
  readonly value: EdgeValue;
  readonly patch: ValueMap;
  readonly deleted: boolean;
}
