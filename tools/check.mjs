// Runs every check that main must pass, and continues after a failure. Ends with the result of each
// step, the failed tests, and the line `N passed, N failed, N skipped`.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { npmCommand } from "./programs.mjs";

/** npm commands, run in order. The test commands are those of the README and of docs/contributing.md. */
const STEPS = [
  { name: "lint", command: "run lint" },
  { name: "quick tests", command: "test", flags: ["--project=!simulation"] },
  { name: "slow tests", command: "run test:slow", flags: ["--project=!simulation"] },
  { name: "package", command: "run package -- --from file" },
];

/**
 * Simulations use virtual time, so they run in the background at low priority. Their seeds include
 * those of the quick lane.
 */
const SIMULATIONS = {
  name: "simulations",
  command: "run test:slow",
  flags: ["--project=simulation"],
  isBackground: true,
};

const REPORTERS = ["default", "json", "./tools/summary-reporter.mjs"];

const print = (line) => process.stdout.write(`${line}\n`);

/** @param root - the checkout @returns the exit code */
export async function check(root) {
  const results = mkdtempSync(path.join(os.tmpdir(), "nornic-check-"));
  const simulations = runStep(SIMULATIONS, { root, results });
  const counts = [];
  for (const step of STEPS) counts.push(await runStep(step, { root, results }));
  counts.push(await simulations);
  rmSync(results, { recursive: true });
  for (const { summary } of counts) print(summary);
  for (const { failures } of counts) for (const name of failures) print(`FAILED ${name}`);
  const sum = (key) => counts.reduce((total, count) => total + count[key], 0);
  print(`${sum("passed")} passed, ${sum("failed")} failed, ${sum("skipped")} skipped`);
  return sum("failed") === 0 ? 0 : 1;
}

/**
 * A foreground step streams its output. The output of a background step is printed when it ends.
 */
async function runStep({ name, command, flags, isBackground }, { root, results }) {
  const startMs = performance.now();
  const file = path.join(results, name.replaceAll(" ", "-"));
  const report = `${file}.json`;
  const reporters = [...REPORTERS.map((name) => `--reporter=${name}`), `--outputFile=${report}`];
  const [program, args] = npmCommand([
    ...command.split(" "),
    ...(flags ? ["--", ...flags, ...reporters] : []),
  ]);
  const printed = `${file}.txt`;
  const out = isBackground ? openSync(printed, "w") : "inherit";
  const child = spawn(program, args, { cwd: root, stdio: ["ignore", out, out] });
  if (isBackground) os.setPriority(child.pid, os.constants.priority.PRIORITY_LOW);
  const [status] = await once(child, "exit");
  if (isBackground) process.stdout.write(readFileSync(printed));
  const tests = existsSync(report) ? JSON.parse(readFileSync(report, "utf8")) : undefined;
  const counts = countTests(tests, status);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  const summary = `${name}: ${counts.failed === 0 ? "ok" : "failed"} after ${seconds} s`;
  return { ...counts, summary, failures: failedTests(tests, root) };
}

/** Names each failed test, and each file that failed to load, with the first line of its error. */
export function failedTests(report, root) {
  const firstLine = (text = "") => text.split("\n", 1)[0];
  return (report?.testResults ?? []).flatMap(({ name, status, message, assertionResults }) => {
    const file = path.relative(root, name);
    const failed = assertionResults.filter((test) => test.status === "failed");
    if (failed.length === 0) return status === "failed" ? [`${file}: ${firstLine(message)}`] : [];
    return failed.map((test) => `${file}: ${test.title}: ${firstLine(test.failureMessages[0])}`);
  });
}

/** @param report - vitest's JSON report, if the step wrote one @param status - the step's exit code */
export function countTests(report, status) {
  return {
    passed: report?.numPassedTests ?? 0,
    // A step can fail without a failed test, for example on a load error or a type error.
    failed: Math.max(report?.numFailedTests ?? 0, status === 0 ? 0 : 1),
    skipped: (report?.numPendingTests ?? 0) + (report?.numTodoTests ?? 0),
  };
}
