import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../file/connection.ts";
import { readMetadata } from "../../file/metadata.ts";
import { differsFromAdopted, identifySource } from "../../scan/copy-source.ts";
import { isAdoptable } from "../../writer/adopt.ts";
import { guardEntered, guardReplaced } from "./defects.ts";
import { examinePath } from "./guard-file.ts";
import { markerOf } from "./path-guard.ts";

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
