import { MessageChannel, type Worker } from "node:worker_threads";
import { hasField } from "../../base/has-field.ts";
import type { Position } from "../../base/index.ts";
import { type StateMachine, StateMachineError } from "../../replication/ports/index.ts";
import { WIDE_THREAD_LIMITS } from "../../runtime/node/thread-limits.ts";
import { startThread, threadProgram } from "../../runtime/node/threads.ts";
import { APPLY_AHEAD_MAX, connectStateMachine } from "../../state-machine/state-machine-port.ts";
import { connectCalls, type Remote, relayCalls } from "../../threads/thread-calls.ts";
import type { CachedRequest } from "../apply/state-engine.ts";
import type { ConflictNotifications } from "../crdt/conflicts/notifications.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type { OperationResult } from "../graph/graph.ts";
import type { StorageWriter, WriterDeps } from "./local-writer.ts";
import type { WriterCalls } from "./serve-writer.ts";
import type { WorkerLogLine, WriterWorkerData } from "./worker-messages.ts";

/**
 * Proxy for the storage writer when it runs in a child worker thread. The current thread relays the
 * worker's calls to two other threads: the one that opened the storage, and the one that takes
 * snapshots and checkpoints.
 */
export class WorkerWriter implements StorageWriter {
  readonly machine: StateMachine;
  readonly #worker: Worker;
  readonly #control: Remote<WriterCalls>;
  #isStopped = false;

  constructor({ settings, owner, maintenance, logger }: WriterDeps) {
    const [control, toOwner, toMaintenance, machine] = Array.from(
      { length: 4 },
      () => new MessageChannel(),
    ) as [MessageChannel, MessageChannel, MessageChannel, MessageChannel];
    relayCalls(toOwner.port1, owner);
    relayCalls(toMaintenance.port1, maintenance);
    this.#control = connectCalls(control.port1);
    const workerData: WriterWorkerData = {
      settings,
      control: control.port2,
      owner: toOwner.port2,
      keeper: toMaintenance.port2,
    };
    this.#worker = startThread(threadProgram("writer-worker", import.meta.url), {
      workerData,
      transferList: [control.port2, toOwner.port2, toMaintenance.port2],
      name: "storage-writer",
      resourceLimits: WIDE_THREAD_LIMITS,
    });
    this.#worker.on("message", (line: WorkerLogLine) => {
      if (hasField(line, "event")) logger.log(line.level, line.event, line.message, line.fields);
    });
    this.#worker.on("error", (error: Error) => this.#onDeath(error.message));
    this.#worker.on("exit", (code) => this.#onDeath(`exited with code ${code}`));
    this.#control.call("connect", [machine.port1], [machine.port1]).catch(() => {});
    this.machine = connectStateMachine(machine.port2, APPLY_AHEAD_MAX);
  }

  open(): Promise<void> {
    return this.#control.call("open", []);
  }

  commit(): Promise<Position> {
    return this.#control.call("commit", []);
  }

  write(command: DecodedCommand): Promise<OperationResult> {
    return this.#control.call("write", [command]);
  }

  conflictNews(after: number): Promise<ConflictNotifications> {
    return this.#control.call("conflictNews", [after]);
  }

  findRequest(requestId: string): Promise<CachedRequest | undefined> {
    return this.#control.call("findRequest", [requestId]);
  }

  usersChecksum(): Promise<string | undefined> {
    return this.#control.call("usersChecksum", []);
  }

  setPosition(position: Position): Promise<void> {
    return this.#control.call("setPosition", [position]);
  }

  close(): Promise<void> {
    return this.#end("close");
  }

  /** Stops the worker, so that a writer in this thread can take over. */
  detach(): Promise<void> {
    return this.#end("detach");
  }

  async #end(method: "close" | "detach"): Promise<void> {
    await this.#control.call(method, []);
    this.#isStopped = true;
    await this.#worker.terminate();
  }

  #onDeath(reason: string): void {
    if (this.#isStopped) return;
    this.#control.fail(new StateMachineError("STORAGE_FAILED", `the writer thread: ${reason}`));
  }
}
