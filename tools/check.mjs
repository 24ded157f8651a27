// Runs named steps, and continues after a failure. Ends with the result and the time of each step,
// the skipped tests by reason, the failed tests, and the line `N passed, N failed, N skipped`.
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { filesBetween, snapshotTree } from "./checkout-trees.mjs";
import { npmCommand } from "./programs.mjs";
import { affectedBy, selectSteps } from "./select-steps.mjs";
import { formatSkips, NO_REASON, NOT_SELECTED, readSkips } from "./skipped-tests.mjs";

const SUMMARY_REPORTER = fileURLToPath(new URL("./summary-reporter.mjs", import.meta.url));
const REPORTERS = ["default", "json", SUMMARY_REPORTER].map((name) => `--reporter=${name}`);
const EXIT_USAGE = 64;
const USAGE = "Options: --list, --resume, --changed, --since REVISION, --shard INDEX/COUNT";

const print = (line) => process.stdout.write(`${line}\n`);
const readJson = (file) => (existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : undefined);
const secondsSince = (startMs) => Math.round((performance.now() - startMs) / 1000);

/**
 * Where the steps run.
 * @typedef {object} Workspace
 * @property {string} cwd
 * @property {NodeJS.ProcessEnv} env
 * @property {(hasPassed: boolean) => void} [close]
 */

/**
 * @param {import("./check-steps.mjs").Step[]} all
 * @param {string[]} args - see `selectSteps`
 * @param {object} places
 * @param {string} places.root - the checkout
 * @param {string} places.results - where results are kept
 * @param {() => Workspace} [places.openWorkspace] - by default, the steps run in the checkout
 * @returns {Promise<number>} the exit code
 */
export async function check(all, args, { root, results, openWorkspace }) {
  let options;
  try {
    options = selectSteps(all, args, root);
  } catch (error) {
    process.stderr.write(`${error.message}\n${USAGE}\n`);
    return EXIT_USAGE;
  }
  const { steps } = options;
  if (options.list) {
    for (const { name } of steps) print(name);
    return 0;
  }
  const startMs = performance.now();
  const tree = snapshotTree(root);
  const workspace = openWorkspace?.() ?? { cwd: root, env: process.env };
  const run = { root, workspace, results, tree, resumes: options.resume };
  const foreground = steps.filter((step) => !step.isBackground || steps.length === 1);
  const background = steps.filter((step) => !foreground.includes(step));
  const outcomes = new Map();
  const backgroundDone = (async () => {
    for (const step of background) outcomes.set(step, await outcomeOf(step, run));
  })();
  for (const step of foreground) {
    if (step.isExclusive) await backgroundDone;
    outcomes.set(step, await outcomeOf({ ...step, isBackground: false }, run));
  }
  await backgroundDone;
  print(`\nFinished after ${secondsSince(startMs)} s. The time of each file is in ${results}.`);
  workspace.close?.([...outcomes.values()].every(({ failed }) => failed === 0));
  return summarize(steps.map((step) => outcomes.get(step)));
}

function summarize(outcomes) {
  for (const { summary } of outcomes) print(summary);
  const skips = outcomes.flatMap((outcome) => outcome.skips);
  for (const line of formatSkips(skips)) print(line);
  for (const { failures } of outcomes) for (const name of failures) print(`FAILED ${name}`);
  const sum = (counts) => counts.reduce((total, count) => total + count, 0);
  const passed = sum(outcomes.flatMap(({ passedByFile }) => Object.values(passedByFile)));
  const failed = sum(outcomes.map((outcome) => outcome.failed));
  print(`${passed} passed, ${failed} failed, ${skips.length} skipped`);
  return failed === 0 ? 0 : 1;
}

/**
 * Runs a step. If it has run before and the check resumes, only the files that failed and the tests
 * that later changes select run, and their results replace the earlier ones.
 */
async function outcomeOf(step, { root, workspace, results, tree, resumes }) {
  const folder = path.join(results, step.name);
  const record = path.join(folder, "passed.json");
  // A shard, or the tests of a change, must not count for the whole step.
  const selection = JSON.stringify([step.command, step.flags, step.environment]);
  const earlier = resumes ? readJson(record) : undefined;
  const isComparable = earlier?.selection === selection;
  const edited = isComparable ? filesBetween(root, earlier.tree, tree) : undefined;
  const changed = edited?.concat(earlier.failedFiles ?? []);
  const [repeated] = changed === undefined ? [step] : repeatedPart(step, changed, root);
  if (repeated === undefined)
    return { ...earlier, summary: `${earlier.summary}, in an earlier run` };
  const isWhole = repeated === step;
  // The record outlives an aborted repetition, so the next one again covers all changes since it.
  const output = isWhole ? folder : path.join(folder, "repeated");
  rmSync(output, { recursive: true, force: true });
  mkdirSync(output, { recursive: true });
  const latest = await runStep(repeated, workspace, output);
  const outcome = isWhole ? latest : combine(earlier, latest, changed);
  if (outcome.failed === 0 || outcome.failedFiles !== undefined)
    writeFileSync(record, JSON.stringify({ ...outcome, tree, selection }));
  print(`== ${outcome.summary}`);
  return outcome;
}

