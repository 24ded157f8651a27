import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type ProjectConfig, type TestSpecification } from "vitest/node";
import { nativeSources } from "./tools/native-sources.mjs";
import {
  LONGEST,
  PROJECT_FILES,
  QUICK_INTEGRATION,
  QUICK_SIMULATIONS,
  SLOW_UNITS,
} from "./tools/test-lanes.js";

/** Coverage and watch mode need the sources in Vite's module graph. */
const isPlainRun = process.argv.includes("run") && !process.argv.includes("--coverage");
const plugins = isPlainRun ? [await nativeSources(import.meta.dirname)] : [];

const COMMON: ProjectConfig = {
  setupFiles: ["test/harness/file-setup.ts"],
  // These detect hangs only: on a loaded machine a test can take many times longer than usual.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: 60_000 } },
  server: { deps: { external: [/\/dist\//] } },
  // Files share a worker process and its module cache, so they must restore global state. Starting
  // a process and importing the sources costs more than most files take to run.
  isolate: false,
  restoreMocks: true,
  unstubEnvs: true,
};

const project = (name: keyof typeof PROJECT_FILES, options: ProjectConfig = {}) => ({
  plugins,
  test: { ...COMMON, name, include: PROJECT_FILES[name], ...options },
});

const isSweep = process.env.SIM_COUNT !== undefined || process.env.TEST_SCALE === "full";

const simulations = (options: ProjectConfig = {}) =>
  project("simulation", {
    // The only timeout of a simulation: CI runs them at low priority, where one may get a fiftieth
    // of a core. The duration of a sweep depends on its number of seeds, so it has none.
    testTimeout: isSweep ? 0 : 2_400_000,
    // They allocate many short-lived objects, and other workers occupy the remaining cores.
    execArgv: ["--max-semi-space-size=64", "--single-threaded-gc"],
    ...options,
  });

const scenarios = [
  // One file counts function calls, which V8 does not do for code that it has already optimized.
  project("scenario", { isolate: true, env: { SCENARIO_THREADS: "single" } }),
  project("scenario", { name: "scenario-threads", exclude: ["**/one-write.test.ts"] }),
];

/** `npm test` runs the quick lane and `npm run test:slow` the rest. Without `LANE`, all files run. */
const LANES = {
  quick: [
    project("unit", { exclude: SLOW_UNITS }),
    simulations({ include: QUICK_SIMULATIONS }),
    project("integration", { include: QUICK_INTEGRATION }),
  ],
  slow: [
    project("unit", { include: SLOW_UNITS }),
    simulations({ exclude: QUICK_SIMULATIONS }),
    project("integration", { exclude: QUICK_INTEGRATION }),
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

/** A fresh clone has no recorded durations, and vitest then orders the files by their size. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      LONGEST.some((file) => moduleId.endsWith(file)) ? 0 : 1;
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

export default defineConfig({
  test: {
    // By default vitest leaves one core unused, which halves the throughput on two cores.
    maxWorkers: availableParallelism(),
    globalSetup: "test/harness/global-setup.ts",
    sequence: { sequencer: LongestFirst },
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
