import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import type { Environment } from "./topology.ts";

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** The line that a server prints to standard output once it accepts requests. */
export interface Listening {
  readonly event: "listening";
  readonly http: string;
  readonly bolt?: string | null;
  readonly sql?: string | null;
  /** The cluster's id. Only test server nodes (`node-process.ts`) print it; nornicd does not. */
  readonly clusterId?: string;
}

export interface ProcessOptions {
  /** The script to run: `nornicd`, or a program that prints the same `listening` line. */
  readonly program: string;
  readonly args?: readonly string[];
  readonly environment?: Environment;
  /**
   * The base environment variables, to which `environment` is added. Defaults to those of this
   * process.
   */
  readonly inherited?: NodeJS.ProcessEnv;
  /** The command that runs `program`. Defaults to the current Node.js executable. */
  readonly runtime?: string;
  /** A command prefix, such as `strace …` or `ip netns exec …`. */
  readonly wrapper?: readonly string[];
  readonly cwd?: string;
  /**
   * Where standard error goes: a file descriptor, or `inherit`. By default it is kept in memory and
   * returned by `log`.
   */
  readonly stderr?: number | "inherit";
  /** Opens a channel for `process.send`. */
  readonly ipc?: boolean;
  /** Recognizes the readiness line of a program that has its own format. */
  readonly parseListening?: (line: string) => Listening | undefined;
}

export interface ProcessHandle {
  readonly process: ChildProcess;
  /** Resolves once the process has exited and its output has been read. */
  readonly exited: Promise<Exit>;
  kill(signal: NodeJS.Signals): Promise<Exit>;
}

export interface ServerProcess extends ProcessHandle {
  /** Standard error so far. */
  log(): string;
}

/** A process that has reported that it is listening. */
export interface Server extends ServerProcess {
  /** The base URL of its HTTP listener. */
  readonly url: string;
  readonly listening: Listening;
}

/** The process exited before it was listening. */
export class StartError extends Error {
  /** What the process printed to standard output. */
  readonly output: string;

  constructor({ code, signal }: Exit, output: string, log: string) {
    super(`nornicd exited with ${code ?? signal} before it was listening:\n${log}`);
    this.output = output;
  }
}

function parseJsonLine(line: string): Listening | undefined {
  return line.startsWith('{"event":"listening"') ? (JSON.parse(line) as Listening) : undefined;
}

/**
 * Starts a server. By default it serves only HTTP, on a free loopback port.
 * @returns the process, which can be signalled at once; `ready` rejects with a `StartError`
 */
export function spawnServer(
  options: ProcessOptions,
): ServerProcess & { readonly ready: Promise<Server> } {
  const { program, args = [], wrapper = [], runtime = process.execPath, cwd } = options;
  const [command, ...rest] = [...wrapper, runtime, program, ...args];
  const child = spawn(command as string, rest, {
    cwd,
    stdio: ["ignore", "pipe", options.stderr ?? "pipe", ...(options.ipc ? ["ipc" as const] : [])],
    env: {
      ...(options.inherited ?? process.env),
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
      NORNICDB_BOLT_ENABLED: "false",
      ...options.environment,
    },
  });
  let log = "";
  child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
    log += chunk;
  });
  // Wait for the "close" event: at the "exit" event the last log lines may still be in the pipe.
  const exited = once(child, "close").then(([code, signal]) => ({ code, signal }) as Exit);
  const handle: ServerProcess = {
    process: child,
    exited,
    log: () => log,
    kill: (signal) => {
      child.kill(signal);
      return exited;
    },
  };
  const ready = new Promise<Server>((resolve, reject) => {
    const parse = options.parseListening ?? parseJsonLine;
    let output = "";
    createInterface({ input: child.stdout as Readable }).on("line", (line) => {
      const listening = parse(line);
      if (listening === undefined) output += `${line}\n`;
      else resolve({ ...handle, url: listening.http, listening });
    });
    exited.then((exit) => reject(new StartError(exit, output.trimEnd(), log)), reject);
  });
  return { ...handle, ready };
}

/**
 * Starts any command in its own process group, so that a signal also reaches the program behind a
 * wrapper such as `npm start`. Its output goes to `onLine`.
 */
export function spawnCommand(
  [command, ...args]: readonly string[],
  environment: Environment,
  onLine: (line: string) => void,
  cwd?: string,
): ProcessHandle {
  const detached = process.platform !== "win32";
  const env = { ...process.env, ...environment };
  const child = spawn(command as string, args, {
    stdio: ["ignore", "pipe", "pipe"],
    env: cwd === undefined ? env : { ...env, PWD: cwd },
    cwd,
    detached,
  });
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", onLine);
  let isClosed = false;
  const exited = once(child, "close").then(([code, signal]): Exit => {
    isClosed = true;
    return { code, signal };
  });
  const kill = (signal: NodeJS.Signals): Promise<Exit> => {
    try {
      if (!isClosed && child.pid) process.kill(detached ? -child.pid : child.pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
    return exited;
  };
  return { process: child, exited, kill };
}
