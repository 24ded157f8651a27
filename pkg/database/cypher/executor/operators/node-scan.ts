import type { Key } from "../../../../storage/keyed-graph.ts";
import type { StepOf } from "../../planner/plan.ts";
import { compileLookup } from "../automatic-index.ts";
import type { Compiler } from "../compiler.ts";
import type { Operator } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";
import { distinctKeys, keyScan, type Pages, paged, withWrites } from "./key-scan.ts";

export function compileNodeScan(
  { node, labels, lookup }: StepOf<"node-scan">,
  c: Compiler,
): Operator {
  if (lookup !== undefined) {
    const prepare = compileLookup(lookup, c);
    return keyScan(node, (run) => {
      const prepared = prepare(run);
      return prepared?.index.find(prepared.values) ?? scanNodes(labels[0], run);
    });
  }
  return keyScan(node, (run) => scanLabels(labels, run));
}

export function scanLabels(labels: readonly string[], run: ExecutionState): Pages {
  if (labels.length < 2) return scanNodes(labels[0], run);
  return distinctKeys(
    labels.map((label) => scanNodes(label, run)),
    run,
  );
}

export function scanNodes(
  label: string | undefined,
  { graph, writeSet }: ExecutionState,
): Generator<readonly Key[], void> {
  const stored = paged<Key>((after = 0, limit) => {
    const page = graph.keyed.scanNodes(label, after, limit);
    // The scan stands in for a test of the label, which is content.
    if (label !== undefined && writeSet.reads !== undefined)
      for (const key of page.keys) graph.markRead("node", key);
    return page;
  });
  return withWrites(stored, writeSet.nodes, () => writeSet.nodes.named(label));
}
