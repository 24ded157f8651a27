// Lets tests load the sources as native ES modules. Vite's module runner turns every use of an
// import into a getter call, and fetches each module from the main process again in every worker.
// Only the test files go through Vite; all other TypeScript files are transpiled to `dist/modules`.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { transform } from "esbuild";

const FOLDERS = ["pkg", "cmd", "console", "examples", "test", "tools"];
const OUTPUT = "dist/modules";

/** Imports of files that are not transpiled, and therefore stay in the source tree. */
const UNTRANSPILED = /^((?:import .*|\}) from )"(\.[^"]*\.(?:json|mjs|cjs))"/gm;

/** Points an example's import of the package at the sources, so that tests need no build. */
const withSourceImports = (source, code) =>
  path.basename(path.resolve(source, "../..")) === "examples"
    ? code.replace('from "nornic-replication"', 'from "../../pkg/api/index.js"')
    : code;

const filesIn = (folder) =>
  existsSync(folder)
    ? readdirSync(folder, { recursive: true }).map((file) => path.join(folder, file))
    : [];

const isSource = (file) => file.endsWith(".ts") && !/\.(test|d)\.ts$/.test(file);

const outputOf = (root, source) =>
  path.join(root, OUTPUT, path.relative(root, source)).replace(/\.ts$/, ".js");

async function transpile(source, output) {
  const { mtime } = statSync(source);
  if (statSync(output, { throwIfNoEntry: false })?.mtime.getTime() === mtime.getTime()) return;
  const url = pathToFileURL(source).href;
  const text = readFileSync(source, "utf8");
  const { code, map } = await transform(text, {
    loader: "ts",
    target: "node26",
    sourcefile: path.relative(path.dirname(output), source),
    sourcemap: true,
    sourcesContent: false,
    // A call with definitions makes esbuild rebuild its table of globals.
    define: text.includes("import.meta.url") ? { "import.meta.url": JSON.stringify(url) } : {},
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  const linked = withSourceImports(source, code).replace(
    UNTRANSPILED,
    (_, head, file) => `${head}"${new URL(file, url)}"`,
  );
  mkdirSync(path.dirname(output), { recursive: true });
  writeFileSync(`${output}.map`, map);
  // A concurrent test run must not load a partial file.
  const staging = `${output}.${process.pid}`;
  writeFileSync(staging, `${linked}//# sourceMappingURL=${path.basename(output)}.map\n`);
  utimesSync(staging, mtime, mtime);
  renameSync(staging, output);
}

/** The modules contain absolute paths, so those of a copied or moved checkout are discarded. */
function discardForeignOutput(root) {
  const output = path.join(root, OUTPUT);
  const stamp = path.join(output, "checkout.txt");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === root) return;
  rmSync(output, { recursive: true, force: true });
  mkdirSync(output, { recursive: true });
  writeFileSync(stamp, root);
}

/**
 * Brings `dist/modules` up to date.
 * @param {string} root - the checkout
 * @returns a Vite plugin that resolves the imports of test files to it
 */
export async function nativeSources(root) {
  discardForeignOutput(root);
  const sources = FOLDERS.flatMap((folder) => filesIn(path.join(root, folder))).filter(isSource);
  const outputs = new Set(sources.map((source) => outputOf(root, source)));
  for (const file of filesIn(path.join(root, OUTPUT)))
    if (file.endsWith(".js") && !outputs.has(file)) rmSync(file, { force: true });
  await Promise.all(sources.map((source) => transpile(source, outputOf(root, source))));
  return {
    name: "native-sources",
    enforce: "pre",
    resolveId(specifier, importer) {
      if (importer === undefined || !specifier.startsWith(".")) return undefined;
      const output = outputOf(root, path.resolve(path.dirname(importer), specifier));
      return outputs.has(output) ? output.replaceAll(path.sep, "/") : undefined;
    },
  };
}
