import { execFileSync } from "node:child_process";
import { buildSync } from "esbuild";
import { expect, it } from "vitest";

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

function bundle(contents) {
  const stdin = { contents, resolveDir: import.meta.dirname };
  return buildSync({ stdin, bundle: true, platform: "node", write: false }).outputFiles[0].text;
}

it("collects once per request in every other thread, without loading the HTTP client", () => {
  const SOURCE = bundle(THREADS_PROGRAM);
  const options = { input: SOURCE, env: { SOURCE }, timeout: 90_000 };
  const { reports, served } = JSON.parse(`${execFileSync(process.execPath, options)}`);
  expect(reports).toEqual([1, 2, 3].map((count) => [count, 0]));
  expect(served).toBe(1);
});

it("returns the pages that a collection has emptied to the kernel", () => {
  const freedMib = Number(execFileSync(process.execPath, { input: bundle(PROGRAM) }));
  expect(freedMib).toBeGreaterThan(50);
});
