import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type ProcessOptions, type Server, spawnServer } from "../../cmd/testing/launcher/index.js";

export type { Exit } from "../../cmd/testing/launcher/index.js";

/** The checkout. Benchmarks run a compiled copy of this file, in `dist/bench`. */
export const ROOT = path
  .resolve(path.dirname(fileURLToPath(import.meta.url)), "../..")
  .replace(/[\\/]dist[\\/]bench$/, "");
/** The folder of the build under test, relative to its checkout. See `precompiled.ts`. */
export const BUILD = process.env.TEST_PRECOMPILED === "1" ? "dist/precompiled" : "dist";

/** The package of that build. ES modules inside it can import it by name. */
export const PACKAGE = BUILD === "dist" ? ROOT : path.join(ROOT, BUILD);

/** The URL of a bundle, such as `index`. A process must take all its bundles from one build. */
export const bundleUrl = (name: string): string =>
  pathToFileURL(path.join(ROOT, BUILD, `lib/${name}.js`)).href;

export const NORNICD = path.join(ROOT, BUILD, "cmd/nornicd/main.js");
export const LAUNCHER = path.join(ROOT, BUILD, "cmd/nornic-replication/main.js");
/** The argument of `node --require` that replaces the SQLite drivers. */
export const REGISTER = path.join(ROOT, BUILD, "lib/register.cjs");
export const NORNICCTL = path.join(ROOT, BUILD, "cmd/nornicctl/main.js");

export type Nornicd = Server;

export interface NornicdOptions extends Pick<ProcessOptions, "environment" | "args" | "wrapper"> {
  readonly dataDir: string;
  /** The entry point of another release. */
  readonly program?: string | undefined;
}

/**
 * Starts a single server process, with HTTP on a free port.
 * @throws StartError with the log if the process exits before it is listening
 */
export function startNornicd({ dataDir, program, ...options }: NornicdOptions): Promise<Nornicd> {
  const environment = { NORNICDB_DATA_DIR: dataDir, ...options.environment };
  return spawnServer({ ...options, program: program ?? NORNICD, environment }).ready;
}
