import { existsSync } from "node:fs";
import { Worker, type WorkerOptions } from "node:worker_threads";
import { processMemoryPlan } from "./process-memory.ts";
import { systemError } from "./system-error.ts";

/**
 * Locates a worker script, `<name>.js` next to the calling module.
 * @param moduleUrl - the caller's `import.meta.url`, which a CommonJS bundle leaves undefined
 * @throws Error with code `ENOENT` if the file is missing, as it is in an application's bundle
 */
export function threadProgram(name: string, moduleUrl: string | undefined): URL {
  const program = moduleUrl === undefined ? undefined : new URL(`./${name}.js`, moduleUrl);
  if (program !== undefined && existsSync(program)) return program;
  throw systemError(
    "ENOENT",
    `a thread did not start: its program ${program ?? `${name}.js`} is missing. ` +
      "If the application is bundled, mark the package nornic-replication as external " +
      "(esbuild: --external:nornic-replication); otherwise reinstall the package",
  );
}

const OWN_THREAD = "isNornicThread";
const OWN_PROGRAM = `data:text/javascript,globalThis.${OWN_THREAD}`;

/** True in a thread from `startThread`, once the preloads that it inherits have run. */
export function isOwnThread(): boolean {
  return OWN_THREAD in globalThis;
}

/** @param program - the first argument of `new Worker` */
export function isOwnThreadProgram(program: unknown): boolean {
  return program instanceof URL && program.href.startsWith(OWN_PROGRAM);
}

/**
 * Starts a thread that inherits the Node.js options of the process, such as loaders and permissions.
 * Node.js refuses a file as the entry point under `--input-type`, so a `data:` module imports it.
 */
export function startThread(program: URL, options: WorkerOptions): Worker {
  const rest = ` = true; await import(${JSON.stringify(program.href)});`;
  return new Worker(new URL(OWN_PROGRAM + encodeURIComponent(rest)), withinPlan(options));
}

function withinPlan(options: WorkerOptions): WorkerOptions {
  const plan = processMemoryPlan();
  if (plan === undefined) return options;
  const { maxYoungGenerationSizeMb: wanted = Infinity, ...limits } = options.resourceLimits ?? {};
  const maxYoungGenerationSizeMb = Math.min(wanted, plan.youngGenerationBytes / 2 ** 20);
  return { ...options, resourceLimits: { ...limits, maxYoungGenerationSizeMb } };
}
