import { fileURLToPath } from "node:url";

/** The options up to the preload of Yarn's Plug'n'Play, without which this package cannot be read. */
const RESOLVER = /^.*\.pnp\.c?js"?(?=\s|$)/s;

/**
 * Adds the preload to `NODE_OPTIONS`, ahead of the application's own, which may open the file.
 * With `--import`, Node.js would bypass require hooks such as ts-node's for the entry point, and
 * would not run the preload in a worker with `eval: true`.
 */
export function withPreload(nodeOptions = ""): string {
  const file = fileURLToPath(new URL("./register.cjs", import.meta.url));
  const [first = ""] = RESOLVER.exec(nodeOptions) ?? [];
  const option = `--require "${file.replace(/["\\]/g, "\\$&")}"`;
  if (nodeOptions.includes(option)) return nodeOptions;
  return `${first} ${option} ${nodeOptions.slice(first.length)}`.trim();
}
