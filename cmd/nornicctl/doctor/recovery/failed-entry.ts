import type { DataDirectories } from "../../../../pkg/data-dir/layout.ts";
import { BoundFiles } from "../../../../pkg/replication/abort/bound-files.ts";
import { readProgress } from "../../../../pkg/replication/skip/apply-progress.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { AFTER_WAIVER } from "../../commands/skip-entry.ts";
import { onFiles, type Plan } from "./plan.ts";

/** Plans for the commands that throw, and whose outcome on a former leader is unknown. */
export function planUndecided({ replicationDir }: DataDirectories): Plan | undefined {
  const { index, absent = [] } =
    new BoundFiles(nodeFileSystem(), replicationDir).read("undecided") ?? {};
  if (index === undefined) return undefined;
  return {
    problem: `the command of entry ${index} throws, and its outcome on a former leader is unknown`,
    steps: [onFiles("skip-entry", `${index}`, ...(absent.length > 0 ? ["--force"] : []))],
    loses:
      "that command and the later ones that throw, even if they were acknowledged; to lose nothing, start a member with that leader's release instead",
    next: AFTER_WAIVER,
  };
}

/** Plans for an entry at which the application's state machine has failed or stalled. */
export function planFailedEntry(directories: DataDirectories): Plan | undefined {
  const undecided = planUndecided(directories);
  if (undecided !== undefined) return undecided;
  const failed = readProgress(nodeFileSystem(), directories.replicationDir)?.failed;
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
