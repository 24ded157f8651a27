import type { DataDirectories } from "../../../../pkg/data-dir/layout.js";
import { readProgress } from "../../../../pkg/replication/skip/apply-progress.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { onFiles, type Plan } from "./plan.js";

/** Plans for an entry at which the application's state machine has failed or stalled. */
export function planFailedEntry({ replicationDir }: DataDirectories): Plan | undefined {
  const failed = readProgress(nodeFileSystem(), replicationDir)?.failed;
  if (failed === undefined) return undefined;
  const { from, to } = failed;
  if (from !== to) {
    const problem = `the application fails at one of the entries ${from} to ${to}`;
    return { problem, next: "restart the node, which identifies the entry, and run doctor again" };
  }
  return {
    problem: `the application fails at entry ${from}`,
    steps: [onFiles("skip-entry", `${from}`)],
    loses: "the command in that entry; to keep it, start a corrected application instead",
    next: "restart the nodes that failed or stalled",
  };
}
