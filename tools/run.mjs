// The entry point of every npm script: installs and builds if needed, then runs the command.
// usage: node tools/run.mjs COMMAND [arguments]
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { check } from "./check.mjs";
import { CHECK_STEPS, laneOf, releaseSteps } from "./check-steps.mjs";
import { writeDriverTypes } from "./driver-types.mjs";
import { copiedTypesWithNotice } from "./licenses.mjs";
import { npmCommand, toolScript } from "./programs.mjs";
import { keepPublicDeclarations, useJavaScriptSpecifiers } from "./public-declarations.mjs";
import { temporaryCheckout } from "./temporary-checkout.mjs";
import { budgetExcess, recordedTimes, timesCommand } from "./test-times.mjs";

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), "..");
const at = (...parts) => path.join(root, ...parts);

/** Runs a program with its output redirected to standard error, to keep standard output clean. */
function runQuietly(program, args) {
  const result = spawnSync(program, args, { cwd: root, stdio: ["ignore", 2, 2] });
  if (result.status !== 0) {
    process.stderr.write(
      `${program} ${args.join(" ")} failed (${result.status ?? result.error})\n`,
    );
    process.exit(1);
  }
}

function run(program, args, environment = {}) {
  const env = { ...process.env, ...environment };
  const result = spawnSync(program, args, { cwd: root, stdio: "inherit", env });
  if (result.status !== 0) process.exit(result.status ?? 1);
}

const modifiedMs = (file) => (existsSync(file) ? statSync(file).mtimeMs : 0);

function newestMs(directory) {
  let newest = 0;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const child = path.join(directory, entry.name);
    if (entry.isDirectory()) newest = Math.max(newest, newestMs(child));
    else if (/\.(tsx?|json|css|html|svg)$/.test(entry.name))
      newest = Math.max(newest, modifiedMs(child));
  }
  return newest;
}

/**
 * Also compares versions, because a checkout or rebase touches the lock file without changing them.
 */
function isInstalled() {
  const files = [at("package-lock.json"), at("node_modules/.package-lock.json")];
  if (!existsSync(files[1])) return false;
  if (modifiedMs(files[1]) >= modifiedMs(files[0])) return true;
  const [locked, installed] = files.map((file) => JSON.parse(readFileSync(file, "utf8")).packages);
  return Object.entries(locked).every(([folder, { version, optional }]) =>
    folder in installed ? installed[folder].version === version : folder === "" || optional,
  );
}

/** npm sets this when it installs from a git URL, in the clone that it is about to pack. */
const isGitInstall = process.env._PACOTE_NO_PREPARE_ !== undefined;

function install() {
  if (isInstalled()) return;
  process.stderr.write("Installing dependencies (the first time takes a minute or two) …\n");
  runQuietly(...npmCommand(["ci", "--no-audit", "--no-fund"]));
}

const BUILDERS = ["bundle", "build-library", "common-js", "load-on-demand", "merge-chunks"];
const BUILT = ["pkg", "cmd", "console", "examples", "test/contract", "test/harness"];

/** Rebuilds the bundles if a source is newer. Types are checked by `lint`, not here. */
async function build() {
  const sources = [
    ...BUILT.map((folder) => newestMs(at(folder))),
    ...BUILDERS.map((name) => modifiedMs(at(`tools/${name}.mjs`))),
    modifiedMs(at("package-lock.json")),
    modifiedMs(at("test/support/sqlite/driver-bundle.ts")),
  ];
  if (modifiedMs(at("dist/.built")) > Math.max(...sources)) return;
  process.stderr.write("Building …\n");
  const { bundle } = await import("./bundle.mjs");
  await bundle(root);
  writeFileSync(at("dist/.built"), "");
}

/** Emits the type declarations of the published entry points. Only packaging needs them. */
function buildTypes() {
  runQuietly(process.execPath, [toolScript(root, "tsc"), "-p", "tsconfig.build.json", "--noCheck"]);
  useJavaScriptSpecifiers(at("dist/types"));
  const folder = at("dist/types/pkg/storage/sqlite");
  const user = path.join(folder, "connection.d.ts");
  const text = readFileSync(user, "utf8");
  writeFileSync(user, text.replace('"better-sqlite3"', '"./better-sqlite3.cjs"'));
  writeFileSync(path.join(folder, "better-sqlite3.d.cts"), copiedTypesWithNotice(root));
  // The CommonJS entry point needs its own copy of the declarations.
  const testing = ["index", "start-test-server", "test-server", "simulate", "simulation"];
  for (const name of [...testing, "../../pkg/state-machine/definition"]) {
    const declared = at("dist/types/cmd/testing", name);
    const own = readFileSync(`${declared}.d.ts`, "utf8").replaceAll('.js"', '.cjs"');
    writeFileSync(`${declared}.d.cts`, own);
  }
  writeDriverTypes(at("dist/types/pkg/api"));
  const { exports } = JSON.parse(readFileSync(at("package.json"), "utf8"));
  const entries = Object.values(exports).flatMap((entry) => [
    entry.types,
    entry.require?.types,
    entry.default?.types,
  ]);
  keepPublicDeclarations(
    at("dist/types"),
    entries.flatMap((file) => (file ? at(file) : [])),
  );
}

