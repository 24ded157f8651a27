/** A server from its start to its exit code, without the signals and streams of its process. */

import {
  type Config,
  isWildcard,
  type LoadedConfig,
  renderProblems,
} from "../../pkg/config/index.ts";
import { recordStartFailure } from "../../pkg/data-dir/start-failure.ts";
import type { RunningServer } from "../../pkg/database/server/index.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import type { Logger, LogLevel } from "../../pkg/runtime/index.ts";
import { systemClock, systemTimers } from "../../pkg/runtime/node/time.ts";
import { ConfigFileCheck } from "../../pkg/wiring/settings/config-file-check.ts";
import { secretDigests } from "../../pkg/wiring/settings/secret-files.ts";
import { withFilesChecked } from "../check-files.ts";
import { EXIT } from "../exit-codes.ts";
import { ConfigReloader } from "./config-reloader.ts";
import { describeError } from "./describe-error.ts";

export type OpenServer = (
  loaded: LoadedConfig,
  logger: Logger,
  stopping: AbortSignal,
) => Promise<RunningServer>;

export interface ServerDeps {
  /** Reads the current settings, for a reload. */
  readonly load: () => LoadedConfig;
  readonly open: OpenServer;
  readonly logger: Logger;
  readonly setLevel: (level: LogLevel) => void;
  /** Resolves when the server is to stop. */
  readonly signalled: Promise<void>;
  /** Called when the startup log is complete. */
  readonly onServing: (server: RunningServer, reload: () => void) => void;
  readonly onStopping: () => void;
}

/**
 * Runs the server until it is signalled or fails.
 * @param started - the result of `checkedForStart`
 * @returns the exit code
 */
export async function runServer(started: LoadedConfig, deps: ServerDeps): Promise<number> {
  const { config, warnings } = started;
  const { load, open, logger, setLevel, signalled } = deps;
  for (const warning of warnings)
    logger.log("warn", "configuration_doubtful", renderProblems([warning]));
  const files = {
    digests: secretDigests(config),
    configFile: new ConfigFileCheck(config, systemClock),
  };
  const stopping = new AbortController();
  void signalled.then(() => stopping.abort(new ReplicationError("SHUTTING_DOWN", "signalled")));
  const server = await open(started, logger, stopping.signal).catch((error: unknown) =>
    reportFailedStart(error, config, logger),
  );
  if (typeof server === "number") return server;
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
  logServing(server, config, logger);
  deps.onServing(server, () => void reloader.reload());
  const failure = await Promise.race([signalled.then(() => undefined), server.failed]);
  reloader.close();
  deps.onStopping();
  try {
    await server.close();
  } catch (error) {
    logger.log("error", "stop_failed", describeError(error));
    return failure === undefined ? EXIT.failed : EXIT.internal;
  }
  logger.log("info", "stopped", "Stopped; all writes are on disk");
  return failure === undefined ? EXIT.ok : EXIT.internal;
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
export function checkedForStart(loaded: LoadedConfig): LoadedConfig {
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
export function listeningLine(server: RunningServer, config: Config): string {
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
export function consoleUrlOf(
  { httpUrl, hasConsole = true }: RunningServer,
  { http, witness }: Config,
): string | null {
  if (httpUrl === null || witness || !hasConsole || !http.console) return null;
  const url = new URL(httpUrl);
  if (isWildcard(http.address.host)) url.hostname = "localhost";
  return url.href;
}
