// Divides the slow integration tests into the steps of the release check. Together they take more
// than an hour, all of which an interrupted check would otherwise repeat.
import path from "node:path";

/** The folders of `test/integration` in each part. The part `other` has all remaining files. */
const FOLDERS = new Map([
  ["operations", ["operations", "console"]],
  ["library", ["library", "sqlite"]],
  ["database", ["clients", "cypher", "frontend", "sql", "transactions", "transfer"]],
  ["replication", ["backup", "raft", "regions", "standby", "storage", "transport"]],
]);

export const INTEGRATION_PARTS = [...FOLDERS.keys(), "other"];

/**
 * The files that the part `abridged` omits, because with them a whole check takes more than 90
 * minutes on two slow cores. Shards, `--changed` and the release check run them.
 */
export const LONG_FILES = Object.entries({
  ".": "cluster-docs deploy-docs ha-docs live-changes-docs regions-docs replicator-docs",
  backup: "ownership runbook s3",
  cli: "cluster-command",
  clients: "jdbc pg-dump",
  console: "browser",
  cypher: "vector-replicas",
  library: "defined-state-machine own-state-machine test-server",
  operations: `certificate-renewal deployments doctor failed-start longest-copy many-clients
    rehearsals rehearsals-settings rejoin site-loss`,
  raft: "raft-verification",
  regions: "shop",
  sqlite: `adoption-space application-admin drivers-cluster execute-first guard-file import-export
    preload preload-processes replay`,
  storage: "freeing-space rot small-volumes storage-worker",
}).flatMap(([folder, names]) =>
  names.split(/\s+/).map((name) => path.posix.join("test/integration", folder, `${name}.test.ts`)),
);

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
  if (part === "abridged") return [...all, ...LONG_FILES.map((file) => `!${file}`)];
  if (part === "other")
    return [...all, ...[...FOLDERS.values()].flat().map((folder) => `!${filesIn(folder)}`)];
  const folders = FOLDERS.get(part);
  if (folders === undefined)
    throw new Error(`INTEGRATION_PART: expected ${INTEGRATION_PARTS.join(", ")}; got ${part}`);
  return folders.map(filesIn);
}
