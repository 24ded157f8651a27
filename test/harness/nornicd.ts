import path from "node:path";
import { pathToFileURL } from "node:url";
import {
  type LaunchOptions,
  type ProcessOptions,
  type Server,
  spawnServer,
} from "../../cmd/testing/launcher/index.ts";

export type { Exit } from "../../cmd/testing/launcher/index.ts";

/** The checkout. ES modules inside it can import the package by name. */
export const ROOT = path.resolve(import.meta.dirname, "../..");

/** The URL of a bundle, such as `index`. */
export const bundleUrl = (name: string): string =>
  pathToFileURL(path.join(ROOT, `dist/lib/${name}.js`)).href;

export const NORNICD = path.join(ROOT, "dist/cmd/nornicd/main.js");
export const LAUNCHER = path.join(ROOT, "dist/cmd/nornic-replication/main.js");
/** The argument of `node --require` that replaces the SQLite drivers. */
export const REGISTER = path.join(ROOT, "dist/lib/register.cjs");
export const NORNICCTL = path.join(ROOT, "dist/cmd/nornicctl/main.js");

export type Nornicd = Server;

type StartInProcess = (options: ProcessOptions) => ReturnType<typeof spawnServer> | undefined;
let startInProcess: StartInProcess | undefined;

/** Selects how the current test file starts its nodes. See `placement.ts`. */
export function setInProcessStart(start: StartInProcess | undefined): void {
  startInProcess = start;
}

/** Like `spawnServer`, but a plain start of `nornicd` may run in this process. */
export const spawnNode: typeof spawnServer = (options) => {
  const {
    program,
    environment,
    topology: _,
    ...others
  } = options as ProcessOptions & LaunchOptions;
  const isPlain = program === NORNICD && Object.values(others).every((one) => one === undefined);
  return (
    (isPlain && startInProcess?.({ program, environment: { ...environment } })) ||
    spawnServer(options)
  );
};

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
  return spawnNode({ ...options, program: program ?? NORNICD, environment }).ready;
}
