import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import type { ProjectConfig } from "vitest/node";
import { patternsOfPart } from "./tools/integration-parts.mjs";
import { laneExceptions, PROJECT_FILES } from "./tools/test-lanes.ts";
import { RecordedSequencer } from "./tools/test-sequencer.mjs";

/** Node.js runs the sources. Vite's module runner would turn each use of an import into a call. */
const NATIVE_MODULES = { viteModuleRunner: false, nodeLoader: false };

const COMMON: ProjectConfig = {
  setupFiles: ["test/harness/file-setup.ts", "test/harness/print-logs.ts"],
  // These detect hangs only: on a loaded machine a test can take many times longer than usual.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: 60_000 } },
  experimental: NATIVE_MODULES,
  // Files share a worker process and its module cache, so they must restore global state. Starting
  // a process and importing the sources costs more than most files take to run.
  isolate: false,
  restoreMocks: true,
  unstubEnvs: true,
};

const project = (name: keyof typeof PROJECT_FILES, options: ProjectConfig = {}) => ({
  test: { ...COMMON, name, include: PROJECT_FILES[name], ...options },
});

/** With V8's defaults, a quarter of a worker's CPU time optimizes code that then runs only briefly. */
const COMPILER_FLAGS = ["--no-flush-bytecode", "--max-inlined-bytecode-size=80"];

/** Simulations allocate many short-lived objects, and other workers occupy the remaining cores. */
const HEAP_FLAGS = [
  "--max-semi-space-size=64",
  "--initial-old-space-size=768",
  "--single-threaded-gc",
];

const isSweep = process.env.SIM_COUNT !== undefined || process.env.TEST_SCALE === "full";

const simulations = (options: ProjectConfig = {}) =>
  project("simulation", {
    // The only timeout of a simulation: CI runs them at low priority, where one may get a fiftieth
    // of a core. The duration of a sweep depends on its number of seeds, so it has none.
    testTimeout: isSweep ? 0 : 2_400_000,
    execArgv: [...COMPILER_FLAGS, ...HEAP_FLAGS],
    ...options,
  });

const scenarios = [
  // One file counts function calls, which V8 does not do for code that it has already optimized.
  project("scenario", { isolate: true, env: { SCENARIO_THREADS: "single" } }),
  project("scenario", { name: "scenario-threads", exclude: ["**/one-write.test.ts"] }),
];

const { slowUnits, quickSimulations, quickIntegration } = laneExceptions(import.meta.dirname);

/** `npm test` runs the quick lane and `npm run test:slow` the rest. Without `LANE`, all files run. */
const LANES = {
  quick: [
    project("unit", { exclude: slowUnits }),
    simulations({ include: quickSimulations }),
    project("integration", { include: quickIntegration }),
  ],
  slow: [
    project("unit", { include: slowUnits, execArgv: COMPILER_FLAGS }),
    simulations({ exclude: quickSimulations }),
    project("integration", {
      include: patternsOfPart(PROJECT_FILES.integration, process.env.INTEGRATION_PART),
      exclude: quickIntegration,
    }),
    project("compat"),
    project("guarantees"),
    ...scenarios,
  ],
  all: [
    project("unit"),
    simulations(),
    project("integration"),
    project("compat"),
    project("guarantees"),
    ...scenarios,
  ],
};

export default defineConfig({
  test: {
    // By default vitest leaves one core unused, which halves the throughput on two cores.
    maxWorkers: availableParallelism(),
    experimental: NATIVE_MODULES,
    globalSetup: "test/harness/global-setup.ts",
    sequence: { sequencer: RecordedSequencer },
    reporters: ["default", "./tools/summary-reporter.mjs"],
    projects: LANES[(process.env.LANE ?? "all") as keyof typeof LANES],
    coverage: {
      provider: "v8",
      include: ["pkg/**/*.ts"],
      exclude: ["**/*.test.ts", "**/index.ts"],
      reporter: ["text-summary", "json-summary"],
      thresholds: { lines: 90 },
    },
  },
});
