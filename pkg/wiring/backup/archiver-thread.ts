import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import type { ArchiveProgress, ArchiveSource, RunningArchiver } from "../../backup/index.ts";
import type { Cancel, Logger, Timers } from "../../runtime/index.ts";
import { THREAD_LIMITS } from "../../runtime/node/thread-limits.ts";
import { startThread, threadProgram } from "../../runtime/node/threads.ts";
import { type SnapshotCalls, snapshotHandlers } from "../../threads/remote-snapshots.ts";
import { connectCalls, type Remote, serveCalls } from "../../threads/thread-calls.ts";
import type { ArchiverSetup } from "./start-archiver.ts";

export interface ArchiverWorkerData extends ArchiverSetup {
  /** Serves the `ArchiveSource` and the logger. */
  readonly source: MessagePort;
}

export type SourceCalls = Omit<ArchiveSource, "snapshot"> & SnapshotCalls & Pick<Logger, "log">;
export type ArchiverCalls = { wake(): void; stop(): Promise<ArchiveProgress | undefined> };

interface ThreadDeps {
  readonly logger: Logger;
  readonly system: { readonly timers: Timers };
}

const RESTART_DELAY_MS = 10_000;

/**
 * Runs the archiver in a worker thread, so that compression, encryption and the catalog of a large
 * backup never delay heartbeats. If the thread dies, the backup reports it and starts another.
 */
export class ArchiverThread implements RunningArchiver {
  readonly #setup: ArchiverSetup;
  readonly #source: ArchiveSource;
  readonly #deps: ThreadDeps;
  #thread: { readonly worker: Worker; readonly control: Remote<ArchiverCalls> } | undefined;
  #restart: Cancel | undefined;
  #isClosed = false;

  constructor(setup: ArchiverSetup, source: ArchiveSource, deps: ThreadDeps) {
    this.#setup = setup;
    this.#source = source;
    this.#deps = deps;
    this.#start();
  }

  #start(): void {
    const { port1, port2 } = new MessageChannel();
    serveSource(port1, this.#source, this.#deps.logger);
    const worker = startThread(threadProgram("backup-worker", import.meta.url), {
      workerData: { ...this.#setup, source: port2 } satisfies ArchiverWorkerData,
      transferList: [port2],
      name: "backup",
      resourceLimits: THREAD_LIMITS,
    });
    const control = connectCalls<ArchiverCalls>({
      on: (event, listener) => worker.on(event === "close" ? "exit" : event, listener),
      postMessage: (message) => worker.postMessage(message),
      close: () => {},
    });
    this.#thread = { worker, control };
    worker.on("error", (error: Error) => this.#onCrash(error));
  }

  #onCrash({ message }: Error): void {
    if (this.#isClosed) return;
    const error = `the backup thread has crashed: ${message}`;
    this.#deps.logger.log(
      "error",
      "backup_failed",
      `The backup is failing and will be retried: ${error}`,
    );
    const unknown = { timeline: null, archived: null, retainFrom: null, snapshotAtMs: null };
    this.#source.report({ ...unknown, isActive: false, error });
    this.#restart = this.#deps.system.timers.after(RESTART_DELAY_MS, () => this.#start());
  }

  wake(): void {
    this.#thread?.control.tell("wake", []);
  }

  async stop(): Promise<void> {
    // The last report travels on another port than this reply, and could arrive after it.
    const progress = await this.#thread?.control.call("stop", []);
    if (progress !== undefined) this.#source.report(progress);
  }

  close(): void {
    this.#isClosed = true;
    this.#restart?.();
    void this.#thread?.worker.terminate();
  }
}

function serveSource(port: MessagePort, source: ArchiveSource, logger: Logger): void {
  serveCalls(port, {
    status: () => source.status(),
    history: () => source.history(),
    checkpoint: () => source.checkpoint(),
    termsAt: source.termsAt.bind(source),
    read: source.read.bind(source),
    report: source.report.bind(source),
    log: logger.log.bind(logger),
    ...snapshotHandlers(port, source),
  } satisfies SourceCalls);
}
