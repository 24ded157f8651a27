import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../file/connection.js";
import { readMetadata } from "../../file/metadata.js";
import { differsFromAdopted, identifySource } from "../../scan/copy-source.js";
import { isAdoptable } from "../../writer/adopt.js";
import { guardReplaced } from "./defects.js";
import { examinePath } from "./guard-file.js";
import { markerOf } from "./path-guard.js";

/** Why the next open of the application's file would fail, given the replica of a stopped node. */
export async function defectOfStopped(file: string, replica: string): Promise<string | undefined> {
  if (examinePath(file).kind !== "file" || existsSync(markerOf(file))) return undefined;
  const connection = connect(replica, "read");
  const scratch = mkdtempSync(join(tmpdir(), "nornic-source-"));
  try {
    const { adopted } = readMetadata(connection);
    if (adopted === null && isAdoptable(connection)) return undefined;
    const identity = await identifySource(file, join(scratch, "copy")).catch(() => undefined);
    const isCovered = identity && !differsFromAdopted(identity, adopted);
    return isCovered ? undefined : guardReplaced(file);
  } finally {
    connection.close();
    rmSync(scratch, { recursive: true });
  }
}
