import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { bundleProgram } from "../../../test/harness/bundle-program.ts";

/** Keeps about 100 MiB of objects through a collection, drops them, and collects again. */
const PROGRAM = `
  import { collectThisThread } from "./garbage-collection.ts";
  import { anonymousBytes } from "./process-memory.ts";
  globalThis.rows = Array.from({ length: 1e6 }, (_, id) => ({ id, values: [id] }));
  collectThisThread();
  const heldBytes = anonymousBytes();
  globalThis.rows = undefined;
  collectThisThread();
  // V8 may unmap the pages in the background.
  const freedMib = () => (heldBytes - anonymousBytes()) / 2 ** 20;
  for (let polls = 0; polls < 1000 && freedMib() <= 50; polls += 1)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  console.log(freedMib());
`;

/** The main thread requests three collections, one after another, and then the worker requests one. */
const THREADS_PROGRAM = `
  import { once } from "node:events";
  import { isMainThread, parentPort, Worker } from "node:worker_threads";
  import { collectAllThreads, collectOnRequest } from "./garbage-collection.ts";
  import { setProcessMemoryPlan } from "./process-memory.ts";
  const modules = () => process.moduleLoadList.filter((name) => name.includes("undici")).length;
  let served = 0;
  if (isMainThread) {
    setProcessMemoryPlan({});
    const isAsked = Promise.withResolvers();
    collectOnRequest(() => isAsked.resolve((served += 1)));
    const worker = new Worker(process.env.SOURCE, { eval: true });
    once(worker, "message").then(async () => {
      const reports = [];
      for (let round = 0; round < 3; round += 1)
        reports.push((await Promise.all([once(worker, "message"), collectAllThreads()]))[0][0]);
      worker.postMessage("collect");
      await isAsked.promise;
      console.log(JSON.stringify({ reports, served }));
      await worker.terminate();
    });
  } else {
    collectOnRequest(() => parentPort.postMessage([(served += 1), modules()]));
    parentPort.on("message", collectAllThreads).postMessage("ready");
  }
`;

/** The worker stays in each collection until the main thread releases it. */
const SLOW_THREAD_PROGRAM = `
  import { once } from "node:events";
  import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
  import { collectAllThreads, collectOnRequest } from "./garbage-collection.ts";
  import { setProcessMemoryPlan } from "./process-memory.ts";
  import { raiseSignal, sharedCounters } from "./thread-signals.ts";
  async function main() {
    setProcessMemoryPlan({});
    const gate = new Int32Array(new SharedArrayBuffer(4));
    const worker = new Worker(process.env.SOURCE, { eval: true, workerData: gate });
    const count = () => Atomics.load(sharedCounters().collecting, 0);
    const release = () => [Atomics.store(gate, 0, 1), Atomics.notify(gate, 0)];
    await once(worker, "message");
    raiseSignal("collect");
    await once(worker, "message");
    const during = count();
    const startMs = performance.now();
    await collectAllThreads();
    const [waitedMs, afterWait] = [performance.now() - startMs, count()];
    release();
    // It serves the second request too, and then answers.
    await once(worker, "message");
    worker.postMessage("ping");
    await once(worker, "message");
    console.log(JSON.stringify({ during, waitedMs, afterWait, afterEnd: count() }));
    await worker.terminate();
  }
  if (isMainThread) main();
  else {
    collectOnRequest(() => [parentPort.postMessage("collecting"), Atomics.wait(workerData, 0, 0)]);
    parentPort.on("message", () => parentPort.postMessage("pong")).postMessage("ready");
  }
`;

function runThreads(program) {
  const SOURCE = bundleProgram(program, import.meta.dirname);
  const options = { input: SOURCE, env: { SOURCE }, timeout: 90_000 };
  return JSON.parse(`${execFileSync(process.execPath, options)}`);
}

it("waits a second for a thread that is collecting, and then no longer counts it", () => {
  const { waitedMs, ...counts } = runThreads(SLOW_THREAD_PROGRAM);
  expect(waitedMs).toBeGreaterThan(900);
  expect(counts).toEqual({ during: 1, afterWait: 0, afterEnd: 0 });
});

it("collects once per request in every other thread, without loading the HTTP client", () => {
  const { reports, served } = runThreads(THREADS_PROGRAM);
  expect(reports).toEqual([1, 2, 3].map((count) => [count, 0]));
  expect(served).toBe(1);
});

it("returns the pages that a collection has emptied to the kernel", () => {
  const freedMib = Number(
    execFileSync(process.execPath, { input: bundleProgram(PROGRAM, import.meta.dirname) }),
  );
  expect(freedMib).toBeGreaterThan(50);
});
