import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { bundleProgram } from "../../../test/harness/bundle-program.ts";

const MIB = 1024 * 1024;

/** Begins a stream, takes more memory, and prints the major collections while 150 MB pass. */
const PROGRAM = `
  import { constants, PerformanceObserver } from "node:perf_hooks";
  import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";
  import { countWrite } from "./bulk-writes.ts";
  import { paceCollector } from "./collector-pace.ts";
  import { GARBAGE_PERCENT, setHeapGrowth } from "./thread-limits.ts";
  const [writeBytes, limitBytes, heldBytes] = JSON.parse(process.env.CASE);
  let collections = 0;
  new PerformanceObserver((list) => {
    for (const { detail } of list.getEntries())
      collections += detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
  }).observe({ entryTypes: ["gc"] });
  paceCollector(GARBAGE_PERCENT, () => limitBytes);
  setHeapGrowth(GARBAGE_PERCENT);
  globalThis.live = Array.from({ length: 2e5 }, (_, id) => ({ id }));
  async function stream() {
    collections = 0;
    const recent = [];
    for (let at = 0; at < 150; at += 1) {
      recent[at % 4] = Buffer.allocUnsafe(7e5).toString("base64");
      for (let bytes = 0; bytes < 1e6; bytes += writeBytes) countWrite(writeBytes);
      await turn();
    }
    return collections;
  }
  stream().then(async () => {
    globalThis.held = Buffer.alloc(heldBytes, 1);
    await sleep(150);
    console.log(await stream());
  });
`;

/** A worker begins a stream, and prints what its end has cost. It is idle until then. */
const WORKER_PROGRAM = `
  import { writeSync } from "node:fs";
  import { constants, PerformanceObserver } from "node:perf_hooks";
  import { isMainThread, Worker } from "node:worker_threads";
  import { countWrite } from "./bulk-writes.ts";
  import { paceCollector } from "./collector-pace.ts";
  import { collectOnRequest } from "./garbage-collection.ts";
  if (isMainThread) {
    let calls = 0;
    paceCollector(0, () => (calls++ === 0 ? Infinity : 0));
    new Worker(process.env.SOURCE, { eval: true });
  } else {
    let forced = 0;
    const alive = setTimeout(() => process.exit(1), 60_000);
    const report = () => {
      const modules = process.moduleLoadList.filter((name) => name.includes("undici"));
      writeSync(1, JSON.stringify({ forced, modules }));
      clearTimeout(alive);
    };
    new PerformanceObserver((list) => {
      const isFirst = forced === 0;
      for (const { detail } of list.getEntries())
        forced += detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR && detail.flags !== 0;
      if (isFirst && forced > 0) setImmediate(report);
    }).observe({ entryTypes: ["gc"] });
    collectOnRequest();
    countWrite(4 * 1024 * 1024);
  }
`;

it("pauses a thread for one collection at the end of large writes, and keeps none alive", () => {
  const SOURCE = bundleProgram(WORKER_PROGRAM, import.meta.dirname);
  const output = execFileSync(process.execPath, {
    input: SOURCE,
    env: { SOURCE },
    timeout: 90_000,
  });
  expect(JSON.parse(`${output}`)).toEqual({ forced: 1, modules: [] });
});

it("collects less often during large writes, unless the process is short of memory", () => {
  const input = bundleProgram(PROGRAM, import.meta.dirname);
  const collections = (...given: [write: number, limit: number, held: number]): number => {
    const env = { CASE: JSON.stringify(given) };
    return Number(execFileSync(process.execPath, { input, env }));
  };
  const paced = collections(MIB, 2 ** 40, 0);
  expect(collections(4_096, 2 ** 40, 0)).toBeGreaterThan(2 * paced);
  expect(collections(MIB, 64 * MIB, 0)).toBeGreaterThan(2 * paced);
  expect(collections(MIB, 512 * MIB, 256 * MIB)).toBeGreaterThan(2 * paced);
});
