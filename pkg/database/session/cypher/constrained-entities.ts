/** Lets the checks and locks of constraints treat nodes and relationships alike. */

import type {
  QuerySource,
  SchemaDefinition,
  SourceEdge,
  SourceNode,
} from "../../../storage/index.ts";
import {
  type EdgeValue,
  edgeFromStored,
  isUnescaped,
  NodeValue,
  nodeFromStored,
} from "../../../storage/values/index.ts";
import type { EdgeEntry, Entries, NodeEntry } from "../../cypher/index.ts";

/**
 * The constraints that are checked after each statement. A later statement may still satisfy an
 * existence constraint, which is therefore checked only at commit.
 */
export function statementConstraints(source: QuerySource): SchemaDefinition[] {
  return source
    .definitions()
    .filter(({ type }) => type !== "index" && type !== "exists")
    .filter(({ properties }) => !properties.some(isUnescaped));
}

export function entriesUnder(
  { entity }: SchemaDefinition,
  { nodes, edges }: Entries,
): ReadonlyMap<string, NodeEntry | EdgeEntry> {
  return entity === undefined ? nodes : edges;
}

export function isCovered(
  { entity, label }: SchemaDefinition,
  value: NodeValue | EdgeValue,
): boolean {
  if (value instanceof NodeValue) return entity === undefined && value.labels.includes(label);
  return entity !== undefined && value.type === label;
}

export function baseValue(
  stored: SourceNode | SourceEdge | undefined,
): NodeValue | EdgeValue | undefined {
  return stored && ("type" in stored ? edgeFromStored(stored) : nodeFromStored(stored));
}
