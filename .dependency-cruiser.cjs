/** Enforces the table in tools/allowed-imports.cjs, and the rules within folders. */
const ALLOWED = require("./tools/allowed-imports.cjs");

const tests = "\\.test\\.ts$";
const problemTypes = "^pkg/replication/(problem|catalogue)\\.ts$";

/** Matches a folder or a module, with alternatives in braces. */
const patternOf = (name) =>
  `^${name.replace(/\{(.*)\}/, (_, list) => `(${list.replaceAll(",", "|")})`)}[/.]`;

function targetOf(name) {
  return patternOf(name) + (name === "pkg/runtime" ? "(?!node/)" : "");
}

function folderRule([folder, row]) {
  const names = ["base", ...(row.match(/\S+/g) ?? [])];
  const targets = names.map((name) => (name.startsWith("cmd/") ? name : `pkg/${name}`));
  const subfolders = Object.keys(ALLOWED).filter((other) => other.startsWith(`${folder}/`));
  return {
    name: folder,
    severity: "error",
    comment: `${folder} may import only ${names.join(", ")}: see tools/allowed-imports.cjs`,
    from: { path: patternOf(folder), pathNot: [tests, ...subfolders.map(patternOf)] },
    to: {
      path: "^(pkg|cmd|console|test|tools|examples)/",
      pathNot: [folder, ...targets].map(targetOf),
    },
  };
}

const sharedWithConsole = [
  "^pkg/base/(bytes-text|caption|related-conflicts|printable|redact-passwords|shell|string-builder)\\.ts$",
  "^pkg/database/transfer/(quoting|csv/spreadsheet|script/(cypher-splitter|shell-commands))\\.ts$",
];

module.exports = {
  forbidden: [
    ...Object.entries(ALLOWED).map(folderRule),
    { name: "no-cycle", severity: "error", from: {}, to: { circular: true } },
    {
      name: "top-files-import-no-subfolder",
      severity: "error",
      comment: "Every subfolder may import these files.",
      from: {
        path: "^(pkg/replication|pkg/sqlite|pkg/wiring/sqlite)/[^/]+$",
        pathNot: [tests, "^pkg/replication/index\\.ts$"],
      },
      to: { path: "^$1/[^/]+/" },
    },
    {
      name: "sqlite-wiring-is-layered",
      severity: "error",
      comment: "application/ may import thread/, and both may import node/.",
      from: { path: "^pkg/wiring/sqlite/(node|thread)/", pathNot: tests },
      to: { path: "^pkg/wiring/sqlite/(thread|application)/", pathNot: "^pkg/wiring/sqlite/$1/" },
    },
    {
      name: "only-api-imports-the-database",
      severity: "error",
      from: { path: "^pkg/(?!api/|database/)", pathNot: tests },
      to: { path: "^pkg/database/" },
    },
    {
      name: "the-library-does-not-import-storage",
      severity: "error",
      from: { path: "^pkg/(?!api/|database/|storage/)", pathNot: tests },
      to: { path: "^pkg/storage/" },
    },
    {
      name: "nothing-imports-cmd",
      severity: "error",
      from: { pathNot: "^(cmd|test|tools)/" },
      to: { path: "^cmd/" },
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
      to: { pathNot: ["node_modules/fastest-levenshtein/", ...sharedWithConsole] },
    },
    {
      name: "sqlite-does-not-import-crdt",
      severity: "error",
      comment:
        "crdt/ builds on sqlite/. Code that needs both belongs in threads/ or in an open-*.ts file.",
      from: { path: "^pkg/storage/sqlite/", pathNot: tests },
      to: { path: "^pkg/storage/(crdt|threads)/" },
    },
    {
      name: "frontends-are-independent",
      severity: "error",
      comment: "Code shared by connection-oriented protocols belongs in socket/.",
      from: { path: "^pkg/database/frontend/([^/]+)/" },
      to: { path: "^pkg/database/frontend/", pathNot: "^pkg/database/frontend/($1|socket)/" },
    },
    {
      name: "admin-service-runs-in-simulations",
      severity: "error",
      comment: "Only the code that opens listeners and measures the process uses the real machine.",
      from: {
        path: "^pkg/admin/",
        pathNot: [
          tests,
          "^pkg/admin/(admin-listener|listeners/|memory/process-budget|monitoring/(monitoring|process-gauges))",
        ],
      },
      to: { path: "^pkg/runtime/node/" },
    },
    {
      name: "cores-are-pure",
      severity: "error",
      comment:
        "A pure core imports only base/, ports and other pure modules: no Node module, clock or socket.",
      from: { path: ["^pkg/replication/(core|[a-z-]+/core)/", problemTypes], pathNot: tests },
      to: {
        pathNot: [
          "^pkg/base/",
          "^pkg/replication/(ports|quorum|progress)/",
          "/core/",
          problemTypes,
          "^pkg/replication/(errors|replicator|health-types|[a-z-]+/messages)",
        ],
      },
    },
    {
      name: "only-storage-opens-sqlite",
      severity: "error",
      comment:
        "Data goes through storage/sqlite or sqlite/file/connection; kernel-lock and trim-allocator open no data, and the example is an ordinary application.",
      from: {
        pathNot:
          "^(pkg/storage/(sqlite|migrations)/|pkg/sqlite/(file/connection|.*test)|pkg/state-machine/sqlite-file/.*test|pkg/runtime/node/(kernel-lock|sqlite|trim-allocator)|examples/deploy/application/|test/)",
      },
      to: { path: "node_modules/better-sqlite3" },
    },
    {
      name: "sockets-live-in-runtime-node",
      severity: "error",
      from: {
        path: [
          "^pkg/(base|replication|storage|transport)/",
          "^pkg/database/service/",
          "^pkg/admin/(?!http/|listeners/)",
        ],
        pathNot: "\\.test\\.ts$",
      },
      to: { path: "^(net|tls|http|dgram)$" },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules|^dist/" },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: "tsconfig.json" },
    enhancedResolveOptions: { conditionNames: ["import", "require", "node", "default"] },
  },
};
