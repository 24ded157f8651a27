// Installs the latest major version of npm, which is stricter than the one that Node.js bundles.
import path from "node:path";
import { run } from "./programs.mjs";

/** @returns an environment whose `PATH` begins with that npm and the running Node.js */
export function withLatestNpm(scratch) {
  const folder = path.join(scratch, "npm");
  run("npm", ["install", "--no-audit", "--no-fund", "--prefix", folder, "npm@12"]);
  const folders = [path.join(folder, "node_modules/.bin"), path.dirname(process.execPath)];
  return { ...process.env, PATH: [...folders, process.env.PATH].join(path.delimiter) };
}

export function versionsIn(inFolder) {
  const output = (program, ...args) => run(program, args, inFolder).stdout.trim();
  const sqlite = output("node", "-p", 'require("better-sqlite3/package.json").version');
  return `node ${output("node", "-v")}, npm ${output("npm", "-v")}, better-sqlite3 ${sqlite}`;
}
