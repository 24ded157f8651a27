// A vitest reporter that ends a run with the slowest files and the skipped tests, by reason.
// It writes the time of every file to `TEST_TIMES`, if that is set.
import { writeFileSync } from "node:fs";
import path from "node:path";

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
    const seconds = ((collectDuration + duration) / 1000).toFixed(1);
    const cpu = module.meta().cpuSeconds?.toFixed(1) ?? "-";
    return { seconds, cpu, project: module.project.name, name };
  });
  return times.sort((a, b) => b.seconds - a.seconds);
}

function slowestFiles(times) {
  const line = ({ seconds, cpu, name }) => `${seconds.padStart(7)} s ${cpu.padStart(6)} s  ${name}`;
  return ["Slowest files, elapsed and CPU time:", ...times.slice(0, SLOWEST_FILES).map(line)];
}

function recordTimes(file, times) {
  const rows = [Object.keys(times[0]), ...times.map(Object.values)];
  writeFileSync(file, rows.map((row) => `${row.join("\t")}\n`).join(""));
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
    if (process.env.TEST_TIMES) recordTimes(process.env.TEST_TIMES, times);
    const timing = files.length > 1 ? [...slowestFiles(times), ""] : [];
    process.stdout.write(`${[...timing, ...skippedTests(files)].join("\n")}\n`);
  }
}
