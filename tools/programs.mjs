// Starts npm and the development tools without a shell. On Windows `npm` and the files in
// `node_modules/.bin` are batch files, which `spawn` rejects; their scripts run everywhere.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";

/**
 * @param {readonly string[]} args
 * @param {Pick<NodeJS.Process, "platform" | "execPath" | "env">} host
 * @returns {[program: string, args: string[]]}
 */
export function npmCommand(args, { platform, execPath, env } = process) {
  if (platform !== "win32") return ["npm", [...args]];
  // yarn and pnpm set this variable to their own scripts.
  const script = env.npm_execpath?.endsWith("npm-cli.js")
    ? env.npm_execpath
    : path.win32.join(path.win32.dirname(execPath), "node_modules/npm/bin/npm-cli.js");
  return [execPath, [script, ...args]];
}

/** TypeScript 7 checks much faster. Version 5 has the API that tests and tools call. */
const PACKAGES = {
  "native-tsc": "typescript-native",
  biome: "@biomejs/biome",
  depcruise: "dependency-cruiser",
  tsc: "typescript",
};

/**
 * @param {string} root - of the checkout
 * @param {string} name - as in `node_modules/.bin`
 * @returns {string} the script to run with Node
 */
export function toolScript(root, name) {
  const folder = path.join(root, "node_modules", PACKAGES[name] ?? name);
  const { bin } = JSON.parse(readFileSync(path.join(folder, "package.json"), "utf8"));
  return path.join(folder, bin[name.replace("native-", "")]);
}

/** @returns the program's output @throws Error with that output if it fails */
export function run(program, args, options) {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    encoding: "utf8",
    maxBuffer: Number.POSITIVE_INFINITY,
    ...options,
  });
  if (status === 0) return { stdout, stderr };
  const output = error?.message ?? `${stdout ?? ""}${stderr ?? ""}`;
  throw new Error(`${program} ${args.join(" ")} exited with ${status}:\n${output}`);
}
