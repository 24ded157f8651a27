import type { MessagePort } from "node:worker_threads";
import type { JsonValue } from "../base/index.ts";
import { describeFailure } from "../replication/client/node-host.ts";
import type { ToNode } from "../replication/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import { eventLoopDelay } from "../runtime/node/event-loop-delay.ts";
import { prometheusMetrics } from "../runtime/node/metrics.ts";
import { type AcknowledgedCalls, isChannelMessage } from "./application-state-machine.ts";
import { forwardingLogger } from "./forwarding-logger.ts";
import { MetricBatcher, observedMetrics } from "./forwarding-metrics.ts";
import { nodeSystem } from "./node-system.ts";
import { openHost } from "./open-host.ts";
import type { FromWorker, ReplicationSetup } from "./worker-messages.ts";

/**
 * Runs a node's replication in this worker thread, and serves the requests that the replicator
 * client in another thread sends over the message port.
 */
export async function runReplication(
  { setup, limits, kind, rulesUrl, gatePort }: ReplicationSetup,
  stateMachine: StateMachine,
  port: MessagePort,
  acknowledged?: AcknowledgedCalls,
): Promise<void> {
  const send = (message: FromWorker) => port.postMessage(message);
  const logger = forwardingLogger(send, { component: "replication" });
  const metrics = prometheusMetrics();
  const system = nodeSystem();
  const batcher = new MetricBatcher(system.timers, (updates) =>
    send({ kind: "metric_updates", updates }),
  );
  const loopDelay = eventLoopDelay();
  // The port may already be delivering state machine replies, so requests that arrive while the
  // node is being opened must be queued here.
  const queued: ToNode[] = [];
  let onRequest = (message: ToNode): void => void queued.push(message);
  port.on("message", (message: ToNode) => isChannelMessage(message) && onRequest(message));
  try {
    const host = await openHost({
      setup,
      kind,
      gatePort,
      rules: rulesUrl === undefined ? undefined : await import(rulesUrl),
      stateMachine,
      logger,
      metrics: setup.forwardsMetrics
        ? observedMetrics(metrics, (update) => batcher.add(update))
        : metrics,
      system,
      limits,
      readMetrics: async () => ({
        registry: (await metrics.json()) as unknown as JsonValue,
        loopDelay: loopDelay.read() as unknown as JsonValue,
      }),
      deliver: (message) => {
        if (message.kind === "stopped") batcher.flush();
        const left = acknowledged === undefined ? message : acknowledged.withoutDuplicates(message);
        if (left !== undefined) send(left);
      },
    });
    if (acknowledged !== undefined) acknowledged.host = host;
    onRequest = (message) => host.onMessage(message);
    for (const message of queued.splice(0)) host.onMessage(message);
    await host.start();
  } catch (error) {
    send({ kind: "start_failed", error: describeFailure(error) });
    send({ kind: "stopped" });
  }
}
