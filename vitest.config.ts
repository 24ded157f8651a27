import { defineConfig } from "vitest/config";

/** For what hangs, not for what is slow: on a busy machine seconds become minutes. */
const PATIENT = { testTimeout: 300_000, hookTimeout: 300_000 };

/** What is built runs as it is: to transform it again takes longer than the tests. */
const BUILT = { server: { deps: { external: [/\/dist\//] } } };

const lane = (name: string, include: string[], extra: Record<string, unknown> = {}) => ({
  test: { name, include, environment: "node", ...PATIENT, ...BUILT, ...extra },
});

const units = lane("unit", ["pkg/**/*.test.ts", "cmd/**/*.test.ts", "tools/**/*.test.ts"]);
const contracts = lane("contract", ["test/contract/**/*.test.ts"]);
const scenarios = lane("scenario", ["test/scenario/**/*.test.ts"]);
const simulations = lane("simulation", [
  "test/simulation/**/*.test.ts",
  "test/support/**/*.test.ts",
]);
const processes = (include: string[], exclude: string[] = []) =>
  lane("process", include, { exclude });

/** One server, its threads and its command line: what needs no cluster. */
const ONE_NODE = ["docs", "monitoring", "nornicctl", "server", "storage-worker", "wiring"].map(
  (name) => `test/integration/${name}.test.ts`,
);
const PROCESSES = ["test/{integration,compat}/**/*.test.ts"];

/**
 * `npm test` is the quick lane; `npm run test:slow` has what that leaves out, and all runs of the
 * simulations, of which the quick lane takes a part. Without `LANE` there is everything.
 */
const LANES = {
  quick: [units, contracts, simulations, processes(ONE_NODE)],
  slow: [scenarios, simulations, processes(PROCESSES, ONE_NODE)],
  all: [units, contracts, scenarios, simulations, processes(PROCESSES)],
};

export default defineConfig({
  test: {
    // Unasked, vitest leaves one core to itself: on two cores that is one file at a time.
    maxWorkers: "100%",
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
