import { execFile, execFileSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { takeKernelLock } from "../../pkg/runtime/node/kernel-lock.js";
import { BUILD, ROOT } from "./nornicd.js";
import { precompile } from "./precompiled.js";
import { LAYOUT_1_RELEASES, type Release } from "./released-files.js";
import { until } from "./until.js";

const BUILD_POLLS_MAX = 12_000;

/**
 * Builds a release from the git history, against the packages installed in this checkout. The build
 * is cached in `dist/released`. Callers declare `requires("history")`.
 * @param root - the checkout, for a caller that runs from `dist`
 * @returns the path of its `nornicd` entry point
 */
export async function buildReleased(release: Release, root: string = ROOT): Promise<string> {
  const folder = path.join(root, "dist/released", release);
  const isBundled = !LAYOUT_1_RELEASES.includes(release);
  mkdirSync(path.dirname(folder), { recursive: true });
  const tryLock = async () => takeKernelLock(`${folder}.lock`);
  const lock = await until(`another process has built ${release}`, tryLock, BUILD_POLLS_MAX);
  try {
    if (!existsSync(folder)) await buildInto(folder, release, root);
    if (isBundled) precompile(folder);
  } finally {
    lock.release();
  }
  return path.join(folder, isBundled ? BUILD : "dist", "cmd/nornicd/main.js");
}

/** Imports an entry point of a release from 0.3.0 on. */
export async function importReleased<Module>(
  release: Release,
  entry: "index" | "sqlite",
): Promise<Module> {
  return import(new URL(`../../lib/${entry}.js`, pathToFileURL(await buildReleased(release))).href);
}

async function buildInto(folder: string, release: Release, root: string): Promise<void> {
  const staging = mkdtempSync(`${folder}-`);
  try {
    const input = execFileSync("git", ["-C", root, "archive", release], { maxBuffer: 2 ** 28 });
    execFileSync("tar", ["-x", "-C", staging], { input });
    symlinkSync(path.join(root, "node_modules"), path.join(staging, "node_modules"));
    await (LAYOUT_1_RELEASES.includes(release) ? transpile(staging) : bundle(staging));
    // Linters and test runners must not find a second set of sources and configuration files.
    for (const name of readdirSync(staging))
      if (name !== "dist" && name !== "package.json")
        rmSync(path.join(staging, name), { recursive: true });
    renameSync(staging, folder);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

async function transpile(folder: string): Promise<void> {
  const entryPoints = ["pkg", "cmd"].flatMap((top) =>
    readdirSync(path.join(folder, top), { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".ts") && !file.endsWith(".test.ts"))
      .map((file) => path.join(folder, top, file)),
  );
  const outdir = path.join(folder, "dist");
  await build({ entryPoints, outdir, outbase: folder, format: "esm", target: "node20.19" });
  copyFileSync(path.join(folder, "package.json"), path.join(outdir, "package.json"));
}

/** Runs the bundler of a copy of the sources. */
export async function bundle(cwd: string): Promise<void> {
  const script = 'import("./tools/bundle.mjs").then(({ bundle }) => bundle(process.cwd()))';
  await promisify(execFile)(process.execPath, ["--eval", script], { cwd });
}
