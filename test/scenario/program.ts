/** Scenarios run twice: from the sources on one thread, and from the build on the default threads. */

export const IS_SINGLE_THREADED = process.env.SCENARIO_THREADS === "single";

export const THREAD_SETTINGS = IS_SINGLE_THREADED ? { NORNICDB_CLUSTER_THREADS: "single" } : {};

export const program: typeof import("../harness/server-program.ts") = IS_SINGLE_THREADED
  ? await import("../harness/server-program.ts")
  : await import(new URL("../../dist/lib/own-server.js", import.meta.url).href);
