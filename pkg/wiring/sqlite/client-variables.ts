/** The variables by which `run` makes a command a client of its node. Children inherit them. */

/** Both paths are absolute. */
export interface NodeLocation {
  readonly dataDir: string;
  /** The path that the application opens. */
  readonly file: string;
}

export function clientVariables({ dataDir, file }: NodeLocation): Record<string, string> {
  return { NORNIC_NODE_DIR: dataDir, NORNIC_NODE_FILE: file };
}

/** @returns undefined unless this process runs under `run` */
export function supervisedNode(): NodeLocation | undefined {
  const { NORNIC_NODE_DIR: dataDir, NORNIC_NODE_FILE: file } = process.env;
  return dataDir && file ? { dataDir, file } : undefined;
}
