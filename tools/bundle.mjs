// Bundles the programs and worker threads. Loading one file takes a tenth of the time of resolving
// and compiling 500 modules.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { build } from "esbuild";
import { buildCommonJs } from "./common-js.mjs";
import { COPIED_TYPES, licensesOf } from "./licenses.mjs";
import { loadOnDemand, TRACED_FILE, tracedText } from "./load-on-demand.mjs";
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

/** Not published: programs that tests run. */
const UNPUBLISHED = {
  "own-key-value-load": "test/harness/workloads/key-value-load.ts",
  "own-launcher": "cmd/testing/launcher/index.ts",
  "own-server": "test/harness/server-program.ts",
  "own-shared-writer": "pkg/storage/threads/serve-shared-writer.ts",
  "own-sqlite-drivers": "test/support/sqlite/driver-bundle.ts",
  "own-transport-peer": "test/harness/peers/transport-peer-process.ts",
};

/** The stable paths under `dist` that users and service units run. */
const PROGRAMS = {
  "cmd/nornicd/main.js": "nornicd",
  "cmd/nornicctl/main.js": "nornicctl",
  "cmd/nornic-replication/main.js": "nornic-replication",
};

const EXAMPLES = ["files", "key-value", "objects", "people", "world"];

/** `dependencies` are installed beside the package, so that users can audit and update them. */
const { dependencies } = createRequire(import.meta.url)("../package.json");
const ON_DEMAND = ["better-sqlite3", "ws", "yaml"];

const EXTERNAL = [
  ...Object.keys(dependencies),
  // fastify would load these for schemas and injected requests: we use neither.
  "@fastify/ajv-compiler",
  "@fastify/fast-json-stringify-compiler",
  "light-my-request",
  "./s3-sdk.js",
];

/**
 * Only the reactive sessions of neo4j-driver call rxjs, and the Cypher shell opens none.
 * https-proxy-agent loads kerberos only for an option that is not set.
 */
const WITHOUT_UNUSED = {
  name: "without-unused",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^(rxjs|kerberos)(\/|$)/ }, () => ({
      path: "unused",
      namespace: "omitted",
    }));
    onLoad({ filter: /.*/, namespace: "omitted" }, () => ({ contents: "module.exports = {};" }));
  },
};

/**
 * Bundled CommonJS packages need `require` for Node's modules. An application's CommonJS bundle has
 * no `import.meta`.
 */
const BANNER =
  'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url ?? __filename);';

/** @param root - the checkout; the bundles in its `dist` are replaced */
export async function bundle(root) {
  const dist = path.join(root, "dist");
  for (const folder of ["lib", "pkg", "cmd", "examples", "test"]) {
    rmSync(path.join(dist, folder), { recursive: true, force: true });
  }
  const [published] = await Promise.all(
    [Object.assign({}, PUBLISHED, ...threadsOf(root)), UNPUBLISHED].map((entryPoints) =>
      build({
        absWorkingDir: root,
        entryPoints,
        outdir: path.join(dist, "lib"),
        chunkNames: entryPoints === UNPUBLISHED ? "own-[name]-[hash]" : "[name]-[hash]",
        bundle: true,
        splitting: true,
        // Not minified, because Node.js prints the line that threw an uncaught error.
        format: "esm",
        platform: "node",
        target: "node26",
        external: EXTERNAL,
        plugins: [loadOnDemand(ON_DEMAND), WITHOUT_UNUSED],
        banner: { js: BANNER },
        sourcemap: true,
        sourcesContent: false,
        metafile: true,
        logLevel: "warning",
      }),
    ),
  );
  wrapDynamicImports(root, published.metafile);
  dropMemberComments(root, published.metafile);
  writeFileSync(path.join(dist, "lib", TRACED_FILE), tracedText(ON_DEMAND));
  const others = await Promise.all([
    buildCommonJs(dist, root),
    buildConsole(dist, root),
    buildS3Sdk(dist, root),
  ]);
  await buildExamples(dist, root);
  const sources = [published, ...others].flatMap(({ metafile }) => Object.keys(metafile.inputs));
  writeFileSync(path.join(dist, "lib/LICENSES.txt"), licensesOf(root, [...sources, COPIED_TYPES]));
  writeFileSync(path.join(dist, "lib/bom.cdx.json"), sbomOf(root, sources));
  for (const [file, name] of Object.entries(PROGRAMS)) {
    const target = path.join(dist, file);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, `#!/usr/bin/env node\nimport "../../lib/${name}.js";\n`);
  }
}

/** See `import-in-turn.ts`. No line moves, so the source maps stay usable. */
function wrapDynamicImports(root, { outputs }) {
  for (const [file, { imports }] of Object.entries(outputs)) {
    if (!imports.some(({ kind }) => kind === "dynamic-import")) continue;
    const text = readFileSync(path.join(root, file), "utf8")
      .replace(/\bimport\(\s*"\.\/[^"]+"\s*\)/g, "importInTurn(()=>$&)")
      .replace(BANNER, '$& import { importInTurn } from "./import-in-turn.js";');
    writeFileSync(path.join(root, file), text);
  }
}

/** esbuild keeps the comments of members, which the declarations have too. No line moves. */
function dropMemberComments(root, { outputs }) {
  for (const file of Object.keys(outputs).filter((one) => one.endsWith(".js"))) {
    const text = readFileSync(path.join(root, file), "utf8");
    writeFileSync(path.join(root, file), text.replace(/^ +\/\*\* (?:(?!\*\/).)*\*\/$/gm, ""));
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
