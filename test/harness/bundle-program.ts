import { buildSync } from "esbuild";

/** One script for a child process or a worker, from a program that imports sources in `resolveDir`. */
export function bundleProgram(contents: string, resolveDir: string): string {
  const stdin = { contents, resolveDir };
  return buildSync({ stdin, bundle: true, platform: "node", write: false }).outputFiles[0].text;
}
