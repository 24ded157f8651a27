import { MessageChannel, type MessagePort } from "node:worker_threads";
import type {
  FromNode,
  NodeChannel,
  OpenChannel,
  ReplicationLimits,
} from "../replication/index.js";
import type { StateMachine } from "../replication/ports/index.js";
import type { Cancel, Logger, Timers } from "../runtime/index.js";
import {
  startThread,
  THREAD_LIMITS,
  threadProgram,
  WIDE_THREAD_LIMITS,
} from "../runtime/node/index.js";
import { optionalMembersOf, serveStateMachine, type WriterPortSource } from "../storage/index.js";
import type { NodeSetup } from "./node-setup.js";
import type { FromWorker, ReplicationWorkerData } from "./worker-messages.js";

/**
 * A worker that has not said anything after this long cannot be created (FC-193). On a busy machine a
 * thread may take minutes, and a start that is given up and tried again makes it busier.
 */
const WORKER_START_MS_MAX = 600_000;

export interface WorkerChannelParts {
  readonly setup: NodeSetup;
  readonly limits: ReplicationLimits;
  readonly stateMachine: StateMachine & Partial<WriterPortSource>;
  readonly logger: Logger;
  readonly timers: Timers;
}

/** A thread with a node in it, as the channel sees it. */
interface Place {
  readonly port: Pick<MessagePort, "postMessage">;
  end(): Promise<unknown>;
}

/**
 * A node in another thread: in that of the state machine, if it has room. Otherwise in one of its own, which
 * is connected with the state machine's directly, or with this one.
 */
export function openWorkerChannel(parts: WorkerChannelParts): OpenChannel {
  return (deliver) => new WorkerChannel(parts, deliver);
}

class WorkerChannel implements NodeChannel {
  readonly #place: Place;
  readonly #deliver: (message: FromNode) => void;
  readonly #logger: Logger;
  readonly #giveUp: Cancel;
  readonly #stateMachine: StateMachine;
  #over = false;
  #heard = false;

  constructor(parts: WorkerChannelParts, deliver: (message: FromNode) => void) {
    this.#deliver = deliver;
    this.#logger = parts.logger;
    this.#stateMachine = parts.stateMachine;
    const { setup, limits, stateMachine } = parts;
    const port = stateMachine.lodge?.({ setup, limits });
    this.#place = port === undefined ? this.#startThread(parts) : this.#join(port);
    this.#giveUp = parts.timers.after(WORKER_START_MS_MAX, () =>
      this.#onDeath(`it did not start within ${WORKER_START_MS_MAX / 1_000} s`),
    );
  }

  #startThread({ setup, limits, stateMachine }: WorkerChannelParts): Place {
    const port = stateMachine.writerPort?.() ?? serveHere(stateMachine);
    const applyAheadMax = stateMachine.applyAheadMax ?? 1;
    const workerData: ReplicationWorkerData = {
      setup,
      limits,
      stateMachine: port,
      applyAheadMax,
      members: optionalMembersOf(stateMachine),
    };
    const program = threadProgram("replication-worker", import.meta.url);
    const worker = startThread(program, {
      workerData,
      transferList: [port],
      name: "replication",
      resourceLimits: stateMachine.writerPort === undefined ? WIDE_THREAD_LIMITS : THREAD_LIMITS,
    });
    worker.on("message", (message: FromWorker) => this.#onMessage(message));
    worker.on("error", (error) => this.#onDeath(error.message));
    worker.on("exit", (code) => this.#onDeath(`it ended with ${code}`));
    return { port: worker, end: () => worker.terminate() };
  }

  #join(port: MessagePort): Place {
    port.on("message", (message: FromWorker) => this.#onMessage(message));
    port.on("close", () => this.#onDeath("the thread that writes has ended"));
    return { port, end: async () => port.close() };
  }

  send(message: Parameters<NodeChannel["send"]>[0]): void {
    const { port } = this.#place;
    if (message.kind !== "propose") {
      port.postMessage(message);
      return;
    }
    const { bytes, ends } = message.packed;
    port.postMessage(message, [bytes.buffer as ArrayBuffer, ends.buffer as ArrayBuffer]);
  }

  async close(): Promise<void> {
    this.#over = true;
    this.#giveUp();
    await this.#place.end();
    await this.#stateMachine.close();
  }

  #onMessage(message: FromWorker): void {
    this.#heard = true;
    this.#giveUp();
    if (message.kind === "log") {
      this.#logger.log(message.level, message.event, message.message, message.fields);
      return;
    }
    if (message.kind === "stopped") this.#over = true;
    this.#deliver(message);
  }

  /** FC-191: a dead thread is a failed node, never a silent one. */
  #onDeath(reason: string): void {
    if (this.#over) return;
    this.#over = true;
    const error = {
      code: "STORAGE_FAILED",
      message: `the replication thread ${this.#heard ? "is gone" : "did not start"}: ${reason}`,
      details: { hint: "restart the process; the log holds every acknowledged write" },
    } as const;
    this.#logger.log("error", "replication_thread_lost", `[replication] ${error.message}`);
    this.#giveUp();
    this.#deliver(this.#heard ? { kind: "failed", error } : { kind: "start_failed", error });
    this.#deliver({ kind: "stopped" });
  }
}

function serveHere(stateMachine: StateMachine) {
  const { port1, port2 } = new MessageChannel();
  serveStateMachine(port1, stateMachine);
  return port2;
}
