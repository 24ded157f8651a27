/** For each test file: seeds the property tests, selects tests and threads, measures CPU time. */

import { readFileSync } from "node:fs";
import { setSourceMapsSupport } from "node:module";
import path from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect } from "vitest";
import { placeNodesOf } from "./placement.ts";
import { REPETITIONS } from "./repetitions.ts";
import { skipRepetitions } from "./skip-repetitions.ts";

declare module "vitest" {
  interface TaskMeta {
    /** Recorded by tools/summary-reporter.mjs. */
    cpuSeconds?: number;
  }
}

const CLOCK_TICKS_PER_SECOND = 100;

/** On Linux, this includes the child processes that have exited. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (process.platform !== "linux") return own;
  const stat = readFileSync("/proc/self/stat", "utf8");
  const [cutime, cstime] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(14);
  return own + (Number(cutime) + Number(cstime)) / CLOCK_TICKS_PER_SECOND;
}

fc.configureGlobal({ seed: Number(process.env.SIM_SEED ?? 1) });

// Importing the undici package can replace the dispatcher of Node's own fetch, which then rejects
// some requests. Using `Headers` makes Node install its dispatcher first.
void new Headers();
const DISPATCHER = Symbol.for("undici.globalDispatcher.1");
const dispatcher = Reflect.get(globalThis, DISPATCHER);
afterAll(() => void Reflect.set(globalThis, DISPATCHER, dispatcher));

// vitest enables them, and Node.js would then read the map of each bundle that a test imports.
if (!process.env.NODE_OPTIONS?.includes("--enable-source-maps")) setSourceMapsSupport(false);

// Each build empties this cache, because its files have new names. The worker has its own.
process.env.NODE_COMPILE_CACHE = path.join(
  import.meta.dirname,
  "../../dist/compile-cache/programs",
);

const environment = { ...process.env };
afterAll(() => {
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
});

await placeNodesOf(expect.getState().testPath ?? "");

// biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern, in which it looks for fixtures
beforeAll(({}, file) => {
  skipRepetitions(file, REPETITIONS[file.name.replace(/^test\/|\.test\.ts$/g, "")] ?? []);
});

const before = cpuSeconds();
// biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern, in which it looks for fixtures
afterAll(({}, file) => {
  file.meta.cpuSeconds = cpuSeconds() - before;
});
