/** The variables by which `run` makes a command a client of its node. Children inherit them. */

/** Both paths are absolute. */
export interface NodeLocation {
  readonly dataDir: string;
  /** The path that the application opens. */
  readonly file: string;
}

/** Set if the node replicates files, wherever that setting comes from. */
export const FILES_VARIABLE = "NORNIC_NODE_HAS_FILES";

export function clientVariables(
  { dataDir, file }: NodeLocation,
  files: { readonly listed: readonly string[] } | undefined,
): Record<string, string> {
  const variables = { NORNIC_NODE_DIR: dataDir, NORNIC_NODE_FILE: file };
  return files?.listed.length ? { ...variables, [FILES_VARIABLE]: "1" } : variables;
}

/** @returns undefined unless this process runs under `run` */
export function supervisedNode(): NodeLocation | undefined {
  const { NORNIC_NODE_DIR: dataDir, NORNIC_NODE_FILE: file } = process.env;
  return dataDir && file ? { dataDir, file } : undefined;
}
