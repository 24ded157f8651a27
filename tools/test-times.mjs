// The recorded cost of each test file. Lanes, order and shards are derived from it.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";

const RECORD = "tools/test-times.tsv";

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

/**
 * Merges measurements into the record, and drops the test files that no longer exist.
 * @param {string} root - the checkout @param {string[]} files - written by `writeTimes`
 */
export function recordTimes(root, files) {
  const times = new Map([recordedTimes(root), ...files.map(readTimes)].flatMap((one) => [...one]));
  const existing = [...times].filter(([name]) => existsSync(path.join(root, name)));
  writeTimes(path.join(root, RECORD), existing);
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
