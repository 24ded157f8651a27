// Rolldown plugins that keep code from being loaded before its first use.
import { createRequire } from "node:module";

const PREFIX = "\0load-on-demand:";
/** The one package that is imported by its default export, a class. */
const CLASS_PACKAGE = "better-sqlite3";
const LAZY_CLASS = `const load = () => require("${CLASS_PACKAGE}");
export default /* @__PURE__ */ new Proxy(function () {}, {
  construct: (_, args) => new (load())(...args),
  get: (_, name) => load()[name],
});`;

/**
 * File tracers, such as that of a standalone Next.js build, do not recognize the bundle's `require`.
 * They find the packages through this file, which is never loaded.
 */
export const TRACED_FILE = "on-demand.cjs";
export const tracedText = (packages) => packages.map((name) => `require("${name}");\n`).join("");

const exportsOf = (name) => Object.keys(createRequire(import.meta.url)(name));

/** Replaces the imports of `names` with the module that `sourceOf` returns. */
const replacing = (names, sourceOf) => ({
  name: `replace ${names}`,
  resolveId: {
    filter: { id: new RegExp(`^(${names.join("|")})$`) },
    handler: (id, importer) => (importer.startsWith(PREFIX) ? false : PREFIX + id),
  },
  load: {
    filter: { id: new RegExp(`:(${names.join("|")})$`) },
    handler: (id) => sourceOf(id.slice(PREFIX.length)),
  },
});

/**
 * A static import would load the package at every start. It would also break applications bundled
 * as ES modules, in which a bundled CommonJS package cannot `require` Node's modules.
 * @param {readonly string[]} packages - CommonJS packages
 */
export const loadOnDemand = (packages) =>
  replacing(packages, (name) => {
    if (name === CLASS_PACKAGE) return LAZY_CLASS;
    const getters = exportsOf(name).map(
      (key) => `get ${key}() { return (loaded ??= require("${name}")).${key}; }`,
    );
    const neverCalled = `trace: () => import("./${TRACED_FILE}")`;
    return `let loaded; module.exports = { ${[...getters, neverCalled]} };`;
  });

/**
 * An `import` of one of Node's modules evaluates all its lazy exports: `node:http` then loads the
 * whole of `fetch`. This reads only those in use, unless a source imports `* as` the module. They do
 * not follow `syncBuiltinESMExports`.
 * @param {readonly string[]} modules - with the prefix `node:`
 */
export const usedExportsOnly = (modules) => {
  const plugin = replacing(modules, (name) => {
    const read = `const read = (key) => process.getBuiltinModule("${name}")[key];`;
    const named = exportsOf(name).map(
      (key) => `export const ${key} = /* @__PURE__ */ read("${key}");`,
    );
    const whole = `export default /* @__PURE__ */ process.getBuiltinModule("${name}");`;
    return [read, ...named, whole].join("\n");
  });
  const { filter, handler } = plugin.resolveId;
  const ofImports = (id, importer, { kind }) =>
    kind === "import-statement" ? handler(id, importer) : null;
  return { ...plugin, resolveId: { filter, handler: ofImports } };
};

/** Replaces packages that bundled ones import for features that are never used. */
export const omitted = (packages) => replacing(packages, () => "module.exports = {};");
