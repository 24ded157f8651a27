import path from "node:path";
import type { Worker } from "node:worker_threads";
import { once } from "../../../base/index.ts";
import type { Config } from "../../../config/index.ts";
import { sqliteFile } from "../../../data-dir/layout.ts";
import type { Logger } from "../../../runtime/index.ts";
import { noMetrics } from "../../../runtime/index.ts";
import { systemClock, systemTimers } from "../../../runtime/node/time.ts";
import type { CheckedDefinition } from "../../../sqlite/api/definition.ts";
import type { SqliteHandle } from "../../../sqlite/api/types.ts";
import { blockingChannel } from "../../../sqlite/blocking-port.ts";
import { serveFunctions } from "../../../sqlite/remote/function-relay.ts";
import { LocalQueries } from "../../../sqlite/remote/local-queries.ts";
import type { NodeClient } from "../../../sqlite/remote/node-client.ts";
import { DATABASE, type Response, toFailure, unwrap } from "../../../sqlite/remote/protocol.ts";
import { RemoteDatabase } from "../../../sqlite/remote/remote-database.ts";
import { remoteReplicator } from "../../../sqlite/remote/remote-replicator.ts";
import { closedError } from "../../../sqlite/replica/thread.ts";
import { type MetricUpdate, recorderOf } from "../../forwarding-metrics.ts";
import type { NodeArguments } from "../../settings/config-sources.ts";
import { startNodeThread } from "./start-node-thread.ts";
import { type HandleRole, packConfig } from "./thread-messages.ts";

/** Starts a SQLite node in a thread of its own, and returns a handle that calls it. */
export async function openInWorker(
  config: Config,
  { transactions, ...definition }: CheckedDefinition,
  options: NodeArguments,
): Promise<SqliteHandle> {
  const { logger, limits, metrics } = options;
  const [own, functionPort] = blockingChannel();
  const role: HandleRole = {
    kind: "handle",
    config: packConfig(config),
    definition,
    limits,
    forwardsMetrics: metrics !== undefined,
    functionNames: Object.keys(transactions),
    functionPort,
  };
  const { worker, client } = startNodeThread(role, logger);
  const exited = new Promise((resolve) => worker.once("exit", resolve));
  const exit = async (): Promise<void> => {
    client.end(closedError());
    worker.ref();
    client.post({ kind: "exit" });
    await exited;
  };
  const opened = listen(worker, client, options);
  const isNeeded = Promise.withResolvers<void>();
  let initialized: PromiseWithResolvers<void> | undefined = Promise.withResolvers<void>();
  serveFunctions(own, transactions, () => {
    isNeeded.resolve();
    return initialized?.promise;
  });
  try {
    await Promise.race([opened, isNeeded.promise]);
  } catch (error) {
    await exit();
    throw error;
  }
  opened.catch(({ message }) =>
    logger.log("error", "sqlite_setup_failed", `[sqlite] This node stops: ${message}`),
  );
  systemTimers.soon(() => {
    initialized?.resolve();
    initialized = undefined;
  });
  return handleOf(client, config, logger, exit);
}

function handleOf(
  client: NodeClient,
  config: Config,
  logger: Logger,
  exit: () => Promise<void>,
): SqliteHandle {
  const deps = { client, timers: systemTimers, path: path.resolve(sqliteFile(config)) };
  const readLevel = config.cluster.readConsistency;
  // Windows cannot replace a file that a blocked application keeps open.
  const queries =
    process.platform === "win32"
      ? undefined
      : new LocalQueries({ ...deps, readLevel, clock: systemClock });
  const close = once(() => {
    queries?.flush();
    return client.call<void>(DATABASE, "close").finally(exit);
  });
  const replicator = remoteReplicator(client, config.mode, close);
  return new RemoteDatabase({ ...deps, replicator, logger, queries });
}

/** Follows the life of the node. Settles when it has started. */
async function listen(
  worker: Worker,
  client: NodeClient,
  { metrics }: NodeArguments,
): Promise<void> {
  const opened = Promise.withResolvers<Response>();
  const record = recorderOf(metrics ?? noMetrics);
  const seen = new Set<string>();
  client.onOther = (message) => {
    seen.add(message.kind);
    if (message.kind === "metrics")
      for (const update of message.updates) record(update as MetricUpdate);
    else if (message.kind === "opened") opened.resolve(message);
    else if (message.kind === "exit") {
      opened.resolve(toFailure(client.failure));
      const { reason } = message;
      client.emit({ kind: "state", state: "failed", reason, at: systemClock.wallMs() });
    }
    // The thread of a stopped node still reports the cause, but does not keep the process alive.
    if (seen.has("opened") && seen.has("stopped") && client.failure === undefined) worker.unref();
  };
  unwrap(await opened.promise);
}
