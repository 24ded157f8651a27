import { type ChildProcess, fork } from "node:child_process";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Clock } from "../../../runtime/index.ts";
import { processPort } from "../../../threads/process-port.ts";
import { connectCalls, type Remote } from "../../../threads/thread-calls.ts";
import { fromRejection } from "../../errors.ts";
import type { ResultRoom } from "../../session/result-room.ts";
import type { ReaderCalls, ReadRequest, ReadResponse } from "./protocol.ts";
import type { ReadProfile } from "./read-profile.ts";

export interface Query {
  readonly request: ReadRequest;
  readonly response: PromiseWithResolvers<unknown>;
  /** Defined for a SELECT outside a transaction. */
  readonly profile: ReadProfile | undefined;
  isAbandoned(): boolean;
}

export interface ReaderProcessDeps {
  readonly file: string;
  /** The bundle of `sqlite-reader-worker.ts`. */
  readonly program: URL;
  readonly clock: Clock;
  readonly heapMib?: number | undefined;
}

/** Receives the queries of a batch that must be sent again. */
type OnChange = (unanswered?: readonly Query[]) => void;

/** A child process that runs one query, or one batch of short ones, at a time. */
export class ReaderProcess {
  queries: readonly Query[] = [];
  /** When the last query or batch began. */
  sinceMs: number;
  hasStarted = false;
  /** Set once the process is ending. */
  failure: Error | undefined;
  hasExited = false;
  readonly #child: ChildProcess;
  readonly #calls: Remote<ReaderCalls>;
  readonly #onChange: OnChange;
  readonly #clock: Clock;
  readonly #exited = Promise.withResolvers<void>();

  constructor({ file, program, clock, heapMib }: ReaderProcessDeps, onChange: OnChange) {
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
    this.#child.on("error", ({ message }) => this.abort(processFailed(message)));
    this.#child.on("close", (code, signal) => {
      this.abort(processFailed(signal ?? `exit code ${code}`));
      this.hasExited = true;
      this.#exited.resolve();
      onChange();
    });
  }

  get isIdle(): boolean {
    return this.hasStarted && this.queries.length === 0 && this.failure === undefined;
  }

  run(queries: readonly Query[], room: ResultRoom | undefined): void {
    this.queries = queries;
    this.sinceMs = this.#clock.monotonicMs();
    this.#calls.call("run", [queries.map(({ request }) => request), room]).then(
      (responses) => {
        if (this.failure !== undefined) return;
        for (const [at, response] of responses.entries()) settle(queries[at] as Query, response);
        this.queries = [];
        this.#onChange(queries.slice(responses.length));
      },
      ({ message }: Error) => this.abort(processFailed(message)),
    );
  }

  release(id: number): void {
    this.#calls.tell("run", [[{ kind: "release", id }]]);
  }

  /** Like `kill`, but repeats the queries of a batch singly, because the cause may be any of them. */
  abort(failure: Error): void {
    const { queries } = this;
    const isBatch = queries.length > 1;
    if (isBatch) this.queries = [];
    void this.kill(failure);
    if (!isBatch) return;
    for (const { profile } of queries) profile?.demote();
    this.#onChange(queries);
  }

  /** Fails the running queries, and resolves when the process no longer has the file open. */
  kill(failure: Error): Promise<void> {
    if (this.failure === undefined) {
      this.failure = failure;
      this.#calls.fail(failure);
      for (const { response } of this.queries) response.reject(failure);
      this.queries = [];
      if (this.#child.pid !== undefined) this.#child.kill("SIGKILL");
    }
    return this.#exited.promise;
  }
}

function settle(
  { response, profile }: Query,
  { value, error, isShort = false, pointVersion }: ReadResponse,
): void {
  profile?.record(isShort, pointVersion);
  if (error === undefined) response.resolve(value);
  else response.reject(fromRejection(error));
}

export function processFailed(cause: string): ReplicationError {
  return new ReplicationError("OVERLOADED", `the process for this query has failed (${cause})`, {
    hint: "retry; if it recurs, check the node's memory, and that it may start child processes",
  });
}
