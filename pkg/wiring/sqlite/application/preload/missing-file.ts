import { existsSync } from "node:fs";
import { supervisedNode } from "../../client-variables.ts";
import { fromStartDirectory } from "../../start-directory.ts";
import { substitutes } from "./substitute-drivers.ts";

/**
 * An application tests whether its file exists before it opens it, and otherwise takes itself for a
 * new installation. `run` has created the file by then; without it, the node has yet to start.
 */
export function createMissingFile(): void {
  const { NORNICDB_SQLITE_FILE: file } = process.env;
  if (file && !existsSync(fromStartDirectory(file)) && supervisedNode() === undefined)
    substitutes().createFileOfDatabase();
}
