// Builds the entry points for Jest, whose `require` cannot load an ES module without a flag.
// They hand the ES modules to Node's own loader, so the package has one copy of its code.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { build } from "esbuild";

const FORWARDED = ["index", "storage", "sqlite", "contract"];
/** `require` returns the default export of these, as it does for the packages that they replace. */
const DRIVERS = ["better-sqlite3", "sqlite3"];

const LOADER = `// A test runner's sandbox replaces "process" and "node:module". The main context has the real ones.
const main = require("node:vm").runInThisContext("globalThis");
exports.isSandbox = main !== globalThis;
exports.load = (file) => main.process.getBuiltinModule("module").createRequire(__filename)(file);
exports.loadAsync = (file) => exports.isSandbox ? exports.load(__filename).loadAsync(file) : import(file);
`;

/** The plain `require` also lets bundlers and file tracers find the module. */
const forwarderOf = (
  name,
  member = "",
) => `const { isSandbox, load } = require("./node-loader.cjs");
module.exports = isSandbox ? load("./${name}.js")${member} : require("./${name}.js")${member};
`;

/**
 * `NODE_OPTIONS` also reaches tools on an older Node.js, or one whose `require` cannot load an ES
 * module. They must start, but cannot be served, so they get no SQLite driver. It also reaches the
 * thread of the loader hooks, which has no parent port, before the hook with which Yarn resolves
 * this package's modules.
 */
const REGISTER = `const { isMainThread, parentPort } = require("node:worker_threads");
if (!isMainThread && parentPort === null) {
} else if (parseInt(process.versions.node) >= 26 && (process.features.require_module || require("./node-loader.cjs").isSandbox)) {
${forwarderOf("register")}} else {
  const { dlopen } = process;
  process.dlopen = (module, file, ...flags) => {
    if (!/sqlite/i.test(file.split("node_modules").pop())) return dlopen.call(process, module, file, ...flags);
    throw new Error("nornic-replication cannot replace the SQLite driver, because it needs Node.js 26.1 or later, without --no-require-module; this is " + process.version);
  };
}
`;

const SIMULATOR = `const { loadAsync } = require("./node-loader.cjs");
export const runSeed = async (...args) => (await loadAsync("./run-seed.js")).runSeed(...args);`;

/** The simulator would bring all the replication code with it. */
const forwardSimulator = {
  name: "forward-simulator",
  setup: ({ onLoad }) => onLoad({ filter: /run-seed\.ts$/ }, () => ({ contents: SIMULATOR })),
};

const useBuiltServer = {
  name: "use-built-server",
  setup: ({ onResolve }) =>
    onResolve({ filter: /serve-node\.ts$/ }, () => ({ path: "./serve-node.js", external: true })),
};

/**
 * The front of the testing entry point stays inside the sandbox, because the simulator must replace
 * the clock of the test's own realm. The link gate is CommonJS for `node --require`.
 * @param {string} dist - the output directory
 * @param {string} root - the checkout
 */
export function buildCommonJs(dist, root) {
  writeFileSync(path.join(dist, "lib/node-loader.cjs"), LOADER);
  writeFileSync(path.join(dist, "lib/register.cjs"), REGISTER);
  for (const name of FORWARDED)
    writeFileSync(path.join(dist, `lib/${name}.cjs`), forwarderOf(name));
  for (const name of DRIVERS)
    writeFileSync(path.join(dist, `lib/${name}.cjs`), forwarderOf(name, ".default"));
  return build({
    absWorkingDir: root,
    entryPoints: {
      testing: "cmd/testing/index.ts",
      "link-gate": "cmd/testing/cluster/link-gate.ts",
    },
    outdir: path.join(dist, "lib"),
    outExtension: { ".js": ".cjs" },
    bundle: true,
    format: "cjs",
    platform: "node",
    target: "node26",
    external: ["./node-loader.cjs"],
    plugins: [forwardSimulator, useBuiltServer],
    banner: { js: 'const ownUrl = require("node:url").pathToFileURL(__filename).href;' },
    define: { "import.meta.url": "ownUrl" },
    metafile: true,
    logLevel: "warning",
  });
}
