import { isActiveActive } from "../../pkg/config/config.ts";
import type { Config, LoadedConfig } from "../../pkg/config/index.ts";
import type { RunningServer } from "../../pkg/database/server/index.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { paceCollector } from "../../pkg/runtime/node/collector-pace.ts";
import { pinoLogger, prettyFormat } from "../../pkg/runtime/node/logger.ts";
import { processMemoryPlan } from "../../pkg/runtime/node/process-memory.ts";
import { GARBAGE_PERCENT, tuneV8 } from "../../pkg/runtime/node/thread-limits.ts";
import { EXIT } from "../exit-codes.ts";
import {
  checkedForStart,
  consoleUrlOf,
  listeningLine,
  type OpenServer,
  runServer,
} from "./run-server.ts";

/** Timeout for a graceful shutdown. A supervisor would kill the process soon after. */
const SHUTDOWN_TIMEOUT_MS = 10_000;

/**
 * Runs the server until a signal or a fatal error. It then exits explicitly, so that a handle leaked
 * by a dependency cannot keep the process alive.
 * @param load reads the current settings; called again for each reload
 */
export async function serve(load: () => LoadedConfig, open: OpenServer = start): Promise<never> {
  const started = checkedForStart(load());
  const { config, origins } = started;
  const isInteractive = process.stderr.isTTY && origins.get("log.format")?.source === "default";
  const format = isInteractive ? "pretty" : config.log.format;
  const { logger, setLevel } = pinoLogger({
    level: config.log.level,
    format: format === "pretty" ? await prettyFormat({ colors: process.stderr.isTTY }) : undefined,
  });
  exitOnUncaughtError(logger);
  // A closed stdout pipe must not kill the server.
  process.stdout.on("error", () => {});
  const signalled = onceSignalled(logger);
  process.on("SIGHUP", () => {}); // the default action would terminate the process
  paceCollector(GARBAGE_PERCENT, () => processMemoryPlan()?.budgetBytes ?? Infinity);
  const onServing = (server: RunningServer, reload: () => void): void => {
    tuneV8(isActiveActive(config));
    process.on("SIGHUP", reload);
    const { stdout } = process;
    stdout.write(stdout.isTTY ? banner(server, config) : listeningLine(server, config));
  };
  const onStopping = (): void => void setTimeout(forceExit, SHUTDOWN_TIMEOUT_MS, logger);
  const deps = { load, open, logger, setLevel, signalled, onServing, onStopping };
  process.exit(await runServer(started, deps));
}

function forceExit(logger: Logger): never {
  logger.log(
    "error",
    "stop_forced",
    `Shutdown timed out after ${SHUTDOWN_TIMEOUT_MS / 1_000} s: exiting now. No acknowledged write is lost`,
  );
  process.exit(EXIT.internal);
}

/** The startup banner for a terminal. */
function banner(server: RunningServer, config: Config): string {
  const { httpUrl, boltUrl, sqlUrl, nodeId } = server;
  const rows = [
    ["Console", consoleUrlOf(server, config)],
    ["HTTP", httpUrl],
    ["Bolt", boltUrl],
    ["SQL", sqlUrl],
    ["data", config.dataDir],
  ].filter(([, value]) => value !== null);
  const lines = rows.map(([name, value]) => `  ${name?.padEnd(7)}  ${value}\n`);
  return `\n${nodeId} is running; Ctrl-C stops it\n${lines.join("")}\n`;
}

/**
 * Starts a database server or a witness, which arbitrates failover and stores no data. Each is
 * imported on demand, so that neither loads the other's code.
 */
async function start(
  { config }: LoadedConfig,
  logger: Logger,
  stopping: AbortSignal,
): Promise<RunningServer> {
  if (config.witness) return (await import("./witness.ts")).startWitness(config, logger);
  return (await import("../../pkg/database/server/server.ts")).startServer(config, logger, {
    ownsProcess: true,
    stopping,
  });
}

/**
 * Signals within this window count as one: a launcher forwards the signal that the terminal already
 * sent to the whole process group.
 */
const DUPLICATE_SIGNAL_MS = 1_000;

function onceSignalled(logger: Logger): Promise<void> {
  return new Promise((resolve) => {
    let firstMs: number | undefined;
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      process.on(signal, () => {
        const nowMs = performance.now();
        if (firstMs === undefined) {
          firstMs = nowMs;
          logger.log("info", "stopping", `${signal}: finishing in-flight requests`);
          resolve();
        } else if (nowMs - firstMs > DUPLICATE_SIGNAL_MS) {
          logger.log("warn", "stop_forced", `${signal} again: stopping immediately`);
          process.exit(EXIT.failed);
        }
      });
    }
  });
}

/** Exits on an uncaught error instead of continuing in an inconsistent state (rule FC-181). */
function exitOnUncaughtError(logger: Logger): void {
  const die = (error: unknown) => {
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
    logger.log("error", "internal_error", stack);
    process.exit(EXIT.internal);
  };
  process.on("uncaughtException", die);
  process.on("unhandledRejection", die);
}
