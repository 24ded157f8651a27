// A vitest reporter that ends a run with the slowest files and the skipped tests, by reason.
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

function slowestFiles(files) {
  const timed = files.map(({ name, module }) => {
    const { collectDuration, duration } = module.diagnostic();
    return { name, seconds: (collectDuration + duration) / 1000 };
  });
  const slowest = timed.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES);
  return [
    "Slowest files, imports included:",
    ...slowest.map(({ name, seconds }) => `${seconds.toFixed(1).padStart(7)} s  ${name}`),
  ];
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
    const timing = files.length > 1 ? [...slowestFiles(files), ""] : [];
    process.stdout.write(`${[...timing, ...skippedTests(files)].join("\n")}\n`);
  }
}
