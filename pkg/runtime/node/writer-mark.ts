import { statSync } from "node:fs";

/** Set, to `writerMark`, in every process that may write the listed files of a node. */
export const FILES_VARIABLE = "NORNIC_NODE_HAS_FILES";

/** Two nodes can have the same path in different mount namespaces. */
export function writerMark(dataDir: string): string {
  const { dev, ino } = statSync(dataDir);
  return `${dev}:${ino}`;
}
