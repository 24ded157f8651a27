import type { DecodedCommand } from "../../graph/commands.ts";
import type { WriteSet } from "../../graph/write-set.ts";

/** What the preconditions of a command have tested, and the command then changes. By entity key. */
export interface TestedKeys {
  readonly entities: ReadonlySet<string>;
  /** The nodes whose edges a `check` has counted. */
  readonly edgesOf: ReadonlySet<string>;
}

export const NOTHING_TESTED: TestedKeys = { entities: new Set(), edgesOf: new Set() };

/** The preconditions of a query or a load only guard its commit, and are not the client's. */
export function testedKeys(command: DecodedCommand, { nodes, edges }: WriteSet): TestedKeys {
  if (command.isQuery || command.omitsResults) return NOTHING_TESTED;
  const entities = new Set<string>();
  const edgesOf = new Set<string>();
  const checkedLabels = new Set<string>();
  const checkedNodes = new Set<string>();
  for (const operation of command.operations) {
    if (operation.op === "check") {
      if ("node" in operation) checkedNodes.add(operation.node);
      else checkedLabels.add(operation.label);
    } else if ("if" in operation && operation.if !== undefined) {
      const isNode = operation.op.endsWith("_node");
      const change = (isNode ? nodes : edges).get(operation.id);
      const stillHolds = "exists" in operation.if && operation.if.exists && change?.after;
      if (change && !stillHolds) entities.add(`${isNode ? "n" : "e"}:${operation.id}`);
    }
  }
  // To stay linear in the size of the command, a check counts as wider than its value or type.
  for (const [id, { before }] of checkedLabels.size > 0 ? nodes : []) {
    const labels: readonly string[] = JSON.parse(before?.labels ?? "[]");
    if (labels.some((label) => checkedLabels.has(label))) entities.add(`n:${id}`);
  }
  for (const [id, { before, after }] of checkedNodes.size > 0 ? edges : []) {
    for (const end of [before?.from, before?.to, after?.from, after?.to]) {
      if (end === undefined || !checkedNodes.has(end)) continue;
      edgesOf.add(`n:${end}`);
      if (before !== undefined) entities.add(`e:${id}`);
    }
  }
  return { entities, edgesOf };
}
