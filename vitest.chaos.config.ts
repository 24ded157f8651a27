import { defineConfig } from "vitest/config";

/** `npm run chaos`: kills, partitions and disk faults against real processes, one file at a time. */
export default defineConfig({
  test: {
    name: "chaos",
    include: ["test/chaos/**/*.test.ts"],
    setupFiles: ["test/harness/print-logs.ts"],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    reporters: ["default", "./tools/summary-reporter.mjs"],
    env: { TEST_SCALE: "full" },
    testTimeout: 3_600_000,
    hookTimeout: 120_000,
    fileParallelism: false,
  },
});
