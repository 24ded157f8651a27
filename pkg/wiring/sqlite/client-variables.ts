/** The variables by which `run` makes a command a client of its node. Children inherit them. */

import { FILES_VARIABLE, writerMark } from "../../runtime/node/writer-mark.ts";

/** Both paths are absolute. */
export interface NodeLocation {
  readonly dataDir: string;
  /** The named database: the path that the application opens with a replicated driver. */
  readonly file: string | undefined;
}

export function clientVariables(
  { dataDir, file }: NodeLocation,
  files: { readonly listed: readonly string[] } | undefined,
): Record<string, string> {
  const variables = { NORNIC_NODE_DIR: dataDir, NORNIC_NODE_FILE: file ?? "" };
  return files?.listed.length ? { ...variables, [FILES_VARIABLE]: writerMark(dataDir) } : variables;
}

/** @returns undefined unless this process runs under `run` */
export function supervisedNode(): NodeLocation | undefined {
  const { NORNIC_NODE_DIR: dataDir, NORNIC_NODE_FILE: file } = process.env;
  return dataDir ? { dataDir, file: file || undefined } : undefined;
}
