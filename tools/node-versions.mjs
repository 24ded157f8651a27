// Installs other versions of Node.js and npm from the npm registry.
import { existsSync, mkdirSync } from "node:fs";
import path from "node:path";
import { run } from "./programs.mjs";

export const RUNNING = process.versions.node.split(".")[0];

/** Installs a package from the registry, once. @returns its directory */
function fetchTool(name, version, scratch) {
  const folder = path.join(scratch, `${name}-${version}`);
  if (!existsSync(folder)) {
    mkdirSync(folder);
    run("npm", ["install", "--no-audit", "--no-fund", "--prefix", folder, `${name}@${version}`]);
  }
  return path.join(folder, "node_modules", name);
}

/** Selects a version of Node with its headers and, from Node 22, npm 12. */
export function environmentOf(version, scratch) {
  const own = path.resolve(process.execPath, "../..");
  const name = `node-${process.platform === "win32" ? "win" : process.platform}-${process.arch}`;
  const isOwn = version === RUNNING && existsSync(path.join(own, "include/node/node.h"));
  const node = isOwn ? own : fetchTool(name, version, scratch);
  const npm = Number.parseInt(version, 10) >= 22 ? "12" : "11";
  const folders = [path.join(fetchTool("npm", npm, scratch), "../.bin"), path.join(node, "bin")];
  return {
    ...process.env,
    PATH: [...folders, process.env.PATH].join(path.delimiter),
    npm_config_nodedir: node,
  };
}

export function versionsIn(inFolder) {
  const output = (program, ...args) => run(program, args, inFolder).stdout.trim();
  const sqlite = output("node", "-p", 'require("better-sqlite3/package.json").version');
  return `node ${output("node", "-v")}, npm ${output("npm", "-v")}, better-sqlite3 ${sqlite}`;
}
