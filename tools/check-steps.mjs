// The steps of `npm run check` and `npm run release-check`.
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import path from "node:path";
import { SHORT_CHAOS } from "./chaos-sizes.mjs";
import { INTEGRATION_PARTS } from "./integration-parts.mjs";

/**
 * @typedef {object} Step
 * @property {string} name
 * @property {string} command - the arguments of npm
 * @property {string[]} [flags] - for vitest, if the command runs it
 * @property {string} [filterReason] - why the tests that its flag `-t` omits are skipped
 * @property {Record<string, string>} [environment]
 * @property {boolean} [isBackground] - does not depend on real time, so it can use the CPU time
 *   that other steps leave idle
 * @property {boolean} [isExclusive] - measures real time, so it waits for the background steps
 * @property {boolean} [isDivisible] - runs many files, of which a shard or a change selects a part
 * @property {string[]} [files] - the tests or programs of a step that is not divisible. It runs
 *   whole after a change that selects one of them
 * @property {boolean} [isAlwaysAffected] - runs whole after any change
 */

/** Tests of real servers spend about a third of their time waiting for timeouts. */
const MORE_WORKERS = `--maxWorkers=${Math.ceil(1.5 * availableParallelism())}`;

const ONLY_QUICK = "--quick";

/**
 * `npm test -- FILE` searches all lanes for the file. A check has other steps for the slow ones.
 * @param {string[]} args - of `npm test` @returns the lane, and the arguments of vitest
 */
export function laneOf(args) {
  const searchesAll = args.some((arg) => !arg.startsWith("-")) && !args.includes(ONLY_QUICK);
  return [searchesAll ? "all" : "quick", args.filter((arg) => arg !== ONLY_QUICK)];
}

const slowTests = (name, ...flags) => ({
  name,
  command: "run test:slow",
  flags: [`--project=${name}`, ...flags],
  isDivisible: true,
});

const serverTests = (name) => slowTests(name, MORE_WORKERS);

const integrationPart = (whole, part) => ({
  ...whole,
  name: `${whole.name}/${part}`,
  environment: { ...whole.environment, INTEGRATION_PART: part },
});

const installed = (name, args, files = ["tools/try-package.mjs"]) => ({
  name,
  command: `run package -- ${args}`,
  files,
});

const TUTORIAL = ["modes", "failover"].map((name) => `test/installed/tutorial-${name}.test.ts`);
const FRAMEWORKS = ["test/installed/frameworks.test.ts"];
const CLIENTS = ["test/chaos/clients.test.ts"];

/** @type {Step[]} */
export const CHECK_STEPS = [
  { name: "lint", command: "run lint", isBackground: true, isAlwaysAffected: true },
  { name: "quick", command: "test", flags: [ONLY_QUICK], isDivisible: true },
  // This step uses one core, so it runs while the background steps still have work.
  installed("package", "--modes raft"),
  serverTests("scenario"),
  serverTests("guarantees"),
  serverTests("compat"),
  serverTests("integration"),
  slowTests("unit"),
  { ...slowTests("simulation"), isBackground: true },
  chaosStep("responses", { ROUNDS: 1, only: "raft" }),
  chaosStep("raft-leader-kill", { ROUNDS: 3, only: "default timings" }),
];

/** Instrumenting all tests takes longer than CI, so the short run measures only these packages. */
const COVERED = ["pkg/wal/", "pkg/config/"];
const SHORT_COVERAGE = COVERED.flatMap((folder) => [folder, `--coverage.include=${folder}**/*.ts`]);

/**
 * @param {string} root - the checkout
 * @param {boolean} isFull - selects the long sizes; the steps are the same
 * @param {boolean} [isScheduled] - between releases, when new test files have no recorded time yet
 * @returns {Step[]}
 */
export function releaseSteps(root, isFull, isScheduled = false) {
  const sized = (short, full) => (isFull ? full : short);
  const simulated = (name, command) => ({
    name,
    command: `run ${command} --count ${sized(10, 2000)}`,
    files: [`test/simulation/${command.split(" ")[0]}/main.ts`],
    isBackground: !isFull,
  });
  const atScale = (step) => ({
    ...step,
    environment: { TEST_SCALE: sized("release", "full") },
    isBackground: step.isBackground && !isFull,
  });
  const times = { name: "times", command: "run times -- --verify", isAlwaysAffected: true };
  return [
    ...(isScheduled ? [] : [times]),
    ...CHECK_STEPS.filter(({ name }) => name !== "package" && !name.startsWith("chaos/"))
      .map(atScale)
      .flatMap((step) => (step.name === "integration" ? integrationSteps(step) : [step])),
    atScale(serverTests("scenario-threads")),
    installed("package", sized("--modes raft", "--from file,git")),
    installed("tutorial", "--from file,git --tutorial", TUTORIAL),
    installed("frameworks", "--frameworks", FRAMEWORKS),
    { ...installed("clients", "--clients", CLIENTS), isExclusive: true },
    installed("clone", sized("--from clone --tests pkg/wal", "--from clone")),
    { name: "coverage", command: "run coverage", flags: sized(SHORT_COVERAGE, []), files: COVERED },
    simulated("accidents", "accidents --"),
    simulated("operations", "accidents -- --operations"),
    simulated("sites", "accidents -- --sites"),
    simulated("slowness", "slowness --"),
    simulated("callers", "slowness -- --callers"),
    simulated("attempts", "slowness -- --attempts"),
    {
      name: "schedules",
      command: `run schedules -- --count ${sized(1, 25)}`,
      files: ["test/support/schedules/main.ts"],
    },
    ...chaosSteps(root, sized(SHORT_CHAOS, {})),
  ];
}

function integrationSteps(whole) {
  return INTEGRATION_PARTS.map((part) => integrationPart(whole, part));
}

function chaosSteps(root, sizes) {
  const names = readdirSync(path.join(root, "test/chaos"), { recursive: true })
    .flatMap((file) => /^(.*)\.test\.ts$/.exec(file)?.[1] ?? [])
    .sort();
  return names.map((name) => chaosStep(name, sizes[name] ?? {}));
}

function chaosStep(name, { only, ...counts }) {
  const variables = Object.entries(counts).map(([key, count]) => [`CHAOS_${key}`, `${count}`]);
  return {
    name: `chaos/${name}`,
    command: "run chaos",
    flags: [`test/chaos/${name}.test.ts`, ...(only ? ["-t", only] : [])],
    files: [`test/chaos/${name}.test.ts`],
    filterReason: "a further chaos case: needs release-check --full",
    environment: Object.fromEntries(variables),
    isExclusive: true,
  };
}
