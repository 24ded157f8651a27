import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../file/connection.js";
import { readMetadata } from "../../file/metadata.js";
import { differsFromAdopted, identifySource } from "../../scan/copy-source.js";
import { isAdoptable } from "../../writer/adopt.js";
import { guardEntered, guardReplaced } from "./defects.js";
import { examinePath } from "./guard-file.js";
import { markerOf } from "./path-guard.js";

/** Why the next open of the application's file would fail, given the replica of a stopped node. */
export async function defectOfStopped(file: string, replica: string): Promise<string | undefined> {
  const found = examinePath(file);
  const isUnknown = found.kind === "file" && !existsSync(markerOf(file));
  const files = found.kind === "guard" ? found.strays : isUnknown ? [file] : [];
  if (files.length === 0) return undefined;
  const connection = connect(replica, "read");
  const scratch = mkdtempSync(join(tmpdir(), "nornic-source-"));
  try {
    const { adopted } = readMetadata(connection);
    if (adopted === null && isAdoptable(connection)) return undefined;
    for (const [number, one] of files.entries()) {
      const identity = await identifySource(one, join(scratch, `${number}`)).catch(() => undefined);
      if (identity && !differsFromAdopted(identity, adopted)) continue;
      return one === file ? guardReplaced(file) : guardEntered(file, one);
    }
    return undefined;
  } finally {
    connection.close();
    rmSync(scratch, { recursive: true });
  }
}
