// Selects the tests for `--changed` and `--resume`. Tests of real servers run the bundles, so the
// import graph cannot tell which sources they use; a table of areas does.
import { existsSync } from "node:fs";
import path from "node:path";
import { run } from "./programs.mjs";
import { testDependents } from "./test-dependents.mjs";

const under = (folder, names) => names.split(" ").map((name) => `${folder}/${name}`);
const LINKS = "integration/docs.test.ts";
const MANUAL = ["docs.test.ts", "test/integration/library/"];
const PACKAGE = ["tools/packaging.test.ts", "tools/try-package.mjs"];
const QUERIES = [
  "pkg/database/",
  ...under("test", "guarantees/graph scenario/ support/"),
  "test/compat/previous-release-",
  ...under("test/simulation", "bolt/ locks/ mutated- postgres/ queries/"),
  ...under("test/integration", "clients/ cypher/ frontend/ routes/ security/ sql/"),
  ...under("test/integration", "transactions/ transfer/"),
];

/** The folders of the library, in the reading order of pkg/replication/README.md. */
const LIBRARY_FOLDERS = [
  ...under("pkg", "base/ runtime/ replication/ wal/ transport/ simulation/ config/ backup/"),
  ...under("pkg", "data-dir/ threads/ state-machine/ sqlite/ admin/ hrana/ wiring/"),
];
/** The library's unit tests, and the simulations and guarantees. */
export const LIBRARY = [
  ...LIBRARY_FOLDERS,
  ...under("test", "contract/ compat/formats/ simulation/ guarantees/"),
];
const SQLITE = ["sqlite", "hrana", "test/compat/", "test/integration/library/"];
/** An application under `run` or the preload. It loads the whole library, and the programs. */
const APPLICATION = ["sqlite/run", "sqlite/preload"];
const FILES = [
  ...["pkg/files/", "simulation/files", "compat/supervised-application"],
  ...under("sqlite", "files- run write-guard"),
  ...under("test/chaos", "files- responses run.test soak-files stores uploads"),
];
const PROGRAMS = ["cmd/", "docs.test.ts", ...under("test/integration", "cli/ operations/")];
/** Every test runs through these, or on their output. */
const SHARED = [
  "cmd/testing/launcher/",
  ...under("tools", "run.mjs bundle.mjs common-js.mjs load-on-demand.mjs programs.mjs"),
  ...under("tools", "build-library.mjs merge-chunks.mjs"),
];

/**
 * Path prefixes, each with vitest's filters for the tests of that area. The first match applies.
 * A file outside these areas, such as package.json, can affect every test.
 * @type {[prefix: string, filters: string[]][]}
 */
export const AREAS = [
  ["README.md", [LINKS, "benchmark-docs", ...PACKAGE]],
  ["docs/", MANUAL],
  ["examples/", [...MANUAL, ...PACKAGE]],
  ["schema/", ["pkg/config/"]],
  ["console/", ["console/"]],
  ["pkg/database/transfer/", ["/transfer/", "import-docs", "previous-release-files"]],
  ["pkg/database/", QUERIES],
  ["pkg/storage/", [...QUERIES, "storage", "region", "test/compat/", "test/guarantees/"]],
  ["pkg/hrana/", ["sqlite", "hrana"]],
  ["pkg/files/", FILES],
  ["pkg/sqlite/", SQLITE],
  ["pkg/wiring/sqlite/", SQLITE],
  ["pkg/supervisor/", ["supervisor", ...APPLICATION]],
  ["cmd/run/", APPLICATION],
  ["pkg/backup/", ["backup/", "test/guarantees/", "test/compat/released-", ...APPLICATION]],
  // These have few tests that run without a process.
  ["pkg/wiring/", [...LIBRARY, ...APPLICATION, "test/integration/library/"]],
  ["pkg/admin/", [...LIBRARY, ...APPLICATION, "test/integration/library/"]],
  [
    "pkg/api/",
    ["pkg/api/", "/library/", "test/compat/released-", "test/types/", ...PACKAGE, ...APPLICATION],
  ],
  ...LIBRARY_FOLDERS.map((folder) => [folder, [...LIBRARY, ...APPLICATION]]),
  [
    "cmd/testing/",
    ["cmd/testing/", "published-simulator", "test/integration/library/", ...APPLICATION],
  ],
  ["cmd/", [...PROGRAMS, ...APPLICATION]],
  ["test/bench/", ["test/support/deployment-", "benchmark-docs"]],
  ["test/compat/released/", ["test/compat/"]],
  ["test/scenario/", ["test/scenario/"]],
  ["test/simulation/counted-work/", ["counted-work"]],
  ["test/types/", ["test/types/"]],
  ...[".ci/", ".github/", "biome.json", "knip.json"].map((prefix) => [prefix, [PACKAGE[0]]]),
  ["tools/", ["tools/"]],
];

/**
 * @param {readonly string[]} files - the changed paths
 * @param {string} root - the checkout
 * @returns {string[] | undefined} vitest's filters, or undefined if all tests must run
 */
export function filtersFor(files, root) {
  const dependentsOf = testDependents(root);
  const filters = files.map((file) => filtersOfFile(file, root, dependentsOf));
  return filters.includes(undefined) ? undefined : [...new Set(["tools/tidy/", ...filters.flat()])];
}

function filtersOfFile(file, root, dependentsOf) {
  if (file.endsWith(".test.ts")) return [file];
  const isNote = file.endsWith(".md") && !/^(docs\/|examples\/|README)/.test(file);
  if (isNote) return [LINKS];
  if (SHARED.some((prefix) => file.startsWith(prefix))) return undefined;
  const area = AREAS.find(([prefix]) => file.startsWith(prefix))?.[1];
  if (!/^(docs|examples|test)\//.test(file)) return area;
  const dependents = dependentsOf(file);
  if (area !== undefined) return [...area, ...(dependents ?? [])];
  // No test names the file, so one reads it by a computed path.
  if (dependents?.length === 0 && existsSync(path.join(root, file))) return undefined;
  return dependents;
}

/** The files that have changed since this branch left `revision`, including uncommitted ones. */
export function changedFiles(root, revision) {
  const git = (...args) => run("git", args, { cwd: root }).stdout.split("\0").slice(0, -1);
  return [
    ...git("diff", "-z", "--name-only", "--no-renames", "--merge-base", revision, "--"),
    ...git("ls-files", "-z", "--others", "--exclude-standard"),
  ];
}
