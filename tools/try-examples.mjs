// Runs the commands of examples/README.md and of the README's trials against an installation.
//
// In a section, the last `sh` block must print the `text` block, in which `…` matches anything. An
// earlier `sh` block is a server, which runs until then. Only the ports are changed, and
// `npm install` links the checkout's copy of a package.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { freePorts } from "../cmd/testing/launcher/index.ts";
import { link } from "./try-programs.mjs";

const PACKAGE = "node_modules/nornic-replication";
const PORTS = [8080, 8081, 7474, 7475, 7476, 7687, 7697, 7688, 7689, 7690];
const LAUNCHER = "nornic-replication cluster";
/** What a server prints when it is ready, if it opens its ports before that. */
const READY_LINES = [
  [LAUNCHER, "the cluster is ready"],
  ["npx nornicd", '"http":'],
  ["examples/files", "listening on"],
];
/** Detects a hang only. */
const TIMEOUT_MS = 120_000;

const blocksOf = (markdown, language) =>
  [...markdown.matchAll(/^```(\w*)\n(.*?)^```/gms)]
    .filter((block) => block[1] === language)
    .map((block) => block[2]);

/** Spells out the default ports of a server, so that they can be replaced. */
function withExplicitPorts(command) {
  if (command.includes("npx nornicd"))
    return `export NORNICDB_HTTP_ADDR=127.0.0.1:7474 NORNICDB_BOLT_ADDR=127.0.0.1:7687\n${command}`;
  const flags = command.includes("multi_region")
    ? "--bolt-port 7687,7697 --http-port 7474,7475 --cluster-port 7688,7689"
    : "--http-port 7474,7475,7476 --cluster-port 7688,7689,7690";
  return command.replace(LAUNCHER, `$& ${flags}`);
}

async function isListening(port) {
  const socket = connect(port, "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

/** Starts a server, calls `use` once it listens on `ports`, and then stops it as Ctrl-C does. */
async function withServer(command, ports, inFolder, use) {
  const child = spawn("bash", ["-ec", command], { ...inFolder, detached: true });
  const closed = once(child, "close");
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk) => {
      output += chunk;
    });
  const isReady = async () =>
    READY_LINES.every(([server, line]) => !command.includes(server) || output.includes(line)) &&
    (await Promise.all(ports.map(isListening))).every(Boolean);
  try {
    const deadline = AbortSignal.timeout(TIMEOUT_MS);
    while (!(await isReady())) {
      assert(isRunning() && !deadline.aborted, "the server did not start");
      await sleep(100);
    }
    if (command.includes(" --port ") && command.includes(LAUNCHER))
      assert(output.includes(`n1 PORT=${ports[0]}\n`), "the launcher must print each PORT");
    await use();
  } catch (error) {
    throw new Error(`${error.message}\n${command}${output}`);
  } finally {
    if (isRunning()) process.kill(-child.pid, "SIGINT");
    await closed;
  }
}

async function trySection(root, markdown, prelude, inFolder) {
  const free = await freePorts(PORTS.length);
  const prepare = (commands) =>
    (prelude + commands)
      .replace(/\b\d{4}\b/g, (port) => free[PORTS.indexOf(Number(port))] ?? port)
      .replace(/^npm install (.*)$/gm, (_, names) => {
        if (!names.endsWith(".tgz"))
          for (const name of names.split(" ")) link(root, name, inFolder.cwd);
        return "";
      });
  const [last, server] = blocksOf(markdown, "sh").reverse();
  const client = prepare(last);
  const [shown] = blocksOf(markdown, "text");
  const pattern = shown
    .trim()
    .replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")
    .replaceAll("…", ".*");
  const runClient = async () => {
    const options = { ...inFolder, timeout: TIMEOUT_MS };
    const { stdout } = await promisify(execFile)("bash", ["-ec", client], options);
    assert.match(stdout.trim(), new RegExp(`^${pattern}$`, "s"));
  };
  if (server === undefined) return runClient();
  const ports = [...client.matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port]) => Number(port));
  await withServer(prepare(withExplicitPorts(server)), ports, inFolder, runClient);
}

const sectionsOf = (file) => readFileSync(file, "utf8").split(/^## /m);

/** Runs the trials in order in one empty directory, as a reader does. */
export async function tryTrials(root, { cwd: installation, env }) {
  const cwd = mkdtempSync(path.join(installation, "trials-"));
  symlinkSync(path.join(installation, "node_modules"), path.join(cwd, "node_modules"), "junction");
  const sections = sectionsOf(path.join(cwd, PACKAGE, "README.md"));
  const trials = sections.filter((section) => section.startsWith("Try "));
  assert.equal(trials.length, 3, "the title of each trial must begin with Try");
  for (const trial of trials) await trySection(root, trial, "", { cwd, env });
}

/** @param root - the checkout @param inFolder - the `cwd` and `env` of the installation */
export async function tryExamples(root, inFolder) {
  const installed = (file) => path.join(inFolder.cwd, PACKAGE, file);
  const [introduction, ...sections] = sectionsOf(installed("examples/README.md"));
  // The deployment guide describes deploy/, and its test runs the programs there.
  const programs = readdirSync(installed("examples"), { recursive: true })
    .filter((file) => /\.(ts|mjs)$/.test(file) && !file.startsWith("deploy"))
    .map((file) => path.dirname(file));
  const titles = sections.map((section) => section.split("\n")[0]);
  assert.deepEqual(new Set(titles), new Set(programs), "each example needs a section");
  for (const section of sections)
    await trySection(root, section, blocksOf(introduction, "sh")[0], inFolder);
}
