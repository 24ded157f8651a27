// Bundles entry points into `dist/lib`, as ES modules that share their chunks.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { rolldown } from "rolldown";
import manifest from "../package.json" with { type: "json" };
import {
  loadOnDemand,
  omitted,
  TRACED_FILE,
  tracedText,
  usedExportsOnly,
} from "./load-on-demand.mjs";
import { mergeChunks } from "./merge-chunks.mjs";

const ON_DEMAND = ["better-sqlite3", "ws", "yaml"];

const EXTERNAL = [
  // `dependencies` are installed beside the package, so that users can audit and update them.
  ...Object.keys(manifest.dependencies).filter((name) => !ON_DEMAND.includes(name)),
  // fastify would load these for schemas and injected requests: we use neither.
  "@fastify/ajv-compiler",
  "@fastify/fast-json-stringify-compiler",
  "light-my-request",
  "pg-native",
];

/**
 * Only the reactive sessions of neo4j-driver call rxjs, and the Cypher shell opens none.
 * https-proxy-agent loads kerberos only for an option that is not set.
 */
const UNUSED = ["rxjs", "rxjs/operators", "kerberos"];

/** Files in `dist/lib` that this build does not bundle, by their specifier in the sources. */
const SEPARATE = { "./s3-sdk.ts": "./s3-sdk.js", [`./${TRACED_FILE}`]: `./${TRACED_FILE}` };

const separateFiles = {
  name: "separate-files",
  resolveId: {
    filter: { id: new RegExp(`^(${Object.keys(SEPARATE).join("|")})$`) },
    handler: (id) => ({ id: SEPARATE[id], external: true }),
  },
};

/**
 * Bundled CommonJS packages need `require` for Node's modules. An application's CommonJS bundle has
 * no `import.meta`.
 */
const withRequire = (code) =>
  code.replace("createRequire(import.meta.url)", "createRequire(import.meta.url ?? __filename)");

/** See `import-in-turn.ts`. */
function withImportsInTurn(code) {
  const wrapped = code.replace(/\bimport\("\.\/[^"]+"\)/g, "importInTurn(() => $&)");
  return wrapped === code
    ? code
    : `${wrapped}\nimport { importInTurn } from "./import-in-turn.js";`;
}

/** No line moves, so the source maps stay usable. */
const finishChunks = {
  name: "finish-chunks",
  renderChunk: (code) => ({ code: withImportsInTurn(withRequire(code)), map: null }),
};

/**
 * @param {string} root - the checkout
 * @param {Record<string, string>} input - the sources, by the name of their output
 * @param {string} prefix - of the names of the chunks
 * @returns {Promise<string[]>} the bundled files, relative to the root, with `/`
 */
export async function buildLibrary(root, input, prefix) {
  await using build = await rolldown({
    cwd: root,
    input,
    platform: "node",
    external: new RegExp(`^(${EXTERNAL.join("|")})(/|$)`),
    makeAbsoluteExternalsRelative: false,
    preserveEntrySignatures: "allow-extension",
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [
      loadOnDemand(ON_DEMAND),
      usedExportsOnly(["node:crypto", "node:http", "node:stream", "node:util"]),
      omitted(UNUSED),
      separateFiles,
      finishChunks,
    ],
  });
  const dir = path.join(root, "dist/lib");
  const chunkOf = mergeChunks((await build.generate()).output);
  const { output } = await build.write({
    dir,
    chunkFileNames: `${prefix}chunk-[hash].js`,
    codeSplitting: {
      groups: [{ name: (id) => chunkOf.get(id), includeDependenciesRecursively: false }],
    },
    // Not minified, because Node.js prints the line that threw an uncaught error.
    minify: false,
    comments: { jsdoc: false },
    sourcemap: true,
    sourcemapExcludeSources: true,
  });
  writeFileSync(path.join(dir, TRACED_FILE), tracedText(ON_DEMAND));
  return output
    .flatMap(({ moduleIds = [] }) => moduleIds.filter((id) => path.isAbsolute(id)))
    .map((id) => path.relative(root, id).replaceAll(path.sep, "/"));
}
