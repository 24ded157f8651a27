import type { DataDirectories } from "../../../pkg/data-dir/layout.ts";
import { pendingRejoin } from "../../../pkg/data-dir/rejoin.ts";
import { readHistoryFile } from "../../../pkg/replication/history/history-file.ts";
import { describeConflict } from "../../../pkg/replication/history/index.ts";
import {
  boundProblem,
  listSetAside,
  SET_ASIDE_HINT,
  totalBytes,
} from "../../../pkg/replication/set-aside/index.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { bytesText } from "../output.ts";
import type { Finding } from "./finding.ts";

/** Reports a pending rejoin, or the history conflicts that the node last recorded. */
export function checkHistory(directories: DataDirectories): Finding[] {
  const name = "history";
  const fileSystem = nodeFileSystem();
  if (pendingRejoin(directories, fileSystem) !== undefined) {
    const detail = "a rejoin is pending: the next start sets this node's data aside";
    return [{ name, status: "warn", detail, next: "restart the node" }];
  }
  const stored = readHistoryFile({ fileSystem, directory: directories.replicationDir });
  if (stored === undefined || stored.conflicts.length === 0) return [];
  const detail = stored.conflicts.map(describeConflict).join("; ");
  return [{ name, status: "fail", detail, next: "nornicctl rejoin" }];
}

export function checkSetAside(
  directories: DataDirectories,
  bytesMax: number | undefined,
): Finding[] {
  const name = "set-aside";
  const items = listSetAside(nodeFileSystem(), directories);
  const bound = boundProblem(items, bytesMax);
  if (bound !== undefined)
    return [
      { name, status: "warn", detail: `no repair can start: ${bound}`, next: SET_ASIDE_HINT },
    ];
  if (items.length === 0) return [];
  const detail = `${bytesText(totalBytes(items))}: nornicctl set-aside list`;
  return [{ name, status: "ok", detail }];
}
