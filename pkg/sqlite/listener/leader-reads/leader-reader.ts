import type { Awaitable } from "../../../base/index.ts";
import type { MemberCalls } from "../../../replication/client/member-calls.ts";
import { fromRejection } from "../../errors.ts";
import type { PackedResult } from "../../format/command.ts";
import { lostTransaction } from "../../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import type { BorrowedReader, Pinned, Readers } from "../../session/readers.ts";
import type { StatementInfo } from "../../sql/classify.ts";
import { parse, type SqlParams, stringify } from "../../values.ts";
import type { Session } from "../../writer/executor.ts";
import { READ, RELEASE, type ReadCall, type ReadResponse } from "./protocol.ts";

interface LeaderReaderDeps {
  readonly id: string;
  readonly leader: string;
  readonly calls: MemberCalls;
  readonly timeoutMs: number;
  isAbandoned(): boolean;
  hasSameZone(): Promise<boolean>;
  /** Calls `read` once this node has caught up. */
  withLocal<T>(read: (readers: Readers) => Promise<T>): Promise<T>;
}

/** Reads on the leader. From the first request that the leader does not serve, it reads locally. */
export class LeaderReader implements BorrowedReader {
  readonly #deps: LeaderReaderDeps;
  #pinned: Pinned | undefined;
  #local: { readonly readers: Readers; readonly reader: BorrowedReader } | undefined;

  constructor(deps: LeaderReaderDeps) {
    this.#deps = deps;
  }

  async pin(): Promise<Pinned> {
    this.#pinned = await this.#run({ kind: "pin" }, (reader) => reader.pin());
    return this.#pinned;
  }

  read(info: StatementInfo, params: SqlParams, session: Session): Promise<PackedResult> {
    const locally = (reader: BorrowedReader): Awaitable<PackedResult> =>
      reader.read(info, params, session);
    // A statement such as `PRAGMA integrity_check` describes this node's file.
    if (info.kind === "pragma" && info.writeError !== undefined && this.#pinned === undefined)
      return this.#fallBack(locally);
    return this.#run({ kind: "read", sql: info.sql, args: stringify([params, session]) }, locally);
  }

  describe(info: StatementInfo): Promise<PackedResult> {
    return this.#run({ kind: "describe", sql: info.sql }, (reader) => reader.describe(info));
  }

  release(): void {
    if (this.#local !== undefined) this.#local.readers.release(this.#local.reader);
    else if (this.#pinned !== undefined) this.#releaseOnLeader();
  }

  async #run<T>(call: ReadCall, locally: (reader: BorrowedReader) => Awaitable<T>): Promise<T> {
    if (this.#local !== undefined) return locally(this.#local.reader);
    const { id, leader, calls, timeoutMs } = this.#deps;
    const isPinned = this.#pinned !== undefined;
    // Any statement can use 'localtime', through a view or a parameter.
    if (!isPinned && !(await this.#deps.hasSameZone())) return this.#fallBack(locally);
    const [reply] = await calls.call<ReadResponse>(
      leader,
      READ,
      { id, isPinned, ...call },
      isPinned ? SQLITE_LIMITS.idleMs : timeoutMs,
    );
    const response = reply !== undefined && "value" in reply ? reply.value : null;
    if (typeof response === "string") return parse(response) as T;
    if (response !== null) throw fromRejection(response);
    this.#releaseOnLeader();
    return this.#fallBack(locally);
  }

  /** A transaction continues on this node only if no command has followed its snapshot. */
  #fallBack<T>(locally: (reader: BorrowedReader) => Awaitable<T>): Promise<T> {
    return this.#deps.withLocal(async (readers) => {
      const reader = readers.acquire(this.#deps.isAbandoned);
      try {
        if (this.#pinned && (await reader.pin()).commandIndex !== this.#pinned.commandIndex)
          throw lostTransaction(
            "it read on the leader, which failed or could not send so large a result",
          );
        const result = await locally(reader);
        this.#local = { readers, reader };
        return result;
      } catch (error) {
        readers.release(reader);
        throw error;
      }
    });
  }

  /** If the request is lost, the reader expires. */
  #releaseOnLeader(): void {
    const { id, leader, calls, timeoutMs } = this.#deps;
    calls.call(leader, RELEASE, { id }, timeoutMs).catch(() => {});
  }
}
