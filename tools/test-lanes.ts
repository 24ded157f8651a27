/** Assigns every test file to one project of the quick lane or of the slow lane. */

const testFiles = (folder: string, names: readonly string[]): string[] =>
  names.map((name) => `${folder}/${name}.test.ts`);

export const PROJECT_FILES = {
  unit: [
    "{pkg,cmd,console,tools}/**/*.test.ts",
    "test/contract/**/*.test.ts",
    "test/compat/formats/*.test.ts",
  ],
  simulation: ["test/simulation/**/*.test.ts", "test/support/**/*.test.ts"],
  scenario: ["test/scenario/*.test.ts"],
  compat: ["test/compat/*.test.ts"],
  guarantees: ["test/guarantees/*.test.ts"],
  integration: ["test/integration/**/*.test.ts"],
};

/** Unit tests are in the quick lane, except for these, which take several seconds each. */
export const SLOW_UNITS = [
  "cmd/nornicctl/commands/offline.test.ts",
  "cmd/testing/simulate.test.ts",
  "pkg/database/cypher/engine.test.ts",
  "pkg/database/cypher/executor/batches/batches.test.ts",
  "pkg/database/cypher/executor/memory.test.ts",
  "pkg/database/cypher/functions/fulltext.test.ts",
  "pkg/database/cypher/graph/linear-writes.test.ts",
  "pkg/database/cypher/graph/write-indexes.test.ts",
  "pkg/database/cypher/apoc/functions.test.ts",
  "pkg/database/cypher/graph/write-set.test.ts",
  "pkg/database/cypher/path-predicates.test.ts",
  "pkg/database/cypher/path-selection.test.ts",
  "pkg/database/cypher/planner/equivalent-costs.test.ts",
  "pkg/database/cypher/planner/store-costs.test.ts",
  "pkg/database/cypher/tck.test.ts",
  "pkg/database/frontend/bolt/query-sessions.test.ts",
  "pkg/database/frontend/http/connections.test.ts",
  "pkg/database/frontend/http/routes/cypher.test.ts",
  "pkg/storage/fulltext/analysis/analyzers.test.ts",
  "pkg/replication/multi-region/mode.test.ts",
  "pkg/replication/raft/wire/raft-wire.test.ts",
  "pkg/replication/snapshot/core/transfer.test.ts",
  "pkg/runtime/node/network.test.ts",
  "pkg/database/session/cypher/apoc-writes.test.ts",
  "pkg/database/session/cypher/apoc.test.ts",
  "pkg/database/session/cypher/error-causes.test.ts",
  "pkg/database/session/cypher/fulltext-lucene.test.ts",
  "pkg/database/session/cypher/fulltext.test.ts",
  "pkg/database/session/cypher/index-use.test.ts",
  "pkg/database/session/cypher/locking.test.ts",
  "pkg/database/session/cypher/queries.test.ts",
  "pkg/database/session/cypher/read-recorder.test.ts",
  "pkg/database/session/cypher/relationship-schema.test.ts",
  "pkg/database/session/cypher/schema-commands.test.ts",
  "pkg/database/session/cypher/vector-search.test.ts",
  "pkg/database/session/sql/memory.test.ts",
  "pkg/database/sql/access/read-set.test.ts",
  "pkg/database/sql/compile/watch.test.ts",
  "pkg/database/sql/ddl/convert-numerics.test.ts",
  "pkg/database/sql/graph/index-scan.test.ts",
  "pkg/database/sql/large-statements.test.ts",
  "pkg/database/sql/tables/postgres-15.test.ts",
  "pkg/sqlite/determinism.test.ts",
  "pkg/sqlite/differential.test.ts",
  "pkg/state-machine/idempotency-cache.test.ts",
  "pkg/storage/cache/cached-vectors.test.ts",
  "pkg/storage/cache/read-cache.test.ts",
  "pkg/storage/crdt/apply/region-operations.test.ts",
  "pkg/storage/crdt/apply/schema-replication.test.ts",
  "pkg/storage/crdt/apply/user-replication.test.ts",
  "pkg/storage/crdt/conflicts/constraint-violations.test.ts",
  "pkg/storage/crdt/region-storage.test.ts",
  "pkg/storage/index/constraint-check.test.ts",
  "pkg/storage/sqlite/apply-if-short.test.ts",
  "pkg/storage/sqlite/fulltext/fulltext-indexes.test.ts",
  "pkg/storage/sqlite/graph/index-entries.test.ts",
  "pkg/storage/sqlite/integrity/content.test.ts",
  "pkg/storage/sqlite/integrity/corruption.test.ts",
  "pkg/storage/store-layout.test.ts",
  "pkg/threads/pool.test.ts",
  "test/compat/formats/refusals.test.ts",
  "test/contract/storage.test.ts",
  "tools/check.test.ts",
  "tools/packaging.test.ts",
  "tools/tidy/limits.test.ts",
];

/** Together, these simulate every mode. */
export const QUICK_SIMULATIONS = testFiles("test/simulation", [
  "defined-state-machine",
  "ha-peers",
  "queries/catch-up",
  "raft/binding",
  "regions-serial/known-results",
  "standalone-node",
  "transport-links",
]);

/** These run the built programs, and need no cluster. */
export const QUICK_INTEGRATION = testFiles("test/integration", [
  "cli/sql-subcommand",
  "cypher/neo4j-conventions",
  "docs",
  "limits-page",
]);

/** These start first, so that a run does not end with one busy worker. */
export const LONGEST = [
  ...testFiles("test/compat", ["upgrade-round-trip", "released-stores", "mixed-transactions"]),
  ...testFiles("test/integration", [
    "cluster-docs",
    "disk-accidents-docs",
    "ha-docs",
    "live-changes-docs",
    "operations/rejoin",
    "regions-docs",
    "transactions/schedules",
  ]),
];
