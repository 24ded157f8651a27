/** The packages of docs/architecture/overview.md and the imports allowed between them. */
const tests = "(\\.test\\.ts$|^test/)";
const layer = (name, from, allowed, more = {}) => ({
  name,
  severity: "error",
  comment: `${from} may import only: itself, ${allowed.join(", ")}`,
  from: { path: from, pathNot: [tests, ...(more.except ?? [])] },
  to: { path: "^(pkg|cmd|test|tools|examples)/", pathNot: [from, ...allowed] },
});
const base = "^pkg/base/";
const runtime = "^pkg/runtime/(?!node/)";
const ports = "^pkg/replication/(ports|errors|command)";
const replication = "^pkg/replication/";
const storage = "^pkg/storage/";
const service = "^pkg/(service|admin)/";
const txn = "^pkg/txn/";
const values = "^pkg/values/";
const fulltext = "^pkg/fulltext/";
const sql = "^pkg/sql/";
const library = ["^pkg/threads/", "^pkg/state-machine/"];
const graphSource = "^pkg/storage/(graph-source|keyed-graph)";
const sharedWithConsole = [
  "^pkg/base/redact-passwords\\.ts$",
  "^pkg/transfer/(quoting|csv/spreadsheet|script/(cypher-splitter|shell-commands))\\.ts$",
];

module.exports = {
  forbidden: [
    { name: "no-cycle", severity: "error", from: {}, to: { circular: true } },
    {
      name: "nothing-imports-cmd",
      severity: "error",
      from: { pathNot: "^(cmd|test)/" },
      to: { path: "^cmd/" },
    },
    {
      name: "only-tests-import-test",
      severity: "error",
      from: { path: "^(pkg|cmd)/", pathNot: "\\.test\\.ts$" },
      to: { path: "^test/" },
    },
    {
      name: "nothing-imports-the-entry-points",
      severity: "error",
      from: { path: "^pkg/", pathNot: ["^pkg/api/", tests] },
      to: { path: "^pkg/api/" },
    },
    {
      name: "console-uses-only-the-http-api",
      severity: "error",
      from: { path: "^console/", pathNot: tests },
      to: { path: "^(pkg|cmd|test|tools|examples)/", pathNot: sharedWithConsole },
    },
    {
      name: "shared-with-console-is-self-contained",
      severity: "error",
      comment: "These files are bundled for browsers too.",
      from: { path: sharedWithConsole },
      to: { pathNot: "node_modules/fastest-levenshtein/" },
    },
    layer("base", "^pkg/base/", []),
    layer("runtime", "^pkg/runtime/(?!node/)", [base]),
    layer("runtime-node", "^pkg/runtime/node/", [base, runtime]),
    layer("replication", "^pkg/replication/", [base, runtime]),
    layer("ports", "^pkg/replication/ports/", [base, "^pkg/replication/errors"]),
    layer("values", "^pkg/values/", [base]),
    layer("fulltext", fulltext, [base]),
    layer("cypher", "^pkg/cypher/", [base, values, fulltext, graphSource]),
    layer("sql", "^pkg/sql/", [base, values, "^pkg/csv/"]),
    layer("wal", "^pkg/wal/", [base, runtime, ports]),
    layer("backup", "^pkg/backup/", [base, runtime, replication, storage]),
    layer("csv", "^pkg/csv/", [base, values]),
    layer("session", "^pkg/session/", [
      base,
      "^pkg/csv/",
      "^pkg/runtime/",
      values,
      "^pkg/cypher/",
      sql,
      replication,
      storage,
      service,
      txn,
      "^pkg/threads/",
    ]),
    layer("transfer", "^pkg/transfer/", [base, runtime, values, "^pkg/csv/", ports, storage]),
    layer("threads", "^pkg/threads/", [base, "^pkg/runtime/", replication]),
    layer("txn", txn, [base, runtime, replication, storage]),
    layer("storage", "^pkg/storage/", [base, runtime, ports, values, fulltext, ...library], {
      except: ["^pkg/storage/(sqlite|threads)/"],
    }),
    layer("storage-threads", "^pkg/storage/(sqlite|threads)/", [
      base,
      "^pkg/runtime/",
      ports,
      values,
      fulltext,
      storage,
      ...library,
    ]),
    {
      name: "sqlite-does-not-import-crdt",
      severity: "error",
      comment:
        "crdt/ builds on sqlite/. Code that needs both belongs in threads/ or in an open-*.ts file.",
      from: { path: "^pkg/storage/sqlite/", pathNot: tests },
      to: { path: "^pkg/storage/(crdt|threads)/" },
    },
    layer("state-machine", "^pkg/state-machine/", [
      base,
      "^pkg/runtime/",
      replication,

      "^pkg/threads/",
    ]),
    layer("sqlite", "^pkg/sqlite/", [
      base,
      "^pkg/runtime/",
      replication,
      "^pkg/(state-machine|threads)/",
    ]),
    layer("simulation", "^pkg/simulation/", [base, runtime, replication, "^pkg/transport/"]),
    layer("transport", "^pkg/transport/", [base, runtime, ports]),
    layer("service", "^pkg/service/", [
      base,
      runtime,
      replication,
      storage,
      txn,
      "^pkg/admin/",
      "^pkg/state-machine/idempotency-cache",
    ]),
    layer("config", "^pkg/config/", [base, "^pkg/replication/replicator"]),
    layer("frontend", "^pkg/frontend/", [
      base,
      runtime,
      service,
      values,
      "^pkg/(session|session/sql|txn)/index",
      "^pkg/transfer/database",
      "^pkg/replication/(admin/commands|errors|replicator)",
    ]),
    {
      name: "frontends-are-independent",
      severity: "error",
      comment: "Code shared by connection-oriented protocols belongs in socket/.",
      from: { path: "^pkg/frontend/([^/]+)/" },
      to: { path: "^pkg/frontend/", pathNot: "^pkg/frontend/($1|socket)/" },
    },
    {
      name: "cores-are-pure",
      severity: "error",
      comment:
        "A pure core imports only base/, ports and other pure modules: no Node module, clock or socket.",
      from: { path: "^pkg/replication/(core|[a-z-]+/core)/", pathNot: "\\.test\\.ts$" },
      to: {
        pathNot: [
          "^pkg/base/",
          "^pkg/replication/(ports|quorum|progress)/",
          "/core/",
          "^pkg/replication/(errors|driver/(effects|disk-conditions)|[a-z-]+/messages)",
        ],
      },
    },
    {
      name: "only-storage-opens-sqlite",
      severity: "error",
      comment:
        "Data goes through storage/sqlite or sqlite/connection; kernel-lock only locks an empty file.",
      from: {
        pathNot:
          "^(pkg/storage/sqlite/|pkg/sqlite/(connection|.*test)|pkg/runtime/node/(kernel-lock|sqlite)|test/)",
      },
      to: { path: "node_modules/better-sqlite3" },
    },
    {
      name: "sockets-live-in-runtime-node",
      severity: "error",
      from: {
        path: "^pkg/(base|replication|storage|transport|service)/",
        pathNot: "\\.test\\.ts$",
      },
      to: { path: "^(net|tls|http|dgram)$" },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: "tsconfig.json" },
    enhancedResolveOptions: { conditionNames: ["import", "require", "node", "default"] },
  },
};
