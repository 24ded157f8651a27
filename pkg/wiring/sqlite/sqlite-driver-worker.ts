/** The thread of the node that serves the drivers, whose calls may block the application's thread. */

import { workerData } from "node:worker_threads";
import { deferred } from "../../base/index.js";
import { send } from "../../sqlite/blocking-port.js";
import type { DriverMessage, DriverRequest } from "../../sqlite/drivers/protocol.js";
import { DriverServer } from "../../sqlite/drivers/server/server.js";
import { toFailure } from "../../sqlite/remote/protocol.js";
import { forwardingLogger } from "../forwarding-logger.js";
import { openInThisThread } from "./open-in-this-thread.js";
import { standbyBarrier } from "./standby-reads.js";
import { type DriverThreadData, unpackConfig } from "./thread-messages.js";

const data = workerData as DriverThreadData;
const config = unpackConfig(data.config);
const post = (message: DriverMessage): void => send(data.channel, message);
const logger = forwardingLogger((line) => {
  if (line.kind === "log")
    post({ kind: "log", line: [line.level, line.event, line.message, line.fields] });
});
const created = deferred<DriverServer>();

process.on("uncaughtExceptionMonitor", (error) => post({ kind: "exit", reason: String(error) }));

const started: Promise<unknown> = openInThisThread(
  config,
  { ...data.definition, transactions: {} },
  {
    logger,
    limits: data.limits,
    onCreated(node) {
      node.shareFile(() => post({ kind: "recall" }));
      const ofStandby = config.mode === "ha_standby" ? standbyBarrier(node.replicator) : undefined;
      const beforeRead = config.cluster.isReadConsistencySet ? undefined : ofStandby;
      created.resolve(
        new DriverServer({ node, started, logger, beforeRead, from: data.definition.from }),
      );
    },
  },
);
started.catch(created.reject);
created.promise.catch(() => {});

data.channel.port.on("message", async ([id, method, args]: DriverRequest) => {
  try {
    const server = await created.promise;
    post({ kind: "response", id, value: await Reflect.apply(server[method], server, args) });
  } catch (error) {
    // A node that did not start has reported that to its handles, and has nothing to close.
    const isClosed =
      method === "stop" &&
      (await started.then(
        () => false,
        () => true,
      ));
    post({ kind: "response", id, ...(!isClosed && toFailure(error)) });
  }
});
