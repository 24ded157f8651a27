/** `nornic-replication` without a subcommand: a local graph database for evaluation and tests. */

import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { messageOf } from "../../pkg/base/message-of.ts";
import { VERSION } from "../../pkg/base/version.ts";
import { EXIT } from "../exit-codes.ts";
import type { TestServer } from "./index.ts";
import { freePorts, isFree } from "./launcher/free-ports.ts";

/** After Ctrl-C, how long a start in progress may take to finish, so that it can be cleaned up. */
const START_MS_MAX = 2_000;

interface CliOptions {
  readonly data: string | undefined;
  readonly snapshot: string | undefined;
  readonly nodes: number | undefined;
  readonly boltPort: number | undefined;
  readonly httpPort: number | undefined;
}

/** @throws Error for invalid arguments */
function parseOptions(args: readonly string[], help: string): CliOptions | string {
  const { values } = parseArgs({
    args: [...args],
    options: {
      data: { type: "string" },
      snapshot: { type: "string" },
      nodes: { type: "string" },
      "bolt-port": { type: "string" },
      "http-port": { type: "string" },
      version: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return help;
  if (values.version) return `${VERSION}\n`;
  const integer = (name: "nodes" | "bolt-port" | "http-port") => {
    const text = values[name];
    if (text === undefined || /^\d{1,5}$/.test(text))
      return text === undefined ? text : Number(text);
    throw new Error(`--${name}: expected an integer; got ${text}`);
  };
  const { data, snapshot } = values;
  const nodes = integer("nodes");
  const [boltPort, httpPort] = [integer("bolt-port"), integer("http-port")];
  return { data, snapshot, nodes: nodes === 1 ? undefined : nodes, boltPort, httpPort };
}

/**
 * Returns `given` if it is set, otherwise the default port if it is free, otherwise any free port.
 */
async function portOr(given: number | undefined, defaultPort: number): Promise<number> {
  return given ?? ((await isFree(defaultPort)) ? defaultPort : ((await freePorts(1))[0] ?? 0));
}

async function start(options: CliOptions): Promise<TestServer> {
  const { data: dataDir, snapshot, nodes } = options;
  const { startTestServer } = await import("./index.ts");
  if (nodes !== undefined) return startTestServer({ nodes, dataDir, snapshot });
  const boltPort = await portOr(options.boltPort, 7687);
  const httpPort = await portOr(options.httpPort, 7474);
  return startTestServer({ dataDir, snapshot, boltPort, httpPort });
}

function fail(code: number, error: unknown): never {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exit(code);
}

/** @returns the exit code */
export async function serverCommand(args: readonly string[], help: string): Promise<number> {
  let options: CliOptions | string;
  try {
    options = parseOptions(args, help);
  } catch (error) {
    fail(EXIT.usage, error);
  }
  if (typeof options === "string") {
    process.stdout.write(options);
    return EXIT.ok;
  }
  // One Ctrl-C can arrive twice, from the terminal and from npx, so a repeated signal is ignored.
  const stopped = new Promise<void>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
      process.on(signal, () => resolve());
  });
  const starting = start(options).catch((error: unknown) => fail(EXIT.failed, error));
  // After a signal, wait only a limited time for the server to finish starting, then exit.
  const server = await Promise.race([starting, stopped.then(() => pause(START_MS_MAX))]);
  if (server === undefined) return EXIT.failed;
  process.stdout.write(`${server.bolt}\n${server.http}\n`);
  if (process.stderr.isTTY) {
    const end = options.data === undefined ? "stops it and deletes its data" : "stops it";
    process.stderr.write(`Ctrl-C ${end}\n`);
  }
  await stopped;
  await server.close();
  return EXIT.ok;
}
