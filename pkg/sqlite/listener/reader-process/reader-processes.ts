import { messageOf } from "../../../base/message-of.ts";
import type { Cancel, Timers } from "../../../runtime/index.ts";
import { SqliteError } from "../../errors.ts";
import type { PackedResult } from "../../format/command.ts";
import { lostTransaction } from "../../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import {
  type BorrowedReader,
  checkReaderCount,
  FILE_CLOSED,
  type Readers,
} from "../../session/readers.ts";
import type { ResultRoom } from "../../session/result-room.ts";
import type { StatementInfo } from "../../sql/classify.ts";
import { StatementCache } from "../../sql/statement-cache.ts";
import type { SqlParams } from "../../values.ts";
import type { Session } from "../../writer/executor.ts";
import { PointReader } from "./point-reads.ts";
import type { ReadRequest } from "./protocol.ts";
import { isSmallResult, ReadProfile } from "./read-profile.ts";
import {
  processFailed,
  type Query,
  ReaderProcess,
  type ReaderProcessDeps,
} from "./reader-process.ts";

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
 * thread that runs one, so only a process can be taken back from an endless query. A statement
 * that a process has classified as a point read runs in this thread.
 */
export class ReaderProcesses implements Readers {
  readonly #deps: ReaderProcessesDeps;
  /** The process of each read transaction. */
  readonly #pinned = new Map<number, ReaderProcess>();
  /** In order of arrival. Each connection has at most one. */
  #waiting = new Set<Query>();
  readonly #profiles = new StatementCache<ReadProfile>();
  #pointReader: PointReader | undefined;
  #pointReadsInTurn = 0;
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
    const send = <T>(request: ReadRequest, profile?: ReadProfile): Promise<T> => {
      const response = Promise.withResolvers<unknown>();
      this.#waiting.add({ request, response, profile, isAbandoned });
      this.#dispatch();
      return response.promise as Promise<T>;
    };
    return {
      id,
      pin: () => {
        checkReaderCount(this.#pinned.size);
        return send({ kind: "pin", id });
      },
      read: (info, params, session) => {
        const profile = this.#pinned.has(id) ? undefined : this.#profileOf(info);
        const result = profile && this.#readPoint(profile, info, params, session);
        if (result !== undefined) return result;
        const classifies = profile?.takeClassification() === true;
        return send({ kind: "read", id, sql: info.sql, params, session, classifies }, profile);
      },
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
    // Another file can have another schema with the same version.
    this.#profiles.clear();
    this.#pointReader?.close();
    this.#pointReader = undefined;
    for (const query of this.#waiting) this.#reject(query, error);
    await Promise.all(this.#processes.map((one) => one.kill(error)));
  }

  #profileOf({ sql, kind, writeError }: StatementInfo): ReadProfile | undefined {
    if (kind !== "select" || writeError !== undefined) return undefined;
    return this.#profiles.get(sql) ?? this.#profiles.add(sql, new ReadProfile());
  }

  /** @returns undefined if a process must run the statement */
  #readPoint(
    profile: ReadProfile,
    info: StatementInfo,
    params: SqlParams,
    session: Session,
  ): PackedResult | undefined {
    const { pointVersion } = profile;
    if (pointVersion === undefined || this.#pointReadsInTurn >= SQLITE_LIMITS.pointReadsPerTurnMax)
      return undefined;
    this.#pointReadsInTurn += 1;
    if (this.#pointReadsInTurn === 1)
      this.#deps.timers.soon(() => {
        this.#pointReadsInTurn = 0;
      });
    try {
      this.#pointReader ??= new PointReader(this.#deps.file);
      const result = this.#pointReader.read(
        pointVersion,
        info,
        params,
        session,
        this.#deps.resultRoom?.(),
      );
      if (result === undefined) profile.record(false);
      else if (!isSmallResult(result)) profile.demote();
      return result;
    } catch {
      // The process reports the error.
      profile.demote();
      return undefined;
    }
  }

  #dispatch(unanswered: readonly Query[] = []): void {
    if (unanswered.length > 0) this.#waiting = new Set([...unanswered, ...this.#waiting]);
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
        chosen.run(this.#takeBatch(query, chosen), this.#deps.resultRoom?.());
      }
    }
    const allAreSlow = live.every((one) => this.#runningMs(one) >= slowQueryMs);
    if (needsProcess && allAreSlow && live.length < this.#processesMax) this.#start();
    if (live.length > 1 || live[0]?.queries.length) this.#scheduleCheck();
  }

  /** A batch that turns out slow costs its process, so a process with read transactions gets none. */
  #takeBatch(first: Query, process: ReaderProcess): Query[] {
    const batch = [first];
    if (!first.profile?.mayBatch || this.#hasTransaction(process)) return batch;
    for (const query of this.#waiting) {
      const joins = query.profile?.mayBatch && !query.isAbandoned();
      if (!joins || batch.length === SQLITE_LIMITS.batchedQueriesMax) break;
      this.#waiting.delete(query);
      batch.push(query);
    }
    return batch;
  }

  #hasTransaction(one: ReaderProcess): boolean {
    return [...this.#pinned.values()].includes(one);
  }

  #start(): void {
    try {
      this.#processes.push(
        new ReaderProcess(this.#deps, (unanswered) => this.#dispatch(unanswered)),
      );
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
        one.abort(interrupted(reason));
        break;
      }
      this.#dispatch();
    });
  }

  #reasonToKill(one: ReaderProcess): string | undefined {
    const runningMs = this.#runningMs(one);
    if (one.queries.length > 1) return runningMs >= slowQueryMs ? "its batch was slow" : undefined;
    if (runningMs >= abandonedQueryMs && one.queries[0]?.isAbandoned())
      return "its connection was closed";
    const { timeoutMs } = this.#deps;
    if (timeoutMs && runningMs >= timeoutMs)
      return `it exceeded NORNICDB_QUERY_TIMEOUT (${timeoutMs / 1_000} s)`;
    if (runningMs >= contendedQueryMs && this.#delaysOthers(one))
      return `it had run for ${contendedQueryMs / 1_000} s, and delayed other queries: make it faster, or run it on an idle node`;
    const isUnused = one.isIdle && !this.#hasTransaction(one);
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

  #runningMs({ queries, sinceMs }: ReaderProcess): number {
    return queries.length === 0 ? 0 : this.#deps.clock.monotonicMs() - sinceMs;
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
