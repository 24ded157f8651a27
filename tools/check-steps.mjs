// The steps of `npm run check` and `npm run release-check`.
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import path from "node:path";

/**
 * @typedef {object} Step
 * @property {string} name
 * @property {string} command - the arguments of npm
 * @property {string[]} [flags] - for vitest, if the command runs it
 * @property {Record<string, string>} [environment]
 * @property {boolean} [isBackground] - does not depend on real time, so it can use the CPU time
 *   that other steps leave idle
 */

/** Tests of real servers spend about a third of their time waiting for timeouts. */
const MORE_WORKERS = `--maxWorkers=${Math.ceil(1.5 * availableParallelism())}`;

const slowTests = (name, ...flags) => ({
  name,
  command: "run test:slow",
  flags: [`--project=${name}`, ...flags],
});

/** @type {Step[]} */
const LINT_AND_TESTS = [
  { name: "lint", command: "run lint", isBackground: true },
  { name: "quick", command: "test", flags: [] },
  slowTests("unit"),
  { ...slowTests("simulation"), isBackground: true },
  slowTests("scenario", "--project=scenario-threads", MORE_WORKERS),
  slowTests("compat", MORE_WORKERS),
  slowTests("guarantees", MORE_WORKERS),
  slowTests("integration", MORE_WORKERS),
];

/** @type {Step[]} */
export const CHECK_STEPS = [
  ...LINT_AND_TESTS,
  { name: "package", command: "run package -- --node 20,26 --modes raft" },
];

/**
 * No step runs in the background, because chaos tests measure failover times.
 * @param {string} root - the checkout
 * @returns {Step[]}
 */
export function releaseSteps(root) {
  const chaos = readdirSync(path.join(root, "test/chaos"), { recursive: true })
    .filter((file) => file.endsWith(".test.ts"))
    .sort();
  const environment = { TEST_SCALE: "full" };
  return [
    ...LINT_AND_TESTS.map((step) => ({ ...step, environment, isBackground: false })),
    { name: "package", command: "run package -- --node 20,22,24,26 --from file,git" },
    { name: "clone", command: "run package -- --node 26 --from clone" },
    { name: "coverage", command: "run coverage", flags: [] },
    { name: "accidents", command: "run accidents -- --count 2000" },
    { name: "operations", command: "run accidents -- --operations --count 2000" },
    { name: "slowness", command: "run slowness -- --count 2000" },
    { name: "schedules", command: "run schedules -- --count 25" },
    ...chaos.map((file) => ({
      name: `chaos/${file.slice(0, -".test.ts".length)}`,
      command: "run chaos",
      flags: [`test/chaos/${file}`],
    })),
  ];
}
