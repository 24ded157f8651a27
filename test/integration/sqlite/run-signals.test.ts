/** Each signal reaches the application once, whatever wraps it. */

import { chmodSync, readFileSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { LAUNCHER, NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { isRunning, Machine, Program } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";

/** Prints each signal, and needs some time to stop. Its child dies of any signal. */
const APP = `require("better-sqlite3")("app.db").exec("CREATE TABLE IF NOT EXISTS t (v)");
  const child = require("child_process").spawn("sleep", ["600"], { stdio: process.argv[2] });
  for (const signal of ["SIGHUP", "SIGUSR2", "SIGTERM", "SIGINT"])
    process.on(signal, () => console.log("got", signal));
  for (const signal of ["SIGTERM", "SIGINT"])
    process.once(signal, () => setTimeout(() => { console.log("drained"); process.exit(0); }, 400));
  setInterval(() => {}, 1000);
  // A terminal would get numbers in colour.
  console.log("pids " + process.pid + " " + child.pid);`;
const FILES = {
  "app.cjs": APP,
  "package.json": JSON.stringify({
    scripts: { start: "node app.cjs", direct: "exec node app.cjs" },
  }),
  "wrapper.cjs": `require("child_process").spawn("node", ["app.cjs"], { stdio: "inherit" });`,
};
const QUIET = { npm_config_update_notifier: "false" };

async function pidsOf(program: Program): Promise<number[]> {
  await program.prints("pids ");
  return /pids (\d+) (\d+)/.exec(program.lines.join("\n"))!.slice(1).map(Number);
}

const isStopped = (pid: number) => /\) T /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));

it.for([
  ["directly", ["node", "app.cjs"]],
  ["below a shell", ["sh", "-c", "node app.cjs; exit $?"]],
  ["as a daemon", ["sh", "-c", "setsid node app.cjs; exit $?"]],
] as const)("sends one SIGTERM to a replaced application that runs %s", async ([, command]) => {
  const machine = new Machine({}, FILES);
  const run = machine.run(command);
  await run.prints("pids");
  machine.write("app.cjs", `console.error("successor"); process.stdin.resume();`);
  // The child of a daemon would outlive the test.
  process.kill((await pidsOf(run))[1]);
  new Database(machine.at("new.db")).exec("CREATE TABLE t (v)").close();
  expect(await machine.node([NORNICCTL, "sqlite", "import", "new.db", "--yes"]).exited).toBe(0);
  await run.prints("successor");
  run.child.stdin.end();
  expect(await run.exited).toBe(0);
  expect(run.lines.slice(1)).toEqual(["got SIGTERM", "drained"]);
});

it.for([
  ["a shell and npm", ["sh", "-c", "npm start; exit $?"]],
  ["npm without its shell", ["sh", "-c", "npm run direct; exit $?"]],
  [
    "bash with an EXIT trap, and a pipe",
    ["bash", "-c", "trap : EXIT; node app.cjs > >(trap '' TERM; cat) & wait"],
  ],
  ["a Node.js wrapper", ["node", "wrapper.cjs"]],
] as const)("forwards signals to the application below %s", async ([, command]) => {
  const run = new Machine(QUIET, FILES).run(command);
  const pids = await pidsOf(run);
  for (const signal of ["SIGHUP", "SIGUSR2"] as const) {
    run.child.kill(signal);
    await run.prints(`got ${signal}`);
  }
  expect(pids.map(isRunning)).toEqual([true, true]);
  expect(await run.signal("SIGTERM")).toBe(0);
  expect(run.printed("got")).toEqual(["SIGHUP", "SIGUSR2", "SIGTERM"]);
  expect(run.lines.at(-1)).toBe("drained");
  expect(run.err).not.toContain("application_failed");
});

it("leaves a signal to a shell that traps it", async () => {
  const script = `trap "echo trapped" HUP; node app.cjs & wait; wait`;
  const run = new Machine({}, FILES).run(["sh", "-c", script]);
  await run.prints("pids");
  run.child.kill("SIGHUP");
  await run.prints("trapped");
  expect(run.printed("got")).toEqual([]);
});

it("stops when npx is stopped", async () => {
  const machine = new Machine({}, FILES);
  machine.write("node_modules/.bin/nornic-replication", `#!/bin/sh\nexec node ${LAUNCHER} "$@"`);
  chmodSync(machine.at("node_modules/.bin/nornic-replication"), 0o755);
  const command = "npx --offline --no nornic-replication run -- node app.cjs".split(" ");
  const npx = new Program(command, machine.directory, QUIET);
  await npx.prints("pids");
  await npx.signal("SIGTERM");
  expect(npx.lines.slice(-2)).toEqual(["got SIGTERM", "drained"]);
});

it("ends the processes of --once when it is killed", async () => {
  const machine = new Machine({}, FILES);
  await machine.run(["sh", "-c", "echo ready; sleep 600"]).prints("ready");
  // The processes are killed one by one, so the child must hold the output open too.
  const once = machine.once(["sh", "-c", "node app.cjs inherit; exit $?"]);
  const pids = await pidsOf(once);
  await once.signal("SIGKILL");
  expect(pids.filter(isRunning)).toEqual([]);
});

it.for(["run --once", "run"])(
  "%s obeys the job control of a terminal",
  requires("script"),
  async (run) => {
    const machine = new Machine({}, FILES);
    if (run !== "run") await machine.run(["sh", "-c", "echo ready; sleep 600"]).prints("ready");
    const shell = ["script", "-qfc", "bash --norc -i", "/dev/null"];
    const terminal = new Program(shell, machine.directory, { HISTFILE: "/dev/null" });
    const type = (text: string) => terminal.child.stdin.write(text);
    // With job control, a shell gives its child another group, as tini does.
    const command = run === "run" ? `bash -c 'set -m; node app.cjs & wait -f $!'` : "node app.cjs";
    type(`node ${LAUNCHER} ${run} -- ${command}\n`);
    const pids = await pidsOf(terminal);
    type("\x1a");
    await terminal.prints("Stopped");
    await until("the command is suspended", async () => pids.every(isStopped));
    type("fg\n");
    await until("the command continues", async () => !pids.some(isStopped));
    if (run === "run") return;
    type("\x03");
    await terminal.prints("drained");
    expect(terminal.lines.join().match(/got SIG\w+/g)).toEqual(["got SIGINT"]);
  },
);
