import { deferred } from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import { SqliteError } from "../errors.js";
import { lostTransaction } from "../gate/protocol.js";
import { SQLITE_LIMITS } from "../limits.js";
import {
  type BorrowedReader,
  checkReaderCount,
  FILE_CLOSED,
  type Readers,
} from "../session/readers.js";
import type { ResultRoom } from "../session/result-room.js";
import type { ReadRequest } from "./protocol.js";
import {
  processFailed,
  type Query,
  ReaderProcess,
  type ReaderProcessDeps,
} from "./reader-process.js";

const { readerProcessesMax, slowQueryMs, abandonedQueryMs, contendedQueryMs, idleMs } =
  SQLITE_LIMITS;

type ReaderProcessesDeps = ReaderProcessDeps & {
  readonly timers: Timers;
  readonly processesMax?: number | undefined;
  readonly timeoutMs?: number | null;
  /** Called as each query starts. */
  resultRoom?(): ResultRoom;
};

interface RemoteReader extends BorrowedReader {
  readonly id: number;
}

/**
 * Readers in child processes. better-sqlite3 cannot interrupt a statement, and Node.js cannot end a
 * thread that runs one, so only a process can be taken back from an endless query.
 */
export class ReaderProcesses implements Readers {
  readonly #deps: ReaderProcessesDeps;
  /** The process of each read transaction. */
  readonly #pinned = new Map<number, ReaderProcess>();
  /** In order of arrival. Each connection has at most one. */
  readonly #waiting = new Set<Query>();
  #processes: ReaderProcess[] = [];
  readonly #processesMax: number;
  #lastId = 0;
  #check: Cancel | undefined;

  constructor(deps: ReaderProcessesDeps) {
    this.#deps = deps;
    this.#processesMax = Math.min(readerProcessesMax, deps.processesMax ?? Infinity);
  }

  acquire(isAbandoned: () => boolean): RemoteReader {
    this.#lastId += 1;
    const id = this.#lastId;
    const send = <T>(request: ReadRequest): Promise<T> => {
      const response = deferred<unknown>();
      this.#waiting.add({ request, response, isAbandoned });
      this.#dispatch();
      return response.promise as Promise<T>;
    };
    return {
      id,
      pin: () => {
        checkReaderCount(this.#pinned.size);
        return send({ kind: "pin", id });
      },
      read: ({ sql }, params, session) => send({ kind: "read", id, sql, params, session }),
      describe: ({ sql }) => send({ kind: "describe", id, sql }),
    };
  }

  release({ id }: RemoteReader): void {
    this.#pinned.get(id)?.release(id);
    this.#pinned.delete(id);
  }

  /** Aborts all queries and read transactions. Await it before the file is replaced or closed. */
  async closeAll(): Promise<void> {
    const error = lostTransaction(FILE_CLOSED);
    this.#check?.();
    this.#check = undefined;
    for (const query of this.#waiting) this.#reject(query, error);
    await Promise.all(this.#processes.map((one) => one.kill(error)));
  }

  #dispatch(): void {
    for (const { hasExited, hasStarted, failure } of this.#processes)
      if (hasExited && !hasStarted) this.#rejectUnpinned(failure as Error);
    this.#processes = this.#processes.filter(({ hasExited }) => !hasExited);
    const live = this.#processes.filter(({ failure }) => failure === undefined);
    let needsProcess = false;
    for (const query of this.#waiting) {
      const { id, kind } = query.request;
      const chosen = this.#pinned.get(id) ?? live.find(({ isIdle }) => isIdle);
      if (query.isAbandoned()) this.#reject(query, interrupted("its connection was closed"));
      else if (chosen === undefined) needsProcess = true;
      else if (chosen.failure)
        this.#reject(
          query,
          lostTransaction("its reader was ended by a slow query, a snapshot or a crash"),
        );
      else if (chosen.isIdle) {
        this.#waiting.delete(query);
        if (kind === "pin") this.#pinned.set(id, chosen);
        chosen.run(query, this.#deps.resultRoom?.());
      }
    }
    const allAreSlow = live.every((one) => this.#runningMs(one) >= slowQueryMs);
    if (needsProcess && allAreSlow && live.length < this.#processesMax) this.#start();
    if (live.length > 1 || live[0]?.query !== undefined) this.#scheduleCheck();
  }

  #start(): void {
    try {
      this.#processes.push(new ReaderProcess(this.#deps, () => this.#dispatch()));
    } catch (error) {
      this.#rejectUnpinned(processFailed(messageOf(error)));
    }
  }

  #scheduleCheck(): void {
    this.#check ??= this.#deps.timers.after(slowQueryMs, () => {
      this.#check = undefined;
      // One at a time, because that may be enough for the waiting queries.
      for (const one of this.#processes) {
        const reason = this.#reasonToKill(one);
        if (reason === undefined) continue;
        void one.kill(interrupted(reason));
        break;
      }
      this.#dispatch();
    });
  }

  #reasonToKill(one: ReaderProcess): string | undefined {
    const runningMs = this.#runningMs(one);
    if (runningMs >= abandonedQueryMs && one.query?.isAbandoned())
      return "its connection was closed";
    const { timeoutMs } = this.#deps;
    if (timeoutMs && runningMs >= timeoutMs)
      return `it exceeded NORNICDB_QUERY_TIMEOUT (${timeoutMs / 1_000} s)`;
    if (runningMs >= contendedQueryMs && this.#delaysOthers(one))
      return `it had run for ${contendedQueryMs / 1_000} s, and delayed other queries: make it faster, or run it on an idle node`;
    const isUnused = one.isIdle && ![...this.#pinned.values()].includes(one);
    const isOld = this.#deps.clock.monotonicMs() - one.sinceMs >= idleMs;
    return isUnused && isOld && one !== this.#processes[0] ? "its process was idle" : undefined;
  }

  #delaysOthers(one: ReaderProcess): boolean {
    const slow = this.#processes.filter((each) => this.#runningMs(each) >= slowQueryMs);
    return [...this.#waiting].some(({ request }) => {
      const pinned = this.#pinned.get(request.id);
      return pinned === undefined ? slow.length === this.#processesMax : pinned === one;
    });
  }

  #runningMs({ query, sinceMs }: ReaderProcess): number {
    return query === undefined ? 0 : this.#deps.clock.monotonicMs() - sinceMs;
  }

  #rejectUnpinned(error: Error): void {
    for (const query of this.#waiting)
      if (!this.#pinned.has(query.request.id)) this.#reject(query, error);
  }

  #reject(query: Query, error: Error): void {
    this.#waiting.delete(query);
    query.response.reject(error);
  }
}

function interrupted(reason: string): SqliteError {
  return new SqliteError("SQLITE_INTERRUPT", `the query was interrupted, because ${reason}`);
}
