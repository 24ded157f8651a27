import { readSetOf } from "../../sql/index.ts";
import { GRAPH_PREDICATES } from "../../txn/coordinator/graph-footprint.ts";
import { keyspaceKey, rowKey } from "../../txn/coordinator/row-footprint.ts";
import type { Bound, Plan } from "./plan-cache.ts";
import { sourceOf } from "./run-writing.ts";
import type { View } from "./view.ts";

/** The validation keys of what a plan's queries read with these parameters. */
export function readKeysOf(view: View, { prepared }: Plan, { parameters }: Bound): string[] {
  const { reads, readsGraph } = readSetOf(prepared, parameters, sourceOf(view));
  const keys = reads.map(({ space, key }) =>
    key === undefined ? keyspaceKey(space) : rowKey(space, key),
  );
  return readsGraph ? [...keys, GRAPH_PREDICATES.any] : keys;
}
