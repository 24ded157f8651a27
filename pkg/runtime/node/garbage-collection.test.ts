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

it("returns the pages that a collection has emptied to the kernel", () => {
  const { outputFiles } = buildSync({
    stdin: { contents: PROGRAM, resolveDir: import.meta.dirname },
    bundle: true,
    platform: "node",
    write: false,
  });
  const freedMib = Number(execFileSync(process.execPath, { input: outputFiles[0].text }));
  expect(freedMib).toBeGreaterThan(50);
});