function repeatedPart(step, changed, root) {
  if (changed.length === 0) return [];
  // vitest divides the selected files, so the shard of a selection is not a part of the same shard.
  const isNarrowed = step.flags?.includes("--passWithNoTests");
  return isNarrowed ? [step] : affectedBy(changed, [step], root);
}

/** A changed test file that did not run again was deleted, or has moved to another step. */
function combine(earlier, latest, changed) {
  const isKept = (file) => !(file in latest.passedByFile || changed.includes(file));
  const kept = Object.entries(earlier.passedByFile).filter(([file]) => isKept(file));
  const files = Object.keys(latest.passedByFile).length;
  return {
    ...latest,
    passedByFile: { ...Object.fromEntries(kept), ...latest.passedByFile },
    skips: [...earlier.skips.filter(({ file }) => isKept(file)), ...latest.skips],
    summary: `${latest.summary}, repeating ${files} of ${files + kept.length} files`,
  };
}

/** A foreground step streams its output. That of a background step is printed when it ends. */
async function runStep(step, { cwd, env: inherited }, folder) {
  const { name, command, flags, environment, isBackground, filterReason = NOT_SELECTED } = step;
  const startMs = performance.now();
  const label = isBackground ? `${name} (in the background)` : name;
  print(`== ${label}: npm ${command}${flags?.length ? ` -- ${flags.join(" ")}` : ""}`);
  const report = path.join(folder, "tests.json");
  const [program, args] = npmCommand([
    ...command.split(" "),
    ...(flags ? ["--", ...flags, ...REPORTERS, `--outputFile=${report}`] : []),
  ]);
  const output = path.join(folder, "output.txt");
  const out = isBackground ? openSync(output, "w") : "inherit";
  const env = {
    ...inherited,
    ...environment,
    TEST_TIMES: path.join(folder, "times.tsv"),
    TEST_SKIPS: path.join(folder, "skips.jsonl"),
    TEST_FAILURES: path.join(folder, "failures.json"),
  };
  const child = spawn(program, args, { cwd, env, stdio: ["ignore", out, out] });
  if (isBackground) {
    closeSync(out);
    const low = Math.max(os.getPriority(), os.constants.priority.PRIORITY_BELOW_NORMAL);
    os.setPriority(child.pid, low);
  }
  const [status] = await once(child, "exit");
  if (isBackground) process.stdout.write(readFileSync(output));
  const tests = readJson(report);
  // vitest succeeds if a pattern selects no test, as it would after a test is renamed.
  const isEmpty = flags?.includes("-t") && status === 0 && tests?.numPassedTests === 0;
  if (isEmpty) print(`${name}: its pattern selects no test that can run here`);
  const skips = readSkips(env.TEST_SKIPS).map((skip) =>
    skip.reason === NOT_SELECTED ? { ...skip, reason: filterReason } : skip,
  );
  const unexplained = skips
    .filter(({ reason }) => reason === NO_REASON)
    .map(({ file, title }) => `${file}: ${title}: ${NO_REASON}`);
  const counts = countTests(tests, isEmpty || unexplained.length > 0 ? 1 : status, cwd);
  const summary = `${label}: ${counts.failed === 0 ? "ok" : "failed"} after ${secondsSince(startMs)} s`;
  const failures = [...failedTests(tests, cwd), ...unexplained];
  const failedFiles = tests && readJson(env.TEST_FAILURES);
  const canRepeatFiles = step.isDivisible && failedFiles?.length > 0 && unexplained.length === 0;
  return { ...counts, summary, skips, failures, ...(canRepeatFiles && { failedFiles }) };
}

/** Names each failed test, and each file that failed to load, with the first line of its error. */
function failedTests(report, root) {
  const firstLine = (text = "") => text.split("\n", 1)[0];
  return (report?.testResults ?? []).flatMap(({ name, status, message, assertionResults }) => {
    const file = path.relative(root, name);
    const failed = assertionResults.filter((test) => test.status === "failed");
    if (failed.length === 0) return status === "failed" ? [`${file}: ${firstLine(message)}`] : [];
    return failed.map((test) => `${file}: ${test.title}: ${firstLine(test.failureMessages[0])}`);
  });
}

/** @param report - vitest's JSON report, if the step wrote one @param status - the step's exit code */
function countTests(report, status, root) {
  const passedByFile = {};
  for (const { name, assertionResults } of report?.testResults ?? []) {
    const file = path.relative(root, name);
    const passed = assertionResults.filter((test) => test.status === "passed");
    passedByFile[file] = (passedByFile[file] ?? 0) + passed.length;
  }
  return {
    passedByFile,
    // A step can fail without a failed test, for example on a load error or a type error.
    failed: Math.max(report?.numFailedTests ?? 0, status === 0 ? 0 : 1),
  };
}
