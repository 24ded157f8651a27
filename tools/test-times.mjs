// The recorded cost of each test file. Lanes, order and shards are derived from it.
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";

const RECORD = "tools/test-times.tsv";

/** The CPU seconds that all recorded files may take together. Lower it when they get faster. */
export const BUDGET_SECONDS = 7_200;

/** @typedef {{ cpu: number, seconds: number }} Time - CPU time and elapsed time, in seconds */

/** @returns {Map<string, Time>} by the path of the test file; empty if `file` does not exist */
export function readTimes(file) {
  if (!existsSync(file)) return new Map();
  const [, ...rows] = readFileSync(file, "utf8").trim().split(/\r?\n/);
  return new Map(
    rows
      .map((row) => row.split("\t"))
      .map(([name, cpu, seconds]) => [name, { cpu: Number(cpu), seconds: Number(seconds) }]),
  );
}

/** @param {string} file @param {Iterable<[string, Time]>} times */
export function writeTimes(file, times) {
  const rowOf = ([name, { cpu, seconds }]) => `${name}\t${cpu.toFixed(1)}\t${seconds.toFixed(0)}\n`;
  writeFileSync(file, `file\tcpu\tseconds\n${[...times].map(rowOf).sort().join("")}`);
}

/** @param {string} root - the checkout */
export const recordedTimes = (root) => readTimes(path.join(root, RECORD));

/** The files of `folder` and its subfolders, relative to it, with `/`. */
const filesIn = (folder) =>
  existsSync(folder)
    ? readdirSync(folder, { recursive: true }).map((file) => file.replaceAll(path.sep, "/"))
    : [];

/**
 * Merges the measurements of checks into the record, and drops the test files that no longer exist.
 * @param {string} root - the checkout @param {string[]} folders - the results of `npm run check`
 * @returns {number} the number of files that were measured
 */
export function recordTimes(root, folders) {
  const files = folders.flatMap((folder) =>
    filesIn(folder)
      .filter((file) => path.basename(file) === "times.tsv")
      .map((file) => path.join(folder, file)),
  );
  const oldestFirst = files.toSorted((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs);
  const measured = new Map(oldestFirst.flatMap((file) => [...readTimes(file)]));
  const times = new Map([...recordedTimes(root), ...measured]);
  const existing = [...times].filter(([name]) => existsSync(path.join(root, name)));
  writeTimes(path.join(root, RECORD), existing);
  return measured.size;
}

/** The test files of `npm run check` that have no recorded time. @param {string} root */
export function unrecordedFiles(root) {
  const times = recordedTimes(root);
  return ["pkg", "cmd", "console", "tools", "test"]
    .flatMap((folder) => filesIn(path.join(root, folder)).map((file) => `${folder}/${file}`))
    .filter((file) => file.endsWith(".test.ts") && !/^test\/(chaos|installed)\//.test(file))
    .filter((file) => !times.has(file));
}

/**
 * @param {Map<string, Time>} times
 * @returns {string | undefined} an error message, if the tests exceed their budget
 */
export function budgetExcess(times) {
  const total = Math.round(times.values().reduce((sum, { cpu }) => sum + cpu, 0));
  if (total <= BUDGET_SECONDS) return undefined;
  const costliest = [...times]
    .sort(([, a], [, b]) => b.cpu - a.cpu)
    .slice(0, 5)
    .map(([name, { cpu }]) => `\n  ${name}: ${cpu} s`);
  const excess = `${RECORD} sums to ${total} CPU seconds, and the budget is ${BUDGET_SECONDS}.`;
  return `${excess} Make a test faster, and record its time. The costliest are:${costliest.join("")}`;
}

/**
 * Runs `npm run times`.
 * @param {string} root - the checkout
 * @param {string[]} args - `--verify`, or the folders of results; by default `dist/check`
 * @returns {number} the exit code
 */
export function timesCommand(root, args) {
  if (args[0] !== "--verify") {
    const folders = args.length > 0 ? args : [path.join(root, "dist/check")];
    const count = recordTimes(root, folders);
    process.stdout.write(`Recorded the times of ${count} files from ${folders.join(", ")}\n`);
    if (count === 0) return 1;
  }
  const missing = unrecordedFiles(root);
  if (missing.length === 0) return 0;
  const remedy = "On an idle machine, run `npm run check`, then `npm run times`.";
  process.stderr.write(`${RECORD} has no time for:\n  ${missing.join("\n  ")}\n${remedy}\n`);
  return 1;
}

/**
 * Divides items into `count` shards of nearly equal cost. Items of equal cost keep their order, so
 * machines that pass the same list agree on the result.
 * @template Item
 * @param {readonly Item[]} items @param {number} count @param {(item: Item) => number} costOf
 * @returns {Item[][]}
 */
export function balancedShards(items, count, costOf) {
  const shards = Array.from({ length: count }, () => ({ cost: 0, items: [] }));
  for (const item of items.toSorted((a, b) => costOf(b) - costOf(a))) {
    const cheapest = shards.reduce((best, shard) => (shard.cost < best.cost ? shard : best));
    cheapest.items.push(item);
    cheapest.cost += costOf(item);
  }
  return shards.map((shard) => shard.items);
}
