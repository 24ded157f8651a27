// The skipped tests of a run. summary-reporter.mjs records them, and check.mjs sums them over steps.
import { appendFileSync, existsSync, readFileSync } from "node:fs";

/** @typedef {{ file: string, title: string, reason: string }} Skip */

export const NOT_SELECTED = "the title does not match the pattern of -t";
export const NO_REASON = "skipped without a reason";

/** Appends, because a step can start vitest several times. @param {Skip[]} skips */
export function appendSkips(file, skips) {
  appendFileSync(file, skips.map((skip) => `${JSON.stringify(skip)}\n`).join(""));
}

/** @returns {Skip[]} */
export function readSkips(file) {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line));
}

/** @returns the groups, largest first */
function groupBy(skips, key) {
  return [...new Set(skips.map((skip) => skip[key]))]
    .map((value) => [value, skips.filter((skip) => skip[key] === value)])
    .sort(([, a], [, b]) => b.length - a.length);
}

/** @param {Skip[]} skips @returns {string[]} lines with the counts by reason and file */
export function formatSkips(skips) {
  return [
    `Skipped tests: ${skips.length}`,
    ...groupBy(skips, "reason").flatMap(([reason, group]) => [
      `  ${reason} (${group.length})`,
      ...groupBy(group, "file").map(([file, tests]) => `    ${file} (${tests.length})`),
    ]),
  ];
}
