import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import { build } from "esbuild";
import { ROOT } from "./nornicd.js";

/** Releases whose stored and wire formats stay supported. They apply format levels 1 and 2. */
type Release = "cd62eb7" | "12f5ee3";

/**
 * Builds a release from the git history, against the packages installed in this checkout.
 * Callers declare `requires("history")`.
 * @param root - the checkout, for a caller that runs from `dist`
 * @returns the path of its `nornicd` entry point
 */
export async function buildReleased(
  folder: string,
  release: Release = "cd62eb7",
  root: string = ROOT,
): Promise<string> {
  const args = ["-C", root, "archive", release, "pkg", "cmd", "package.json"];
  const archive = spawnSync("git", args, { maxBuffer: 256 * 1024 * 1024 });
  if (archive.status !== 0) throw new Error(`git archive: ${archive.stderr}`);
  mkdirSync(folder, { recursive: true });
  const unpacked = spawnSync("tar", ["-x", "-C", folder], { input: archive.stdout });
  if (unpacked.status !== 0) throw new Error(`tar: ${unpacked.stderr}`);
  const sources = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !file.endsWith(".test.ts"))
    .map((file) => path.join(folder, file));
  const [outdir, outbase] = [path.join(folder, "dist"), folder];
  await build({ entryPoints: sources, outdir, outbase, format: "esm", target: "node20.19" });
  copyFileSync(path.join(folder, "package.json"), path.join(outdir, "package.json"));
  symlinkSync(path.join(root, "node_modules"), path.join(folder, "node_modules"));
  return path.join(outdir, "cmd/nornicd/main.js");
}
