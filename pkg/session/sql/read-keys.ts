import { readSetOf } from "../../sql/index.js";
import { keyspaceKey, rowKey } from "../../txn/index.js";
import type { Bound, Plan } from "./plan-cache.js";
import { sourceOf } from "./run-writing.js";
import type { View } from "./view.js";

/** The validation keys of what a plan's queries read with these parameters. */
export function readKeysOf(view: View, { prepared }: Plan, { parameters }: Bound): string[] {
  const { reads } = readSetOf(prepared, parameters, sourceOf(view.reader));
  const keys = reads.map(({ space, key }) =>
    key === undefined ? keyspaceKey(space) : rowKey(space, key),
  );
  return keys;
}
