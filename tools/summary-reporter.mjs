// A vitest reporter that ends a run with the slowest files and the skipped tests, by reason.
// It writes the time of every file to `TEST_TIMES`, if that is set.
import path from "node:path";
import { writeTimes } from "./test-times.mjs";

const SLOWEST_FILES = 10;

/** A reason comes from `context.skip(reason)`, or from `requires` on the test or a suite around it. */
function skipReasonOf(test) {
  let reason = test.result().note;
  for (let task = test; reason === undefined && task.type !== "module"; task = task.parent) {
    reason = task.meta().skipReason;
  }
  return reason;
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

function skippedTests(files) {
  const byReason = new Map();
  let count = 0;
  for (const { name, module } of files) {
    for (const test of module.children.allTests("skipped")) {
      const reason = skipReasonOf(test) ?? "filtered out by name, or a hook failed";
      const counts = byReason.get(reason) ?? new Map();
      byReason.set(reason, counts.set(name, (counts.get(name) ?? 0) + 1));
      count += 1;
    }
  }
  return [
    `Skipped tests: ${count}`,
    ...[...byReason].flatMap(([reason, counts]) => [
      `  ${reason}`,
      ...[...counts].map(([name, tests]) => `    ${name} (${tests})`),
    ]),
  ];
}

// biome-ignore lint/style/noDefaultExport: vitest loads the default export of a reporter
export default class SummaryReporter {
  onTestRunEnd(modules) {
    if (modules.length === 0) return;
    const files = modules.map((module) => ({ name: path.relative(".", module.moduleId), module }));
    const times = timesOf(files);
    if (process.env.TEST_TIMES) writeTimes(process.env.TEST_TIMES, times);
    const timing = files.length > 1 ? [...slowestFiles(times), ""] : [];
    process.stdout.write(`${[...timing, ...skippedTests(files)].join("\n")}\n`);
  }
}
