// A vitest reporter that ends a run with the slowest files and the skipped tests, by reason.
// It writes the times of the files to `TEST_TIMES`, the skips to `TEST_SKIPS` and the failed files
// to `TEST_FAILURES`, if those are set.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { appendSkips, formatSkips, NO_REASON, NOT_SELECTED } from "./skipped-tests.mjs";
import { writeTimes } from "./test-times.mjs";

const SLOWEST_FILES = 10;
const ERROR_CHARACTERS = 2_000;

/** Returns the test, the suites around it from the inside out, and its file. */
const scopesOf = (task) => (task.type === "module" ? [task] : [task, ...scopesOf(task.parent)]);

/** A test declares a reason with `context.skip(reason)`, or in its options or those of a suite. */
function skipReasonOf(test) {
  const scopes = scopesOf(test);
  const declared = test.result().note ?? scopes.map((one) => one.meta().skipReason).find(Boolean);
  if (declared) return declared;
  const names = scopes.slice(0, -1).map(({ name }) => name);
  if (test.project.globalConfig.testNamePattern?.test(names.reverse().join(" > ")) === false)
    return NOT_SELECTED;
  return scopes.slice(1).some((suite) => suite.errors().length > 0) ? "a hook failed" : NO_REASON;
}

/** Slowest first. The CPU time comes from test/harness/file-setup.ts. */
function timesOf(files) {
  const times = files.map(({ name, module }) => {
    const { collectDuration, duration } = module.diagnostic();
    const seconds = (collectDuration + duration) / 1000;
    return [name, { seconds, cpu: module.meta().cpuSeconds ?? 0 }];
  });
  return times.sort(([, a], [, b]) => b.seconds - a.seconds);
}

function slowestFiles(times) {
  const column = (seconds) => `${seconds.toFixed(1).padStart(6)} s`;
  const line = ([name, { seconds, cpu }]) => `${column(seconds)} ${column(cpu)}  ${name}`;
  return ["Slowest files, elapsed and CPU time:", ...times.slice(0, SLOWEST_FILES).map(line)];
}

const skipsIn = ({ name, module }) =>
  [...module.children.allTests("skipped")].map((test) => ({
    file: name,
    title: test.fullName,
    reason: skipReasonOf(test),
  }));

/** A failure or a missing prerequisite changes a file's time, which could then change its lane. */
const isMeasured = (file) =>
  file.module.ok() && !skipsIn(file).some(({ reason }) => /^needs (?!TEST_SCALE)/.test(reason));

/** Empty if the run has also failed outside its files, or has not finished all of them. */
function failedFiles(files, unhandledErrors) {
  const isUnfinished = ({ module }) => ["queued", "pending"].includes(module.state());
  if (unhandledErrors.length > 0 || files.some(isUnfinished)) return [];
  return files.filter(({ module }) => !module.ok()).map(({ name }) => name);
}

// biome-ignore lint/style/noDefaultExport: vitest loads the default export of a reporter
export default class SummaryReporter {
  /** Prints the start of each error at once. vitest prints errors only when the whole run ends. */
  onTestCaseResult(test) {
    const { state, errors } = test.result();
    if (state !== "failed") return;
    const place = `${path.relative(".", test.module.moduleId)}: ${test.fullName}`;
    for (const { message, stack = "", diff = "" } of errors) {
      // The stack of a timeout lacks its message.
      const cause = stack.includes(message) ? stack : `${message}\n${stack}`;
      const parts = [cause, diff].map((text) => `${text}`.slice(0, ERROR_CHARACTERS));
      process.stdout.write(`Failure in ${place}\n${parts.join("\n")}\n`);
    }
  }

  onTestRunEnd(modules, unhandledErrors, reason) {
    if (modules.length === 0) return;
    const files = modules.map((module) => ({ name: path.relative(".", module.moduleId), module }));
    const times = timesOf(files);
    if (process.env.TEST_TIMES)
      writeTimes(process.env.TEST_TIMES, timesOf(files.filter(isMeasured)));
    if (process.env.TEST_FAILURES) {
      const failed = reason === "interrupted" ? [] : failedFiles(files, unhandledErrors);
      writeFileSync(process.env.TEST_FAILURES, JSON.stringify(failed));
    }
    const skips = files.flatMap(skipsIn);
    if (process.env.TEST_SKIPS) appendSkips(process.env.TEST_SKIPS, skips);
    const timing = files.length > 1 ? [...slowestFiles(times), ""] : [];
    process.stdout.write(`${[...timing, ...formatSkips(skips)].join("\n")}\n`);
  }
}
