import { readFileSync } from "node:fs";
import { withDirectImports } from "./direct-imports.mjs";
import { withStableSpreads } from "./stable-spreads.mjs";

const SOURCES = /[\\/](pkg|cmd|test|examples)[\\/].*\.ts$/;

/** The spreads of the replication core mostly replace existing properties, which is fast as it is. */
const QUERY_LAYER = /[\\/]pkg[\\/](cypher|frontend|service|session|sql|txn|values|threads)[\\/]/;

/** Most files are part of several bundles. */
const rewritten = new Map();

function rewrite(file) {
  const text = withDirectImports(readFileSync(file, "utf8"), file);
  return QUERY_LAYER.test(file) ? withStableSpreads(text) : text;
}

/** An esbuild plugin that rewrites the project's sources for speed, and keeps their line numbers. */
export const rewriteSources = {
  name: "rewrite-sources",
  setup({ onLoad }) {
    onLoad({ filter: SOURCES }, ({ path }) => {
      if (!rewritten.has(path)) rewritten.set(path, rewrite(path));
      return { contents: rewritten.get(path), loader: "ts" };
    });
  },
};
