/**
 * With `TEST_PRECOMPILED=1`, tests run a copy of the bundles that starts from V8's bytecode, in 60 %
 * of the CPU time. CI sets it for its slow tests. The quick tests, the installed package and
 * `npm run release-check` load the published ES modules.
 */

import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import path from "node:path";
import { BUILD, ROOT } from "./nornicd.js";

const modifiedMs = (file: string): number =>
  statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/** Brings that copy up to date, if this run uses it. */
export function precompile(checkout: string): void {
  if (BUILD === "dist") return;
  const builtMs = modifiedMs(path.join(checkout, "dist/cmd/nornicd/main.js"));
  if (modifiedMs(path.join(checkout, BUILD, "lib/loader.mjs")) > builtMs) return;
  const program = path.join(ROOT, "tools/precompile/main.mjs");
  execFileSync(process.execPath, [program, path.join(checkout, "dist")]);
}
