import { type ChildProcess, fork } from "node:child_process";
import { type Deferred, deferred } from "../../base/index.js";
import { ReplicationError } from "../../replication/errors.js";
import type { Clock } from "../../runtime/index.js";
import { processPort } from "../../threads/process-port.js";
import { connectCalls, type Remote } from "../../threads/thread-calls.js";
import { fromRejection } from "../errors.js";
import type { ResultRoom } from "../session/result-room.js";
import type { ReaderCalls, ReadRequest } from "./protocol.js";

export interface Query {
  readonly request: ReadRequest;
  readonly response: Deferred<unknown>;
  isAbandoned(): boolean;
}

export interface ReaderProcessDeps {
  readonly file: string;
  /** The bundle of `sqlite-reader-worker.ts`. */
  readonly program: URL;
  readonly clock: Clock;
  readonly heapMib?: number | undefined;
}

/** A child process that runs one query at a time. */
export class ReaderProcess {
  query: Query | undefined;
  /** When the last query began. */
  sinceMs: number;
  hasStarted = false;
  /** Set once the process is ending. */
  failure: Error | undefined;
  hasExited = false;
  readonly #child: ChildProcess;
  readonly #calls: Remote<ReaderCalls>;
  readonly #onChange: () => void;
  readonly #clock: Clock;
  readonly #exited = deferred();

  constructor({ file, program, clock, heapMib }: ReaderProcessDeps, onChange: () => void) {
    this.#clock = clock;
    this.sinceMs = clock.monotonicMs();
    this.#child = fork(program, [file, String(process.pid)], {
      execArgv: [
        "--max-semi-space-size=2",
        ...(heapMib ? [`--max-old-space-size=${heapMib}`] : []),
      ],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    this.#onChange = onChange;
    this.#calls = connectCalls(processPort(this.#child, (call) => this.#child.send(call)));
    this.#calls.onProgress = () => {
      this.hasStarted = true;
      onChange();
    };
    this.#child.on("error", ({ message }) => void this.kill(processFailed(message)));
    this.#child.on("close", (code, signal) => {
      void this.kill(processFailed(signal ?? `exit code ${code}`));
      this.hasExited = true;
      this.#exited.resolve();
      onChange();
    });
  }

  get isIdle(): boolean {
    return this.hasStarted && this.query === undefined && this.failure === undefined;
  }

  run(query: Query, room: ResultRoom | undefined): void {
    this.query = query;
    this.sinceMs = this.#clock.monotonicMs();
    this.#calls.call("run", [{ room, ...query.request }]).then(
      ({ value, error }) => {
        if (error === undefined) query.response.resolve(value);
        else query.response.reject(fromRejection(error));
        this.query = undefined;
        this.#onChange();
      },
      ({ message }: Error) => this.kill(processFailed(message)),
    );
  }

  release(id: number): void {
    this.#calls.tell("run", [{ kind: "release", id }]);
  }

  /** Fails the running query, and resolves when the process no longer has the file open. */
  kill(failure: Error): Promise<void> {
    if (this.failure === undefined) {
      this.failure = failure;
      this.#calls.fail(failure);
      this.query?.response.reject(failure);
      this.query = undefined;
      if (this.#child.pid !== undefined) this.#child.kill("SIGKILL");
    }
    return this.#exited.promise;
  }
}

export function processFailed(cause: string): ReplicationError {
  return new ReplicationError("OVERLOADED", `the process for this query has failed (${cause})`, {
    hint: "retry; if it recurs, check the node's memory, and that it may start child processes",
  });
}
