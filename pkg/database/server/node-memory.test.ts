import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { MemoryMonitor } from "../../admin/memory/memory-monitor.ts";
import type { Config } from "../../config/index.ts";
import { type Logger, silentLogger } from "../../runtime/index.ts";
import { memoryPlanOf } from "./node-memory.ts";

const MIB = 1024 * 1024;

it.each([
  { set: undefined, limit: null, owns: true, budget: undefined },
  { set: undefined, limit: 512, owns: true, budget: 512 },
  { set: undefined, limit: 512, owns: false, budget: undefined },
  { set: 300, limit: 512, owns: false, budget: 300 },
  { set: 0, limit: 512, owns: true, budget: undefined },
  { set: 1_024, limit: 512, owns: true, budget: 1_024, warning: "exceeds the container" },
  { set: undefined, limit: 128, owns: true, budget: 256, warning: "exceeds the container" },
  { set: 100, limit: null, owns: true, budget: 256, warning: "is raised to" },
  { set: 512, limit: null, owns: true, budget: 512, cache: 400, warning: "READ_CACHE_BYTES" },
])("derives the budget: %o", ({ set, limit, owns, budget, cache = 0, warning }) => {
  const warnings: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    log: (_level, _event, text) => void warnings.push(text),
  };
  const query = { readCacheBytes: cache * MIB } as Config["query"];
  const plan = memoryPlanOf(
    { memoryBytes: set && set * MIB, query },
    owns,
    logger,
    limit && limit * MIB,
  );
  expect(plan && plan.budgetBytes / MIB).toBe(budget);
  expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
});

function monitored() {
  const time = new VirtualTime();
  const state = { live: 100, garbage: 0, collections: 0, pressure: [] as boolean[] };
  const monitor = new MemoryMonitor({
    budgetBytes: 1_000,
    clock: time,
    timers: time,
    measure: () => state.live + state.garbage,
    collect: async () => {
      state.garbage = 0;
      state.collections += 1;
    },
    onPressure: (isOn) => state.pressure.push(isOn),
  });
  return { time, state, monitor };
}

it("collects garbage once it is near the budget, or before large work", async () => {
  const { time, state, monitor } = monitored();
  state.garbage = 300;
  await time.advance(5_000);
  await monitor.makeRoom(100);
  expect(state.collections).toBe(0);
  expect(await monitor.makeRoom(500)).toBe(900);
  expect(state.collections).toBe(1);
  state.garbage = 880;
  await time.advance(5_000);
  expect(state).toMatchObject({ collections: 2, pressure: [] });
});

it("reports pressure while live data is near the budget", async () => {
  const { time, state, monitor } = monitored();
  state.live = 980;
  await time.advance(1_000);
  expect(state.pressure).toEqual([true]);
  [state.live, state.garbage] = [100, 880];
  await time.advance(2_000);
  expect(state.pressure).toEqual([true, false]);
  monitor.stop();
  expect(time.pending()).toBe(0);
});
