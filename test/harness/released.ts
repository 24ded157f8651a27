import { execFile, execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { takeKernelLock } from "../../pkg/runtime/node/kernel-lock.ts";
import { ROOT } from "./nornicd.ts";
import { PREVIOUS_RELEASE } from "./released-files.ts";
import { until } from "./until.ts";

const BUILD_POLLS_MAX = 12_000;

/**
 * Builds the previous release from the git history, against the packages installed in this checkout. The build
 * is cached in `dist/released`. Callers declare `requires("history")`.
 * @param root - the checkout, for a caller that runs from `dist`
 * @returns the path of its `nornicd` entry point
 */
export async function buildReleased(root: string = ROOT): Promise<string> {
  const folder = path.join(root, "dist/released", PREVIOUS_RELEASE);
  mkdirSync(path.dirname(folder), { recursive: true });
  const tryLock = async () => takeKernelLock(`${folder}.lock`);
  const lock = await until("another process has built the release", tryLock, BUILD_POLLS_MAX);
  try {
    if (!existsSync(folder)) await buildInto(folder, root);
  } finally {
    lock.release();
  }
  return path.join(folder, "dist/cmd/nornicd/main.js");
}

/** Imports an entry point of the previous release. */
export async function importReleased<Module>(entry: "index" | "sqlite"): Promise<Module> {
  return import(new URL(`../../lib/${entry}.js`, pathToFileURL(await buildReleased())).href);
}

/**
 * Imports a module of this checkout whose own imports are resolved in the sources of the previous
 * release, for internals that its bundles do not export. Callers declare `requires("history")`.
 * @param file - relative to the checkout
 */
export async function importFromReleased<Module>(file: string): Promise<Module> {
  const contents = readFileSync(path.join(ROOT, file), "utf8");
  const name = `${PREVIOUS_RELEASE}-${hash("sha256", contents, "hex").slice(0, 12)}`;
  const bundled = path.join(ROOT, "dist/released", `${name}.mjs`);
  if (!existsSync(bundled)) {
    mkdirSync(path.dirname(bundled), { recursive: true });
    const staging = mkdtempSync(`${bundled}-`);
    try {
      extract(ROOT, staging);
      const outfile = path.join(staging, "bundled.mjs");
      const resolveDir = path.join(staging, path.dirname(file));
      const { build } = await import("esbuild");
      await build({
        absWorkingDir: staging,
        stdin: { contents, resolveDir, loader: "ts" },
        outfile,
        bundle: true,
        packages: "external",
        format: "esm",
        platform: "node",
      });
      renameSync(outfile, bundled);
    } finally {
      rmSync(staging, { recursive: true, force: true });
    }
  }
  return import(pathToFileURL(bundled).href);
}

function extract(root: string, folder: string): void {
  const input = execFileSync("git", ["-C", root, "archive", PREVIOUS_RELEASE], {
    maxBuffer: 2 ** 28,
  });
  execFileSync("tar", ["-x", "-C", folder], { input });
}

async function buildInto(folder: string, root: string): Promise<void> {
  const staging = mkdtempSync(`${folder}-`);
  try {
    extract(root, staging);
    symlinkSync(path.join(root, "node_modules"), path.join(staging, "node_modules"));
    await bundle(staging);
    // Linters and test runners must not find a second set of sources and configuration files.
    for (const name of readdirSync(staging))
      if (name !== "dist" && name !== "package.json")
        rmSync(path.join(staging, name), { recursive: true });
    renameSync(staging, folder);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Runs the bundler of a copy of the sources. */
export async function bundle(cwd: string): Promise<void> {
  const script = 'import("./tools/bundle.mjs").then(({ bundle }) => bundle(process.cwd()))';
  await promisify(execFile)(process.execPath, ["--eval", script], { cwd });
}
