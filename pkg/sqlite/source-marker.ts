/** The marker beside an application's file, which records that a cluster has adopted it. */

import * as fs from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../base/message-of.js";
import type { Logger } from "../runtime/index.js";

const TEXT = `nornic-replication has adopted the database file beside this marker.
That file is stale: the current data is in the data directories of the cluster.
While this marker exists, a cluster without data does not adopt the file again.
`;

export const markerOf = (file: string): string => `${file}.adopted`;

/** Writes the marker durably. A read-only directory causes a warning at every start. */
export function writeMarker(file: string, logger: Logger): void {
  const marker = markerOf(file);
  try {
    fs.writeFileSync(marker, TEXT, { flush: true });
    if (process.platform === "win32") return;
    const directory = fs.openSync(dirname(marker), "r");
    try {
      fs.fsyncSync(directory);
    } finally {
      fs.closeSync(directory);
    }
  } catch (error) {
    const text = `[sqlite] ${marker} cannot be written, so a cluster that loses its disks would adopt the stale file again: ${messageOf(error)}`;
    logger.log("warn", "sqlite_marker_missing", text, {
      hint: "create the marker as an empty file",
    });
  }
}
