import type { MessagePort, Worker } from "node:worker_threads";
import type { FromNode, NodeChannel } from "../replication/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { Cancel, Logger, Timers } from "../runtime/index.ts";
import { type Metrics, noMetrics } from "../runtime/metrics.ts";
import { THREAD_LIMITS, WIDE_THREAD_LIMITS } from "../runtime/node/thread-limits.ts";
import { startThread, threadProgram } from "../runtime/node/threads.ts";
import { optionalMembersOf, type WriterPortSource } from "../state-machine/state-machine-port.ts";
import { isChannelMessage, serveApplicationStateMachine } from "./application-state-machine.ts";
import { type MetricUpdate, recorderOf } from "./forwarding-metrics.ts";
import type { FromWorker, ReplicationSetup, ReplicationWorkerData } from "./worker-messages.ts";

/**
 * Startup timeout for a worker's first message (FC-193). It is long because a worker can take
 * minutes to start on an overloaded machine, and retrying would add load.
 */
const WORKER_START_MS_MAX = 600_000;

export interface WorkerChannelDeps {
  readonly node: ReplicationSetup;
  readonly stateMachine: StateMachine & Partial<WriterPortSource>;
  readonly logger: Logger;
  readonly metrics?: Metrics | undefined;
  readonly timers: Timers;
}

/** A handle for sending messages to, and stopping, the thread that runs the replication node. */
interface NodeThread {
  readonly port: Pick<Worker, "postMessage">;
  end(): Promise<unknown>;
}

/**
 * The channel to a replication node that runs in a worker thread. The node runs in the state
 * machine's writer thread if that thread can host it. Otherwise it gets its own worker, and calls
 * the state machine, in the writer thread or the calling thread, through a message port.
 */
export class WorkerChannel implements NodeChannel {
  readonly #thread: NodeThread;
  readonly #deliver: (message: FromNode) => void;
  readonly #logger: Logger;
  readonly #cancelStartTimeout: Cancel;
  readonly #stateMachine: StateMachine;
  readonly #recordMetric: (update: MetricUpdate) => void;
  #closed = false;
  #hasStarted = false;

  constructor(deps: WorkerChannelDeps, deliver: (message: FromNode) => void) {
    this.#deliver = deliver;
    this.#logger = deps.logger;
    this.#recordMetric = recorderOf(deps.metrics ?? noMetrics);
    this.#stateMachine = deps.stateMachine;
    const port = deps.stateMachine.lodge?.(deps.node);
    this.#thread = port === undefined ? this.#startThread(deps) : this.#join(port);
    this.#cancelStartTimeout = deps.timers.after(WORKER_START_MS_MAX, () =>
      this.#onThreadExit(`it did not start within ${WORKER_START_MS_MAX / 1_000} s`),
    );
  }

  #startThread({ node, stateMachine }: WorkerChannelDeps): NodeThread {
    const port = stateMachine.writerPort?.();
    const applyAheadMax = stateMachine.applyAheadMax ?? 1;
    const workerData: ReplicationWorkerData = {
      ...node,
      stateMachine: port,
      applyAheadMax,
      members: optionalMembersOf(stateMachine),
    };
    const program = threadProgram("replication-worker", import.meta.url);
    const worker = startThread(program, {
      workerData,
      transferList: [port, node.gatePort].filter((one) => one !== undefined),
      name: "replication",
      resourceLimits: stateMachine.writerPort === undefined ? WIDE_THREAD_LIMITS : THREAD_LIMITS,
    });
    worker.on(
      "message",
      (message: FromWorker) => isChannelMessage(message) && this.#onMessage(message),
    );
    if (port === undefined) serveApplicationStateMachine(worker, stateMachine, this.#deliver);
    worker.on("error", (error: Error) => this.#onThreadExit(error.message));
    worker.on("exit", (code) => this.#onThreadExit(`it exited with code ${code}`));
    return { port: worker, end: () => worker.terminate() };
  }

  #join(port: MessagePort): NodeThread {
    port.on("message", (message: FromWorker) => this.#onMessage(message));
    port.on("close", () => this.#onThreadExit("the writer thread has exited"));
    return { port, end: async () => port.close() };
  }

  send(message: Parameters<NodeChannel["send"]>[0]): void {
    const { port } = this.#thread;
    if (message.kind !== "propose") {
      port.postMessage(message);
      return;
    }
    port.postMessage(message, [message.packed.bytes.buffer as ArrayBuffer]);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelStartTimeout();
    await this.#thread.end();
    await this.#stateMachine.close();
  }

  #onMessage(message: FromWorker): void {
    if (message.kind === "metric_updates") {
      for (const update of message.updates) this.#recordMetric(update);
      return;
    }
    this.#hasStarted = true;
    this.#cancelStartTimeout();
    if (message.kind === "log") {
      this.#logger.log(message.level, message.event, message.message, message.fields);
      return;
    }
    if (message.kind === "stopped") this.#closed = true;
    this.#deliver(message);
  }

  /** FC-191: the death of the thread is always reported as a node failure. */
  #onThreadExit(reason: string): void {
    if (this.#closed) return;
    this.#closed = true;
    const error = {
      code: "STORAGE_FAILED",
      message: `the replication thread ${this.#hasStarted ? "is gone" : "did not start"}: ${reason}`,
      details: { hint: "restart the process; the log holds every acknowledged write" },
    } as const;
    this.#logger.log("error", "replication_thread_lost", `[replication] ${error.message}`);
    this.#cancelStartTimeout();
    this.#deliver(this.#hasStarted ? { kind: "failed", error } : { kind: "start_failed", error });
    this.#deliver({ kind: "stopped" });
  }
}
