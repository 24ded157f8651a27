// Installs the package in an empty directory, and uses it there.
// usage: try-package [--from file|git|clone[,…]] [--modes MODE[,…]]
//                    [--tests FILTER] [--tutorial] [--frameworks] [--clients]
// The last three execute services in every mode, the recipes and the clients of docs/guides/failover.md
// instead of the usual programs.
// `git` and `clone` use the last commit; `clone` runs `npm start` and `npm test` in a fresh clone.
import { spawn } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { versionsIn, withLatestNpm } from "./latest-npm.mjs";
import { run, toolScript } from "./programs.mjs";
import { tryConsole } from "./try-console.mjs";
import { tryExamples, tryTrials } from "./try-examples.mjs";
import { MODES, tryFrontEnd } from "./try-front-end.mjs";
import { tryPrograms, tryTypes } from "./try-programs.mjs";
import { tryReadme, tryReadmeOnThreeNodes } from "./try-readme.mjs";

const SOURCES = ["file", "git", "clone"];
const FRAMEWORKS = ["jest@30", "next@16", "react@19", "react-dom@19", "pm2@7"];
/** Warnings and errors that an installation must not print. */
const INSTALL_PROBLEMS = /EBADENGINE|ERESOLVE|npm (error|ERR!)/;

/** @param root - the checkout @returns the exit code */
export async function tryPackage(root, args) {
  const options = readOptions(args);
  if (options === undefined) return 64;
  const scratch = mkdtempSync(path.join(tmpdir(), "nornic-package-"));
  try {
    const sources = {
      file: () => packedFile(root, scratch),
      git: () => `git+${pathToFileURL(root).href}`,
      clone: () => root,
    };
    const env = withLatestNpm(scratch);
    for (const kind of options.sourceKinds) {
      const source = sources[kind]();
      const cwd = path.join(scratch, `app-${kind}`);
      mkdirSync(cwd);
      if (kind === "clone") await tryClone(source, options.tests, { cwd, env });
      else {
        install(source, { cwd, env });
        await tryInstallation(root, options, { cwd, env });
      }
      process.stdout.write(`${versionsIn({ cwd, env })}, from ${kind}: ok\n`);
    }
    return 0;
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return 1;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function tryInstallation(root, { pages, clients, modes }, inFolder) {
  if (clients) tryClients(root, inFolder);
  if (pages.length > 0) tryPages(root, pages, inFolder);
  if (clients || pages.length > 0) return;
  tryTypes(root, inFolder);
  await tryInstalled(root, modes, inFolder);
}

/** A network namespace frees the pages' ports, and keeps the frameworks from calling home. */
function tryPages(root, pages, { cwd, env }) {
  if (pages.includes("frameworks"))
    run("npm", ["install", "--no-audit", "--no-fund", "--ignore-scripts", ...FRAMEWORKS], {
      cwd,
      env,
    });
  const isolated = ["--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const vitest = [toolScript(root, "vitest"), "run", "--config", "vitest.installed.config.ts"];
  run("unshare", [...isolated, process.execPath, ...vitest, ...pages], {
    cwd: root,
    env: { ...env, INSTALLED_PROJECT: cwd, npm_config_update_notifier: "false" },
    stdio: "inherit",
  });
}

/** Runs the documented clients and proxies against installed nodes that fail. Needs root. */
function tryClients(root, { cwd, env }) {
  const vitest = [toolScript(root, "vitest"), "run", "--config", "vitest.chaos.config.ts"];
  run(process.execPath, [...vitest, "test/chaos/clients.test.ts"], {
    cwd: root,
    env: { ...env, INSTALLED_PROJECT: cwd, TEST_REQUIRE: "all" },
    stdio: "inherit",
  });
}

function readOptions(args) {
  const from = { type: "string", default: SOURCES[0] };
  const modes = { type: "string", default: MODES.join() };
  const tests = { type: "string", multiple: true, default: [] };
  const clients = { type: "boolean" };
  const pages = { tutorial: { type: "boolean" }, frameworks: { type: "boolean" } };
  try {
    const { values } = parseArgs({
      args,
      options: { from, modes, tests, clients, ...pages },
    });
    const listOf = (name, known) => {
      const list = values[name].split(",");
      if (list.every((item) => known.includes(item))) return list;
      throw new Error(`--${name}: expected ${known.join(" or ")}; got ${values[name]}`);
    };
    return {
      pages: Object.keys(pages).filter((name) => values[name]),
      clients: values.clients,
      tests: values.tests,
      sourceKinds: listOf("from", SOURCES),
      modes: listOf("modes", MODES),
    };
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return undefined;
  }
}

function packedFile(root, folder) {
  const args = ["pack", "--json", "--ignore-scripts", "--pack-destination", folder];
  const { stdout } = run("npm", args, { cwd: root });
  return path.join(folder, Object.values(JSON.parse(stdout))[0].filename);
}

function install(source, inFolder) {
  writeFileSync(path.join(inFolder.cwd, "package.json"), '{ "name": "app", "private": true }\n');
  const flags = source.startsWith("git+") ? ["--allow-git=root"] : [];
  const installed = run("npm", ["install", "--no-audit", "--no-fund", ...flags, source], inFolder);
  const output = installed.stdout + installed.stderr;
  if (INSTALL_PROBLEMS.test(output)) throw new Error(`npm install reported a problem:\n${output}`);
}

async function tryInstalled(root, modes, inFolder) {
  const { cwd: folder, env } = inFolder;
  const program = path.join(folder, "server.mjs");
  copyFileSync(path.join(root, "examples/front-end/server.mjs"), program);
  const nornicd = path.join(folder, "node_modules/nornic-replication/dist/cmd/nornicd/main.js");
  for (const mode of modes) await tryFrontEnd(mode, { program, nornicd, folder, env });
  await tryReadmeOnThreeNodes(root, nornicd, inFolder);
  await tryPrograms(root, inFolder);
  await tryServer(["npx", "--no-install", "nornicd"], root, inFolder);
  await tryTrials(root, inFolder);
  await tryExamples(root, inFolder);
}

async function tryClone(root, tests, inFolder) {
  run("git", ["clone", "--quiet", root, "."], inFolder);
  await tryServer(["npm", "start", "--silent"], root, inFolder);
  run("npm", ["test", "--", ...tests], { ...inFolder, stdio: "inherit" });
}

/**
 * Checks that the server responds, serves the console and the README's programs, and exits on a
 * SIGINT to its process group, as from Ctrl-C.
 */
async function tryServer([program, ...args], root, { cwd, env }) {
  const settings = {
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    NORNICDB_BOLT_ADDR: "127.0.0.1:0",
    NORNICDB_DATA_DIR: "./data/served",
  };
  const child = spawn(program, args, {
    cwd,
    env: { ...env, ...settings },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  const log = text(child.stderr);
  const ended = new Promise((resolve) =>
    child.once("close", (code, signal) => resolve(signal ?? code)),
  );
  const first = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next();
  if (first.done) throw new Error(`the server did not start:\n${await log}`);
  try {
    const { http, bolt } = JSON.parse(first.value);
    const { status } = await fetch(`${http}/readyz`);
    if (status !== 200) throw new Error(`GET /readyz: ${status}`);
    await tryConsole(http);
    tryReadme(root, new URL(bolt).host, { cwd, env });
  } finally {
    process.kill(-child.pid, "SIGINT");
  }
  const how = await ended;
  if (how !== 0 && how !== "SIGINT")
    throw new Error(`the server exited with ${how}:\n${await log}`);
}
