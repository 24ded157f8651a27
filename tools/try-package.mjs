// Installs the package in an empty directory under a given version of Node, and uses it there.
// usage: try-package [--node VERSION[,VERSION…]] [--from file|git[,…]]
import { spawn, spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { tryConsole } from "./try-console.mjs";
import { MODES, tryFrontEnd } from "./try-front-end.mjs";

const SOURCES = ["file", "git"];
const RUNNING = process.versions.node.split(".")[0];
/** Warnings and errors that an installation must not print. */
const INSTALL_PROBLEMS = /EBADENGINE|ERESOLVE|npm (error|ERR!)/;

/** The README's example, as a module, in CommonJS, and in TypeScript under `strict`. */
const USE = `const graph = await openGraph({ dataDir: "./data-" + process.argv[2] });
await graph.put("ada", { labels: ["Person"], properties: { name: "Ada" } });
const { records } = await graph.query("MATCH (p:Person) RETURN p.name AS name");
await graph.close();
console.log(JSON.stringify(records));
`;
/** A state machine on one node, then in the simulator. */
const MACHINE = `const machine = defineStateMachine({
  initial: () => ({ names: [] }),
  apply: (state, name) => void state.names.push({ name }),
});
await simulate({ machine, command: () => "Grace", seeds: 1, commands: 10 });
const env = { NORNICDB_DATA_DIR: "./machine-" + process.argv[2] };
const node = await openStateMachine(machine, loadConfig({ env }).config);
await node.apply("Ada");
console.log(await node.read((state) => JSON.stringify(state.names)));
await node.close();
`;
const MACHINE_NAMES = "{ defineStateMachine, loadConfig, openStateMachine }";
const PROGRAMS = {
  "machine.mjs": `import ${MACHINE_NAMES} from "nornic-replication";\nimport { simulate } from "nornic-replication/testing";\n${MACHINE}`,
  "machine.cjs": `const ${MACHINE_NAMES} = require("nornic-replication");\nconst { simulate } = require("nornic-replication/testing");\n(async () => {\n${MACHINE}})();\n`,
  "app.mjs": `import { openGraph } from "nornic-replication";\n${USE}`,
  "app.cjs": `const { openGraph } = require("nornic-replication");\n(async () => {\n${USE}})();\n`,
};
const ENTRIES = ["", "/storage", "/testing"];
const IMPORTS = ENTRIES.map((entry, at) => `import * as e${at} from "nornic-replication${entry}";`);
const TYPED = `${IMPORTS.join("\n")}
export const all = [${ENTRIES.map((_, at) => `e${at}`)}];
export async function names(): Promise<string[]> {
  const graph = await e0.openGraph({ dataDir: "./data" });
  const { records } = await graph.query<{ name: string }>("MATCH (p) RETURN p.name AS name");
  await graph.close();
  return records.map(({ name }) => name);
}
const machine = e0.defineStateMachine({
  initial: () => ({ total: 0 }),
  apply: (state, amount: number) => (state.total += amount),
});
export async function total(config: e0.Config): Promise<number> {
  await e2.simulate({ machine, command: (random) => random.between(1, 9), invariant: (state) => state.total > 0 });
  // @ts-expect-error: commands are numbers
  await e2.simulate({ machine, command: () => "1" });
  return (await (await e0.openStateMachine(machine, config)).apply(1)).result;
}
`;
const TYPESCRIPT = {
  "typed.mts": TYPED,
  "typed.cts": TYPED,
  "tsconfig.json": JSON.stringify({
    compilerOptions: {
      strict: true,
      target: "es2023",
      module: "nodenext",
      types: ["node"],
      noEmit: true,
    },
    files: ["typed.mts", "typed.cts"],
  }),
};

/** @param root - the checkout @returns the exit code */
export async function tryPackage(root, args) {
  const options = readOptions(args);
  if (options === undefined) return 64;
  const scratch = mkdtempSync(path.join(tmpdir(), "nornic-package-"));
  const compiled = new CompiledModules(root, scratch);
  try {
    const sources = {
      file: () => packedFile(root, scratch),
      git: () => `git+${pathToFileURL(root).href}`,
    };
    for (const kind of options.sourceKinds) {
      const source = sources[kind]();
      for (const version of options.versions) {
        const node = nodeOf(version, scratch);
        const folder = path.join(scratch, `app-${kind}-${version}`);
        await useIn(folder, { root, node, source, compiled });
        process.stdout.write(`node ${version}, installed from ${kind}: ok\n`);
      }
    }
    return 0;
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return 1;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

function readOptions(args) {
  const node = { type: "string", default: RUNNING };
  const from = { type: "string", default: SOURCES[0] };
  try {
    const { values } = parseArgs({ args, options: { node, from } });
    const [versions, sourceKinds] = [values.node.split(","), values.from.split(",")];
    const unknown = sourceKinds.find((kind) => !SOURCES.includes(kind));
    if (unknown === undefined) return { versions, sourceKinds };
    throw new Error(`--from: expected ${SOURCES.join(" or ")}; got ${unknown}`);
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return undefined;
  }
}

/** @returns the program's output @throws Error with that output if it fails */
function run(program, args, options) {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    encoding: "utf8",
    ...options,
  });
  if (status === 0) return { stdout, stderr };
  const output = error?.message ?? `${stdout}${stderr}`;
  throw new Error(`${program} ${args.join(" ")} exited with ${status}:\n${output}`);
}

function packedFile(root, folder) {
  const args = ["pack", "--json", "--ignore-scripts", "--pack-destination", folder];
  const { stdout } = run("npm", args, { cwd: root });
  return path.join(folder, JSON.parse(stdout)[0].filename);
}

/**
 * The installation directory of a Node version, with its binary and the headers for native modules.
 */
function nodeOf(version, scratch) {
  const own = path.resolve(process.execPath, "../..");
  if (version === RUNNING && existsSync(path.join(own, "include/node/node.h"))) return own;
  const folder = path.join(scratch, `node-${version}`);
  const name = `node-${process.platform === "win32" ? "win" : process.platform}-${process.arch}`;
  const home = path.join(folder, "node_modules", name);
  if (!existsSync(home)) {
    mkdirSync(folder, { recursive: true });
    run("npm", ["install", "--no-audit", "--no-fund", "--prefix", folder, `${name}@${version}`]);
  }
  return home;
}

/**
 * Caches builds of better-sqlite3, which takes minutes to compile when no prebuilt binary can be
 * downloaded. Its installer finds the cache through `.prebuild-installrc`.
 */
class CompiledModules {
  /** The variables that point npm and the installer to their configuration. */
  env;
  #folder;

  constructor(root, home) {
    this.#folder = path.join(root, "node_modules/.cache/better-sqlite3");
    mkdirSync(this.#folder, { recursive: true });
    const settings = JSON.stringify({ "local-prebuilds": this.#folder });
    writeFileSync(path.join(home, ".prebuild-installrc"), settings);
    const setting = (name) => run("npm", ["config", "get", name], {}).stdout.trim();
    this.env = {
      HOME: home,
      npm_config_userconfig: setting("userconfig"),
      npm_config_cache: setting("cache"),
    };
    this.keep(root, process.versions.modules);
  }

  /** @param abi - the Node ABI version that the module was compiled for */
  keep(folder, abi) {
    const from = path.join(folder, "node_modules/better-sqlite3");
    const { version } = JSON.parse(readFileSync(path.join(from, "package.json"), "utf8"));
    const name = `better-sqlite3-v${version}-node-v${abi}-${process.platform}-${process.arch}.tar.gz`;
    const file = path.join(this.#folder, name);
    // Version 13 ships its binaries, so there is nothing to cache.
    if (existsSync(file) || !version.startsWith("12.")) return;
    run("tar", ["-czf", file, "-C", from, "build/Release/better_sqlite3.node"], {});
  }
}

async function useIn(folder, { root, node, source, compiled }) {
  mkdirSync(folder);
  const env = {
    ...process.env,
    ...compiled.env,
    PATH: `${path.join(node, "bin")}${path.delimiter}${process.env.PATH}`,
    npm_config_nodedir: node,
  };
  const inFolder = { cwd: folder, env };
  writeFileSync(path.join(folder, "package.json"), '{ "name": "app", "private": true }\n');
  const installed = run("npm", ["install", "--no-audit", "--no-fund", source], inFolder);
  const output = installed.stdout + installed.stderr;
  if (INSTALL_PROBLEMS.test(output)) throw new Error(`npm install reported a problem:\n${output}`);
  compiled.keep(folder, run("node", ["-p", "process.versions.modules"], inFolder).stdout.trim());

  for (const [file, text] of Object.entries({ ...PROGRAMS, ...TYPESCRIPT })) {
    writeFileSync(path.join(folder, file), text);
  }
  for (const file of Object.keys(PROGRAMS)) {
    const { stdout } = run("node", [file, path.extname(file)], inFolder);
    if (stdout !== '[{"name":"Ada"}]\n') throw new Error(`${file} printed ${stdout}`);
  }
  mkdirSync(path.join(folder, "node_modules/@types"), { recursive: true });
  const types = "node_modules/@types/node";
  symlinkSync(path.join(root, types), path.join(folder, types), "junction");
  run("node", [path.join(root, "node_modules/typescript/bin/tsc"), "-p", "."], inFolder);
  await serveIn(folder, env);

  const program = path.join(folder, "server.mjs");
  copyFileSync(path.join(root, "examples/front-end/server.mjs"), program);
  const nornicd = path.join(folder, "node_modules/nornic-replication/dist/cmd/nornicd/main.js");
  for (const mode of MODES) await tryFrontEnd(mode, { program, nornicd, folder, env });
}

/**
 * Checks that `npx nornicd` responds and serves the console, and exits on a SIGINT to its process
 * group, as from Ctrl-C.
 */
async function serveIn(folder, env) {
  const settings = { NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ADDR: "127.0.0.1:0" };
  const child = spawn("npx", ["--no-install", "nornicd", "--data-dir", "./served"], {
    cwd: folder,
    env: { ...env, ...settings },
    stdio: ["ignore", "pipe", "ignore"],
    detached: true,
  });
  const ended = new Promise((resolve) =>
    child.once("close", (code, signal) => resolve(signal ?? code)),
  );
  for await (const line of createInterface({ input: child.stdout })) {
    const { http } = JSON.parse(line);
    const { status } = await fetch(`${http}/readyz`);
    if (status !== 200) throw new Error(`GET /readyz: ${status}`);
    await tryConsole(http);
    break;
  }
  child.stdout.resume();
  process.kill(-child.pid, "SIGINT");
  const how = await ended;
  if (how !== 0 && how !== "SIGINT") throw new Error(`npx nornicd exited with ${how}`);
}
