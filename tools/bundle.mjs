// Bundles the programs and worker threads. Loading one file takes a tenth of the time of resolving
// and compiling 500 modules.
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { build } from "esbuild";
import { buildLibrary } from "./build-library.mjs";
import { buildCommonJs } from "./common-js.mjs";
import { COPIED_TYPES, licensesOf } from "./licenses.mjs";
import { sbomOf } from "./sbom.mjs";

/**
 * Entry points by their file name in `dist/lib`. They are built together with the threads, so each
 * module is in one chunk, which only the entry points that need it load.
 */
const PUBLISHED = {
  index: "pkg/api/index.ts",
  storage: "pkg/api/storage.ts",
  sqlite: "pkg/api/sqlite.ts",
  "better-sqlite3": "pkg/api/better-sqlite3.ts",
  sqlite3: "pkg/api/sqlite3.ts",
  register: "pkg/api/register.ts",
  "driver-substitutes": "pkg/wiring/sqlite/application/preload/substitutes.ts",
  contract: "test/contract/index.ts",
  testing: "cmd/testing/index.ts",
  "import-in-turn": "pkg/runtime/node/import-in-turn.ts",
  "run-seed": "cmd/testing/simulator/run-seed.ts",
  "serve-node": "cmd/testing/serve-node.ts",
  "node-process": "cmd/testing/node-process.ts",
  "nornic-replication": "cmd/nornic-replication/main.ts",
  nornicd: "cmd/nornicd/main.ts",
  nornicctl: "cmd/nornicctl/main.ts",
};

/**
 * Every `*-worker.ts` file in `pkg` is a thread's entry point, and the replication thread imports
 * each `*-command-rules.ts` by its URL. All output goes to one directory, so
 * `new URL("./…-worker.js", import.meta.url)` resolves from any chunk.
 */
const threadsOf = (root) =>
  readdirSync(path.join(root, "pkg"), { recursive: true })
    .filter((file) => /-(worker|command-rules)\.ts$/.test(file))
    .map((file) => ({ [path.basename(file, ".ts")]: path.join("pkg", file) }));

/** Not published: test code that starts worker threads, which must be beside it. */
const UNPUBLISHED = {
  "own-server": "test/harness/server-program.ts",
  "own-shared-writer": "pkg/storage/threads/serve-shared-writer.ts",
  "own-sqlite-drivers": "test/support/sqlite/driver-bundle.ts",
};

/** The stable paths under `dist` that users and service units run. */
const PROGRAMS = {
  "cmd/nornicd/main.js": "nornicd",
  "cmd/nornicctl/main.js": "nornicctl",
  "cmd/nornic-replication/main.js": "nornic-replication",
};

const EXAMPLES = ["files", "key-value", "objects", "people", "world"];

/** @param root - the checkout; the bundles in its `dist` are replaced */
export async function bundle(root) {
  const dist = path.join(root, "dist");
  for (const folder of ["lib", "cmd", "examples", "compile-cache/programs"]) {
    rmSync(path.join(dist, folder), { recursive: true, force: true });
  }
  const entries = Object.assign({}, PUBLISHED, ...threadsOf(root));
  const published = await buildLibrary(root, entries, "");
  await buildLibrary(root, UNPUBLISHED, "own-");
  const others = await Promise.all([
    buildCommonJs(dist, root),
    buildConsole(dist, root),
    buildS3Sdk(dist, root),
  ]);
  await buildExamples(dist, root);
  const sources = published.concat(others.flatMap(({ metafile }) => Object.keys(metafile.inputs)));
  writeFileSync(path.join(dist, "lib/LICENSES.txt"), licensesOf(root, [...sources, COPIED_TYPES]));
  writeFileSync(path.join(dist, "lib/bom.cdx.json"), sbomOf(root, sources));
  for (const [file, name] of Object.entries(PROGRAMS)) {
    const target = path.join(dist, file);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, `#!/usr/bin/env node\nimport "../../lib/${name}.js";\n`);
  }
}

/** Compiles the TypeScript examples. They import the package by its name, as applications do. */
function buildExamples(dist, root) {
  return build({
    absWorkingDir: root,
    entryPoints: EXAMPLES.map((name) => `examples/${name}/main.ts`),
    outdir: path.join(dist, "examples"),
    bundle: true,
    external: ["nornic-replication"],
    format: "esm",
    platform: "node",
    target: "node26",
    logLevel: "warning",
  });
}

/** From its ES modules and minified, the AWS SDK has less than a third of its size. */
function buildS3Sdk(dist, root) {
  return build({
    absWorkingDir: root,
    entryPoints: ["pkg/backup/stores/s3-sdk.ts"],
    outdir: path.join(dist, "lib"),
    bundle: true,
    format: "esm",
    mainFields: ["module", "main"],
    minify: true,
    keepNames: true,
    lineLimit: 200,
    platform: "node",
    target: "node26",
    metafile: true,
    logLevel: "warning",
  });
}

/** The web console: static files that the server reads from beside its bundle. */
function buildConsole(dist, root) {
  return build({
    absWorkingDir: root,
    entryPoints: {
      app: "console/main.tsx",
      style: "console/styles/index.css",
      index: "console/index.html",
      icon: "console/icon.svg",
    },
    outdir: path.join(dist, "lib/console"),
    assetNames: "[name]",
    loader: { ".html": "copy", ".svg": "copy", ".woff2": "file" },
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome123", "firefox120", "safari17.5"],
    banner: { js: "/* The licences of the bundled libraries are in dist/lib/LICENSES.txt. */" },
    metafile: true,
    logLevel: "warning",
  });
}
