// Selects the tests for `npm run check -- --changed`. Tests of real servers run the bundles, so the
// import graph cannot tell which sources they use; a table of areas does.
import { run } from "./programs.mjs";

const under = (folder, names) => names.split(" ").map((name) => `${folder}/${name}`);
const MANUAL = ["docs.test.ts", "test/integration/library/"];
const QUERIES = [
  "pkg/database/",
  ...under("test", "guarantees/graph scenario/ support/"),
  "test/compat/previous-release-",
  ...under("test/simulation", "bolt/ locks/ mutated- postgres/ queries/"),
  ...under("test/integration", "clients/ cypher/ frontend/ routes/ security/ sql/"),
  ...under("test/integration", "transactions/ transfer/"),
];

/**
 * Path prefixes, each with vitest's filters for the tests of that area. The first match applies.
 * A file outside these areas, such as a replication core or a harness, can affect every test.
 * @type {[prefix: string, filters: string[]][]}
 */
export const AREAS = [
  ["docs/", MANUAL],
  ["console/", ["console/"]],
  ["pkg/database/transfer/", ["/transfer/", "import-docs", "previous-release-files"]],
  ["pkg/database/", QUERIES],
  ["pkg/storage/", [...QUERIES, "storage", "region", "test/compat/", "test/guarantees/"]],
  ["pkg/hrana/", ["sqlite", "hrana"]],
  ["pkg/sqlite/", ["sqlite", "hrana", "test/compat/", "test/integration/library/"]],
  ["pkg/backup/", ["backup/", "test/guarantees/", "test/compat/released-"]],
  ["cmd/nornicctl/", ["cmd/", "docs.test.ts", ...under("test/integration", "cli/ operations/")]],
  ["test/bench/", ["test/support/deployment-"]],
];

/**
 * @param {readonly string[]} files - the changed paths
 * @returns {string[] | undefined} vitest's filters, or undefined if all tests must run
 */
export function filtersFor(files) {
  const filters = files.map((file) => {
    if (file.endsWith(".test.ts")) return [file];
    if (file.endsWith(".md") && !file.startsWith("docs/")) return ["integration/docs.test.ts"];
    return AREAS.find(([prefix]) => file.startsWith(prefix))?.[1];
  });
  return filters.includes(undefined) ? undefined : [...new Set(["tools/tidy/", ...filters.flat()])];
}

/** The files that have changed since this branch left `revision`, including uncommitted ones. */
export function changedFiles(root, revision) {
  const git = (...args) => run("git", args, { cwd: root }).stdout.split("\0").slice(0, -1);
  return [
    ...git("diff", "-z", "--name-only", "--no-renames", "--merge-base", revision, "--"),
    ...git("ls-files", "-z", "--others", "--exclude-standard"),
  ];
}
