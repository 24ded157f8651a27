import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Worker } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { planMemory } from "../../../pkg/base/memory-plan.ts";
import { setProcessMemoryPlan } from "../../../pkg/runtime/node/process-memory.ts";
import { bundleUrl } from "../../harness/nornicd.ts";

it.each([
  { budgetMib: undefined, youngMib: 24 },
  { budgetMib: 256, youngMib: 3 },
])("the writer's young generation follows the budget: %o", async ({ budgetMib, youngMib }) => {
  const { openSqliteStorage } = await import(bundleUrl("storage"));
  const folder = mkdtempSync(path.join(tmpdir(), "worker-limits-"));
  const workers: Worker[] = [];
  const onWorker = (worker: Worker) => workers.push(worker);
  process.on("worker", onWorker);
  setProcessMemoryPlan(budgetMib && planMemory(budgetMib * 2 ** 20));
  const storage = await openSqliteStorage({ path: `${folder}/graph.db`, threads: "worker" });
  onTestFinished(async () => {
    process.off("worker", onWorker);
    setProcessMemoryPlan(undefined);
    await storage.close();
    rmSync(folder, { recursive: true });
  });
  const sizes = workers.map(({ resourceLimits }) => resourceLimits.maxYoungGenerationSizeMb);
  expect(Math.max(...sizes)).toBe(youngMib);
});
