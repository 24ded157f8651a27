import path from "node:path";
import { SalvageFiles } from "../../../pkg/replication/salvage/salvage-files.ts";
import { nodeFileSystem, systemClock, systemTimers } from "../../../pkg/runtime/node/index.ts";
import type { RaftNode } from "./raft-cluster.ts";

/** The request ids of all writes in the salvage files of these nodes. */
export function salvagedOn(nodes: readonly RaftNode[]): ReadonlySet<string> {
  const ids = new Set<string>();
  const ports = { fileSystem: nodeFileSystem(), clock: systemClock, timers: systemTimers };
  for (const { dataDir } of nodes) {
    const directory = path.join(dataDir, "replication", "salvage");
    const files = new SalvageFiles({ ...ports, directory });
    for (const { id } of files.list()) {
      for (const { kind, payload } of files.entries(id)) {
        if (kind === "command") ids.add(requestIdOf(payload));
      }
    }
  }
  return ids;
}

function requestIdOf(payload: Uint8Array): string {
  const { RequestID } = JSON.parse(Buffer.from(payload).toString("utf8")) as { RequestID: string };
  return RequestID;
}
