import { isActiveActive } from "../../pkg/config/config.ts";
import {
  type Config,
  isWildcard,
  type LoadedConfig,
  renderProblems,
} from "../../pkg/config/index.ts";
import { recordStartFailure } from "../../pkg/data-dir/start-failure.ts";
import type { RunningServer } from "../../pkg/database/server/index.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { paceCollector } from "../../pkg/runtime/node/collector-pace.ts";
import { pinoLogger, prettyFormat } from "../../pkg/runtime/node/logger.ts";
import { processMemoryPlan } from "../../pkg/runtime/node/process-memory.ts";
import { GARBAGE_PERCENT, tuneV8 } from "../../pkg/runtime/node/thread-limits.ts";
import { systemClock, systemTimers } from "../../pkg/runtime/node/time.ts";
import { ConfigFileCheck } from "../../pkg/wiring/settings/config-file-check.ts";
import { secretDigests } from "../../pkg/wiring/settings/secret-files.ts";
import { withFilesChecked } from "../check-files.ts";
import { EXIT } from "../exit-codes.ts";
import { ConfigReloader } from "./config-reloader.ts";
import { describeError } from "./describe-error.ts";

/** Timeout for a graceful shutdown. A supervisor would kill the process soon after. */
const SHUTDOWN_TIMEOUT_MS = 10_000;

/**
 * Runs the server until a signal or a fatal error. It then exits explicitly, so that a handle leaked
 * by a dependency cannot keep the process alive.
 * @param load reads the current settings; called again for each reload
 */
export async function serve(load: () => LoadedConfig, open = start): Promise<never> {
  const started = checkedForStart(load());
  const { config, origins, warnings } = started;
  const isInteractive = process.stderr.isTTY && origins.get("log.format")?.source === "default";
  const format = isInteractive ? "pretty" : config.log.format;
  const { logger, setLevel } = pinoLogger({
    level: config.log.level,
    format: format === "pretty" ? await prettyFormat({ colors: process.stderr.isTTY }) : undefined,
  });
  exitOnUncaughtError(logger);
  // A closed stdout pipe must not kill the server.
  process.stdout.on("error", () => {});
  for (const warning of warnings)
    logger.log("warn", "configuration_doubtful", renderProblems([warning]));
  const signalled = onceSignalled(logger);
  process.on("SIGHUP", () => {}); // the default action would terminate the process
  const files = {
    digests: secretDigests(config),
    configFile: new ConfigFileCheck(config, systemClock),
  };
  const stopping = new AbortController();
  void signalled.then(() => stopping.abort(new ReplicationError("SHUTTING_DOWN", "signalled")));
  paceCollector(GARBAGE_PERCENT, () => processMemoryPlan()?.budgetBytes ?? Infinity);
  const server = await open(started, logger, stopping.signal).catch((error: unknown) =>
    reportFailedStart(error, config, logger),
  );
  if (typeof server === "number") process.exit(server);
  tuneV8(isActiveActive(config));
  const reloader = new ConfigReloader({
    load: () => withFilesChecked(load()),
    started,
    ...files,
    timers: systemTimers,
    logger,
    apply: async (next) => {
      await server.reload(next);
      setLevel(next.log.level);
    },
    reloadTokens: (current) => server.reloadTokens(current),
  });
  server.reportProblems?.(() => reloader.problems());
  process.on("SIGHUP", () => void reloader.reload());
  logServing(server, config, logger);
  // Print the readiness line last, so that the startup log is complete when a launcher reads it.
  process.stdout.write(
    process.stdout.isTTY ? banner(server, config) : listeningLine(server, config),
  );
  const failure = await Promise.race([signalled.then(() => undefined), server.failed]);
  reloader.close();
  const forced = setTimeout(() => {
    logger.log(
      "error",
      "stop_forced",
      `Shutdown timed out after ${SHUTDOWN_TIMEOUT_MS / 1_000} s: exiting now. No acknowledged write is lost`,
    );
    process.exit(EXIT.internal);
  }, SHUTDOWN_TIMEOUT_MS);
  try {
    await server.close();
  } catch (error) {
    logger.log("error", "stop_failed", describeError(error));
    process.exit(failure === undefined ? EXIT.failed : EXIT.internal);
  } finally {
    clearTimeout(forced);
  }
  logger.log("info", "stopped", "Stopped; all writes are on disk");
  process.exit(failure === undefined ? EXIT.ok : EXIT.internal);
}

/** @returns the exit code */
function reportFailedStart(error: unknown, config: Config, logger: Logger): number {
  if (error instanceof ReplicationError && error.code === "SHUTTING_DOWN") return EXIT.ok;
  logger.log("error", "start_failed", describeError(error));
  recordStartFailure(config.dataDir, error);
  if (!(error instanceof ReplicationError) || error.code !== "INVALID") return EXIT.failed;
  // A supervisor does not restart after a configuration error, and this address may come up late.
  const mayRecover = !config.witness && error.details.field === "NORNICDB_CLUSTER_BIND_ADDR";
  return mayRecover ? EXIT.failed : EXIT.configuration;
}

/** Records a failure, because root may be able to read a file that the node's user cannot. */
function checkedForStart(loaded: LoadedConfig): LoadedConfig {
  try {
    return withFilesChecked(loaded);
  } catch (error) {
    recordStartFailure(loaded.config.dataDir, error);
    throw error;
  }
}

function logServing(server: RunningServer, config: Config, logger: Logger): void {
  const bolt = server.boltUrl === null ? "" : `, Bolt at ${server.boltUrl}`;
  const sql = server.sqlUrl === null ? "" : `, SQL at ${server.sqlUrl}`;
  const consoleUrl = consoleUrlOf(server, config);
  const web = consoleUrl === null ? "" : `; console at ${consoleUrl}`;
  logger.log(
    "info",
    "serving",
    `HTTP at ${server.httpUrl ?? "(off)"}${bolt}${sql}${web}; Ctrl-C stops`,
  );
}

/** The machine-readable readiness line for launchers. */
function listeningLine(server: RunningServer, config: Config): string {
  return `${JSON.stringify({
    event: "listening",
    http: server.httpUrl,
    bolt: server.boltUrl,
    sql: server.sqlUrl,
    cluster: server.clusterAddress,
    node: server.nodeId,
    mode: config.witness ? "witness" : config.mode,
  })}\n`;
}

/** The address to open in a browser, which cannot connect to a wildcard address. */
function consoleUrlOf(
  { httpUrl, hasConsole = true }: RunningServer,
  { http, witness }: Config,
): string | null {
  if (httpUrl === null || witness || !hasConsole || !http.console) return null;
  const url = new URL(httpUrl);
  if (isWildcard(http.address.host)) url.hostname = "localhost";
  return url.href;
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
