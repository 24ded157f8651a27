/** Nodes and relationships that exist only as values. They are immutable, and have negative ids. */

import { EdgeValue, NodeValue, type Value, type ValueMap } from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import { withoutNulls } from "../executor/property-values.ts";
import type { ExecutionState } from "../executor/state.ts";

class VirtualNode extends NodeValue {}

export class VirtualEdge extends EdgeValue {
  readonly ends: readonly [from: NodeValue, to: NodeValue];

  constructor(
    id: string,
    type: string,
    ends: readonly [from: NodeValue, to: NodeValue],
    properties: ValueMap,
  ) {
    super(id, type, ends[0].id, ends[1].id, properties);
    this.ends = ends;
  }
}

export function refuseVirtual(value: Value, at?: number): void {
  if (!(value instanceof VirtualNode || value instanceof VirtualEdge)) return;
  const message = "A virtual node or relationship cannot be changed: create another one";
  throw runtimeError("ArgumentError", "InvalidArgumentValue", message, at);
}

/** Random, so that a client can combine the results of several statements. */
const virtualId = ({ context }: ExecutionState): string =>
  String(-1 - Math.floor(context.random() * 2 ** 52));

export const virtualNode = (
  labels: readonly string[],
  properties: ValueMap | null,
  run: ExecutionState,
): NodeValue =>
  new VirtualNode(virtualId(run), [...new Set(labels)], withoutNulls(properties ?? new Map()));

export const virtualEdge = (
  type: string,
  ends: readonly [from: NodeValue, to: NodeValue],
  properties: ValueMap | null,
  run: ExecutionState,
): EdgeValue => new VirtualEdge(virtualId(run), type, ends, withoutNulls(properties ?? new Map()));

/** @throws CypherError if a node has been deleted */
export function endsOf(edge: EdgeValue, run: ExecutionState): readonly [NodeValue, NodeValue] {
  if (edge instanceof VirtualEdge) return edge.ends;
  const nodeWith = (id: string): NodeValue => {
    const key = run.writeSet.findNode(id) ?? run.graph.refuseDeleted("node", id);
    return run.graph.handle("node", key) as NodeValue;
  };
  return [nodeWith(edge.from), nodeWith(edge.to)];
}
