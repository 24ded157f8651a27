// Divides the slow integration tests into the steps of the release check. Together they take more
// than an hour, all of which an interrupted check would otherwise repeat.

/** The folders of `test/integration` in each part. The part `other` has all remaining files. */
const FOLDERS = new Map([
  ["operations", ["operations", "console"]],
  ["library", ["library", "sqlite"]],
  ["database", ["clients", "cypher", "frontend", "sql", "transactions", "transfer"]],
  ["replication", ["backup", "raft", "regions", "standby", "storage", "transport"]],
]);

export const INTEGRATION_PARTS = [...FOLDERS.keys(), "other"];

/** @param {string} folder */
const filesIn = (folder) => `test/integration/${folder}/**/*.test.ts`;

/**
 * Returns the patterns that select the files of one part.
 * @param {string[]} all - the patterns of all integration tests
 * @param {string} [part] - by default, all files are selected
 * @returns {string[]}
 */
export function patternsOfPart(all, part) {
  if (part === undefined) return all;
  if (part === "other")
    return [...all, ...[...FOLDERS.values()].flat().map((folder) => `!${filesIn(folder)}`)];
  const folders = FOLDERS.get(part);
  if (folders === undefined)
    throw new Error(`INTEGRATION_PART: expected ${INTEGRATION_PARTS.join(", ")}; got ${part}`);
  return folders.map(filesIn);
}