/** Runs a program in this process, so that it receives the signals and sets the exit code. */
async function runProgram(file, args) {
  process.argv = [process.execPath, at(file), ...args];
  await import(pathToFileURL(at(file)).href);
}

const runTool = (name, args, environment) =>
  run(process.execPath, [toolScript(root, name), ...args], environment);
/** These tools keep most of what they allocate, so early garbage collections only cost time. */
const LARGE_HEAP = [
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
  "--initial-old-space-size=1536",
];
const analyze = (name, args) =>
  run(process.execPath, [...LARGE_HEAP, toolScript(root, name), ...args]);
const vitest = (...args) => runTool("vitest", ["run", ...args]);
const testLane = (lane, args) => runTool("vitest", ["run", ...args], { LANE: lane });

/** Tools that need a dependency are imported on demand, after the installation. */
const COMMANDS = {
  build: async () => {},
  pack: async () => buildTypes(),
  prepare: async () => {
    if (isGitInstall) buildTypes();
  },
  start: (args) => runProgram("dist/cmd/nornicd/main.js", args),
  cluster: (args) => runProgram("dist/cmd/nornic-replication/main.js", ["cluster", ...args]),
  nornicctl: (args) => runProgram("dist/cmd/nornicctl/main.js", args),
  "example:world": (args) => runProgram("dist/examples/world/main.js", args),
  test: async (args) => testLane(...laneOf(args)),
  slow: async (args) => testLane("slow", args),
  check: (args) => runSteps(CHECK_STEPS, args, "dist/check"),
  "release-check": (args) => {
    const isFull = args.includes("--full");
    const rest = args.filter((arg) => arg !== "--full");
    // Separate results, so that `--full --resume` does not count a short run.
    const results = `dist/release-check${isFull ? "-full" : ""}`;
    const openWorkspace = () => temporaryCheckout(root);
    const steps = releaseSteps(root, isFull, process.env.GITHUB_EVENT_NAME === "schedule");
    return runSteps(steps, rest, results, openWorkspace);
  },
  times: async (args) => {
    process.exitCode = timesCommand(root, args);
  },
  api: async () => {
    buildTypes();
    (await import("./api-pages.mjs")).writeApiPages(root);
  },
  coverage: async (args) => vitest("--coverage", ...args),
  format: async () => runTool("biome", ["check", "--write", "."]),
  lint: async () => {
    const excess = budgetExcess(recordedTimes(root));
    if (excess !== undefined) {
      process.stderr.write(`${excess}\n`);
      process.exit(1);
    }
    runTool("biome", ["ci", "."]);
    runTool("native-tsc", []);
    runTool("native-tsc", ["-p", "console"]);
    analyze("depcruise", ["pkg", "cmd", "console", "examples", "tools", "test/contract"]);
    analyze("knip", []);
  },
  package: async (args) => {
    run(process.execPath, [at("tools/check-package.mjs")]);
    if (args.length === 0) return;
    const { tryPackage } = await import("./try-package.mjs");
    process.exit(await tryPackage(root, args));
  },
  bench: (args) => runProgram("test/bench/main.ts", args),
  simulate: async (args) => runSimulation(args),
  scenario: async (args) => runScenarios(args),
  schedules: (args) => runProgram("test/support/schedules/main.ts", args),
  slowness: (args) => runProgram("test/simulation/slowness/main.ts", args),
  accidents: (args) => runProgram("test/simulation/accidents/main.ts", args),
  chaos: async (args) => vitest("--config", "vitest.chaos.config.ts", ...args),
};

async function runSteps(steps, args, results, openWorkspace) {
  process.exitCode = await check(steps, args, { root, results: at(results), openWorkspace });
}

/** usage: simulate [--seed N] [--count M] [test file filter] */
function runSimulation(args) {
  const environment = {};
  const rest = [];
  for (let at = 0; at < args.length; at += 1) {
    if (args[at] === "--seed") environment.SIM_SEED = args[++at];
    else if (args[at] === "--count") environment.SIM_COUNT = args[++at];
    else rest.push(args[at]);
  }
  runTool("vitest", ["run", "--project", "simulation", ...rest], environment);
}

/** usage: scenario [A | B | C | D | standalone | raft | modes | part of a suite's name] … */
function runScenarios(args) {
  const environment = { SCENARIO: args.join(" ") };
  // one-write.test.ts has no suite. Only the release check repeats the suites on other threads.
  const flags = ["--exclude", "**/one-write.test.ts", "--reporter", "verbose", "--passWithNoTests"];
  runTool("vitest", ["run", "--project", "scenario", ...flags], environment);
}

const [name, ...args] = process.argv.slice(2);
const command = Object.hasOwn(COMMANDS, name ?? "") ? COMMANDS[name] : undefined;
if (command === undefined) {
  process.stderr.write(`usage: node tools/run.mjs ${Object.keys(COMMANDS).join(" | ")}\n`);
  process.exit(64);
}
if (name === "prepare") {
  // `prepare` also runs in an installation without dev dependencies, where nothing can be built.
  if (!existsSync(at("node_modules/esbuild"))) process.exit(0);
  await build();
} else if (!["release-check", "times"].includes(name)) {
  // The release check installs and builds a copy instead, and `times` needs no build.
  install();
  await build();
}
await command(args);
