import path from "node:path";
import type { Worker } from "node:worker_threads";
import { hasField } from "../../base/has-field.js";
import { type Deferred, deferred, once } from "../../base/index.js";
import type { Config } from "../../config/index.js";
import { sqliteFile } from "../../data-dir/layout.js";
import { ReplicationError } from "../../replication/errors.js";
import type { Logger } from "../../runtime/index.js";
import { noMetrics } from "../../runtime/index.js";
import { WIDE_THREAD_LIMITS } from "../../runtime/node/thread-limits.js";
import { startThread, threadProgram } from "../../runtime/node/threads.js";
import { systemClock, systemTimers } from "../../runtime/node/time.js";
import { blockingChannel } from "../../sqlite/blocking-port.js";
import type { CheckedDefinition } from "../../sqlite/definition.js";
import { serveFunctions } from "../../sqlite/remote/function-relay.js";
import { LocalQueries } from "../../sqlite/remote/local-queries.js";
import { NodeClient } from "../../sqlite/remote/node-client.js";
import { DATABASE, type Response, toFailure, unwrap } from "../../sqlite/remote/protocol.js";
import { RemoteDatabase } from "../../sqlite/remote/remote-database.js";
import { remoteReplicator } from "../../sqlite/remote/remote-replicator.js";
import { closedError } from "../../sqlite/thread.js";
import type { SqliteHandle } from "../../sqlite/types.js";
import { recorderOf } from "../forwarding-metrics.js";
import type { NodeArguments } from "../settings/config-sources.js";
import { type NodeThreadData, type NodeThreadMessage, packConfig } from "./thread-messages.js";

/** Starts a SQLite node in a thread of its own, and returns a handle that calls it. */
export async function openInWorker(
  config: Config,
  { transactions, ...definition }: CheckedDefinition,
  options: NodeArguments,
): Promise<SqliteHandle> {
  const { logger, limits, metrics } = options;
  const [own, functionPort] = blockingChannel();
  const workerData: NodeThreadData = {
    config: packConfig(config),
    definition,
    limits,
    forwardsMetrics: metrics !== undefined,
    functionNames: Object.keys(transactions),
    functionPort,
  };
  const worker = startThread(threadProgram("sqlite-node-worker", import.meta.url), {
    name: "sqlite node",
    workerData,
    transferList: [functionPort.port],
    resourceLimits: WIDE_THREAD_LIMITS,
  });
  const client = new NodeClient(worker);
  const exited = new Promise((resolve) => worker.once("exit", resolve));
  const exit = async (): Promise<void> => {
    client.end(closedError());
    worker.ref();
    worker.postMessage({ kind: "exit" });
    await exited;
  };
  const opened = listen(worker, client, options);
  const isNeeded = deferred();
  let initialized: Deferred<void> | undefined = deferred();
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

/** Dispatches the thread's messages. Settles when the node has started. */
async function listen(
  worker: Worker,
  client: NodeClient,
  { logger, metrics }: NodeArguments,
): Promise<void> {
  const opened = deferred<Response>();
  const record = recorderOf(metrics ?? noMetrics);
  let hasOpened = false;
  let hasStopped = false;
  worker.on("message", (message: NodeThreadMessage) => {
    if (!hasField(message, "kind")) return;
    if (message.kind === "log")
      logger.log(message.level, message.event, message.message, message.fields);
    else if (message.kind === "metric_updates")
      for (const update of message.updates) record(update);
    else if (message.kind === "stopped") hasStopped = true;
    else if (message.kind === "opened") {
      hasOpened = true;
      opened.resolve(message);
    } else client.onMessage(message);
    if (hasOpened && hasStopped) client.onStopped();
  });
  worker.on("error", ({ message }) => {
    const reason = `the node's thread failed: ${message}`;
    const hint = "restart the process; the log holds every acknowledged write";
    const failure = new ReplicationError("STORAGE_FAILED", reason, { hint });
    logger.log("error", "replication_thread_lost", `[sqlite] ${reason}`, { hint });
    opened.resolve(toFailure(failure));
    client.end(failure);
    client.onMessage({
      kind: "event",
      event: { kind: "state", state: "failed", reason, at: systemClock.wallMs() },
    });
  });
  unwrap(await opened.promise);
}
