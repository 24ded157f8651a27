import { defineConfig } from "vitest/config";
import { nativeSources } from "./tools/native-sources.mjs";

/** Coverage and watch mode need the sources in Vite's module graph. */
const isPlainRun = process.argv.includes("run") && !process.argv.includes("--coverage");
const plugins = isPlainRun ? [await nativeSources(import.meta.dirname)] : [];

/** Detects hangs only: on a loaded machine a test can take many times longer than usual. */
const TIMEOUTS = { testTimeout: 300_000, hookTimeout: 300_000 };

/** Bundles are loaded natively, because transforming them again takes longer than the tests. */
const BUILT = { server: { deps: { external: [/\/dist\//] } } };

/**
 * Files share a worker process and its module cache. Starting a process and importing the sources
 * for every file costs more than most files take to run. These tests must restore global state.
 */
const SHARED_WORKERS = { isolate: false, restoreMocks: true, unstubEnvs: true };

const lane = (name: string, include: string[], extra: Record<string, unknown> = {}) => ({
  plugins,
  test: {
    name,
    include,
    setupFiles: ["test/harness/file-setup.ts"],
    ...TIMEOUTS,
    ...BUILT,
    ...extra,
  },
});

const units = lane(
  "unit",
  ["pkg/**/*.test.ts", "cmd/**/*.test.ts", "console/**/*.test.ts", "tools/**/*.test.ts"],
  SHARED_WORKERS,
);
const contracts = lane(
  "contract",
  ["test/contract/**/*.test.ts", "test/compat/formats/*.test.ts"],
  SHARED_WORKERS,
);
const scenarios = lane("scenario", ["test/scenario/**/*.test.ts"]);
const simulations = lane(
  "simulation",
  ["test/simulation/**/*.test.ts", "test/support/**/*.test.ts"],
  // CI runs this lane at the lowest priority, where it may get a tenth of a core.
  { ...SHARED_WORKERS, testTimeout: 1_200_000 },
);
const processes = (include: string[], exclude: string[] = []) =>
  lane("process", include, { exclude });

/** Integration tests that need no cluster. */
const ONE_NODE = [
  "docs",
  "limits-page",
  "operations/monitoring",
  "cli/nornicctl",
  "frontend/server",
  "storage/storage-worker",
  "library/wiring",
].map((name) => `test/integration/${name}.test.ts`);
/** The quick lane runs only a sample of the storage contract on worker threads. */
const QUICK_ONLY = ONE_NODE.filter((file) => !file.includes("storage-worker"));
const PROCESSES = ["test/integration/**/*.test.ts", "test/compat/*.test.ts"];

/**
 * `npm test` runs the quick lane, with an eighth of the simulation seeds. `npm run test:slow` runs
 * the remaining files and all seeds. Without `LANE`, everything runs.
 */
const LANES = {
  quick: [units, contracts, simulations, processes(ONE_NODE)],
  slow: [scenarios, simulations, processes(PROCESSES, QUICK_ONLY)],
  all: [units, contracts, scenarios, simulations, processes(PROCESSES)],
};

export default defineConfig({
  test: {
    // By default vitest leaves one core unused, which halves the throughput on two cores.
    maxWorkers: "100%",
    globalSetup: "test/harness/global-setup.ts",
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
