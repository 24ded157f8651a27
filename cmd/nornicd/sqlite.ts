import { isDeepStrictEqual } from "node:util";
import { planOfBudget } from "../../pkg/admin/memory/process-budget.ts";
import { type Config, formatHostPort, type LoadedConfig } from "../../pkg/config/index.ts";
import type { RunningServer } from "../../pkg/database/server/index.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { setProcessMemoryPlan } from "../../pkg/runtime/node/process-memory.ts";
import { configForKind } from "../../pkg/wiring/kinds/check-kind.ts";
import { SQLITE_KIND } from "../../pkg/wiring/kinds/sqlite.ts";
import { warnOfUnused } from "../../pkg/wiring/settings/config-sources.ts";
import { openInThisThread } from "../../pkg/wiring/sqlite/node/open-in-this-thread.ts";
import { packConfig } from "../../pkg/wiring/sqlite/thread/thread-messages.ts";

/** The port of libSQL's own server. */
const DEFAULT_ADDRESS = { host: "127.0.0.1", port: 8080 };
const UNUSED =
  /^(import_dir|read_cache_bytes|http\.(enabled|(advertise_)?addr)|(bolt|sql)\.|query\.(?!timeout|slow_threshold))/;

/** Starts a SQLite node that has no program, and serves libSQL clients. */
export async function startSqlite(
  loaded: LoadedConfig,
  logger: Logger,
  stopping: AbortSignal,
  from: string | undefined,
): Promise<RunningServer> {
  const config = configForKind(SQLITE_KIND, loaded.config);
  warnOfUnused(loaded, UNUSED, "it applies only to the graph database", { logger });
  const plan = planOfBudget(config.memoryBytes, true, logger);
  if (plan !== undefined) setProcessMemoryPlan(plan);
  const failed = Promise.withResolvers<string>();
  const node = await openInThisThread(
    { hrana: { address: DEFAULT_ADDRESS }, ...config },
    { from, baseline: undefined, migrations: [], transactions: {}, version: 1 },
    {
      logger,
      stopping,
      onCreated: ({ replicator }) =>
        replicator.onEvent((event) => {
          if (event.kind === "state" && event.state === "failed")
            failed.resolve(String(event.reason));
        }),
      onStopped: () => failed.resolve("the node has stopped"),
    },
  );
  return {
    nodeId: node.replicator.nodeId(),
    httpUrl: node.hranaUrl ?? null,
    hasConsole: false,
    boltUrl: null,
    sqlUrl: null,
    clusterAddress: config.mode === "standalone" ? null : formatHostPort(config.cluster.advertise),
    failed: failed.promise,
    // The node rereads its token, secret and certificate files by itself.
    async reload(next: Config): Promise<void> {
      if (isDeepStrictEqual(packConfig({ ...next, log: config.log }), packConfig(config))) return;
      throw new ReplicationError(
        "INVALID",
        "a SQLite node reloads only its log level and secret files",
        {
          hint: "restart the node to change other settings",
        },
      );
    },
    reloadTokens: () => true,
    close: () => node.close(),
  };
}
