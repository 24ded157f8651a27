// An esbuild plugin that leaves packages unbundled and loads each with `require` at first use.
import { createRequire } from "node:module";

const NAMESPACE = "load-on-demand";
/** The one package that is imported by its default export, a class. */
const CLASS_PACKAGE = "better-sqlite3";
const LAZY_CLASS = `const load = () => require("${CLASS_PACKAGE}");
export default new Proxy(function () {}, {
  construct: (_, args) => new (load())(...args),
  get: (_, name) => load()[name],
});`;

/**
 * File tracers, such as that of a standalone Next.js build, do not recognize the bundle's `require`.
 * They find the packages through this file, which is never loaded.
 */
export const TRACED_FILE = "on-demand.cjs";
export const tracedText = (packages) => packages.map((name) => `require("${name}");\n`).join("");

/**
 * A static import would load the package at every start. It would also break applications bundled
 * as ES modules, in which a bundled CommonJS package cannot `require` Node's modules.
 * @param {readonly string[]} packages - CommonJS packages
 */
export const loadOnDemand = (packages) => ({
  name: NAMESPACE,
  setup({ onResolve, onLoad }) {
    onResolve({ filter: new RegExp(`^(${packages.join("|")})$`) }, ({ path, namespace }) =>
      namespace === NAMESPACE ? { path, external: true } : { path, namespace: NAMESPACE },
    );
    onResolve({ filter: /^\.\//, namespace: NAMESPACE }, () => ({ external: true }));
    onLoad({ filter: /.*/, namespace: NAMESPACE }, ({ path }) => {
      if (path === CLASS_PACKAGE) return { contents: LAZY_CLASS };
      const getters = Object.keys(createRequire(import.meta.url)(path)).map(
        (name) => `get ${name}() { return (loaded ??= require("${path}")).${name}; }`,
      );
      const neverCalled = `trace: () => import("./${TRACED_FILE}")`;
      return { contents: `let loaded; module.exports = { ${[...getters, neverCalled]} };` };
    });
  },
});
