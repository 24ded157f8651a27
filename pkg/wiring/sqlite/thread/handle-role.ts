import { noMetrics } from "../../../runtime/index.ts";
import { systemTimers } from "../../../runtime/node/time.ts";
import { relayFunctions } from "../../../sqlite/remote/function-relay.ts";
import { NodeServer } from "../../../sqlite/remote/node-server.ts";
import { toFailure } from "../../../sqlite/remote/protocol.ts";
import { MetricBatcher, observedMetrics } from "../../forwarding-metrics.ts";
import { openInThisThread } from "../node/open-in-this-thread.ts";
import { threadLogger } from "./thread-logger.ts";
import { type HandleRole, type Post, type RunningRole, unpackConfig } from "./thread-messages.ts";

/** In the node's thread: starts the node of `openSqlite`, and runs the calls of its handle. */
export function serveHandle(role: HandleRole, post: Post): RunningRole {
  const batcher = new MetricBatcher(systemTimers, (updates) => post({ kind: "metrics", updates }));
  // The node needs only the names. Calls go through the relay.
  const transactions = Object.fromEntries(role.functionNames.map((name) => [name, () => {}]));
  let server: NodeServer | undefined;
  openInThisThread(
    unpackConfig(role.config),
    { ...role.definition, transactions },
    {
      logger: threadLogger(post),
      limits: role.limits,
      metrics: role.forwardsMetrics
        ? observedMetrics(noMetrics, (update) => batcher.add(update))
        : undefined,
      relayFunctions: (writer) => relayFunctions(writer, role.functionPort, systemTimers),
      onCreated(node, { feed }) {
        server = new NodeServer(node, post);
        node.shareFile(() => post({ kind: "recall" }));
        feed.listeners.add(() => server?.publishStatus());
      },
      onStopped: () => post({ kind: "stopped" }),
    },
  ).then(
    () => {
      server?.onStarted();
      post({ kind: "opened" });
    },
    (error: unknown) => post({ kind: "opened", ...toFailure(error) }),
  );
  return {
    onMessage: (message) =>
      message.kind === "exit" ? batcher.flush() : server?.onMessage(message),
  };
}
