import { defineConfig } from "vitest/config";

/** The tests that `npm run package` runs against an installation, named by `INSTALLED_PROJECT`. */
export default defineConfig({
  test: {
    include: ["test/installed/*.test.ts", "test/integration/tutorial-docs.test.ts"],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    reporters: ["default", "./tools/summary-reporter.mjs"],
    expect: { poll: { timeout: 60_000 } },
    testTimeout: 600_000,
    hookTimeout: 120_000,
    fileParallelism: false,
  },
});
