// An esbuild plugin that leaves packages unbundled and loads each with `require` at first use.
import { createRequire } from "node:module";

const NAMESPACE = "load-on-demand";

/**
 * A static import would load the package at every start. It would also break applications bundled
 * as ES modules, in which a bundled CommonJS package cannot `require` Node's modules.
 * @param {readonly string[]} packages - CommonJS packages that are imported by named exports
 */
export const loadOnDemand = (packages) => ({
  name: NAMESPACE,
  setup({ onResolve, onLoad }) {
    onResolve({ filter: new RegExp(`^(${packages.join("|")})$`) }, ({ path, namespace }) =>
      namespace === NAMESPACE ? { path, external: true } : { path, namespace: NAMESPACE },
    );
    onLoad({ filter: /.*/, namespace: NAMESPACE }, ({ path }) => {
      const getters = Object.keys(createRequire(import.meta.url)(path)).map(
        (name) => `get ${name}() { return (loaded ??= require("${path}")).${name}; }`,
      );
      return { contents: `let loaded; module.exports = { ${getters.join(",")} };` };
    });
  },
});
