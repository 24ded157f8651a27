import path from "node:path";
import { once } from "../../base/index.js";
import type { Config } from "../../config/index.js";
import { sqliteFile } from "../../data-dir/layout.js";
import { WIDE_THREAD_LIMITS } from "../../runtime/node/thread-limits.js";
import { startThread, threadProgram } from "../../runtime/node/threads.js";
import { systemClock } from "../../runtime/node/time.js";
import { withoutPreloads } from "../../runtime/node/without-preloads.js";
import { blockingChannel } from "../../sqlite/blocking-port.js";
import type { CheckedDefinition } from "../../sqlite/definition.js";
import { DriverNode } from "../../sqlite/drivers/node.js";
import type { NodeArguments } from "../settings/config-sources.js";
import { type DriverThreadData, packConfig } from "./thread-messages.js";

export interface StartedNode {
  readonly node: DriverNode;
  close(): Promise<void>;
  /** Like `close`, for a process that is exiting. */
  closeBlocking(): void;
}

/** Starts the drivers' node in a thread that does not keep the process alive, and returns at once. */
export function startDriverNode(
  config: Config,
  { transactions: _transactions, ...definition }: CheckedDefinition,
  { logger, limits, origins, onReady }: NodeArguments & { readonly onReady?: () => void },
): StartedNode {
  const [channel, other] = blockingChannel();
  const workerData: DriverThreadData = {
    config: packConfig(config),
    definition,
    limits,
    channel: other,
  };
  const worker = startThread(threadProgram("sqlite-driver-worker", import.meta.url), {
    ...withoutPreloads(),
    name: "sqlite node",
    workerData,
    transferList: [other.port],
    resourceLimits: WIDE_THREAD_LIMITS,
  });
  const { readConsistency, isReadConsistencySet } = config.cluster;
  const node = new DriverNode({
    channel,
    logger,
    onReady,
    path: path.resolve(sqliteFile(config)),
    clock: systemClock,
    // By default, a standby catches up before it reads; see `standbyBarrier`.
    readLevel: config.mode === "ha_standby" && !isReadConsistencySet ? "LEADER" : readConsistency,
    sharesBarriers: origins?.get("cluster.read_consistency")?.source === "default",
  });
  worker.on("error", ({ message }) => node.onThreadLost(message)).unref();
  return {
    node,
    close: once(() => node.run(node.stop())),
    closeBlocking: () => node.block(node.stop()),
  };
}
