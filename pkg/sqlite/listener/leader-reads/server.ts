import type { MemberCalls } from "../../../replication/client/member-calls.ts";
import type { Cancel, Timers } from "../../../runtime/index.ts";
import { sqliteCodeOf, toRejection } from "../../errors.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import type { BorrowedReader, Readers } from "../../session/readers.ts";
import { classify } from "../../sql/classify.ts";
import { parse, type SqlParams, stringify } from "../../values.ts";
import type { Session } from "../../writer/executor.ts";
import { isSmallResult } from "../reader-process/read-profile.ts";
import { READ, RELEASE, type ReadRequest, type ReadResponse } from "./protocol.ts";

/** The sender reads a larger result from its own file. */
const RESULT_BYTES_MAX = 4 * 1024 * 1024;

interface ReadServerDeps {
  readonly timers: Timers;
  readonly readers: Readers;
  /** Calls `read` once this node's file has every acknowledged write. */
  afterBarrier<T>(read: () => Promise<T>): Promise<T>;
}

/** Runs the queries and read transactions of other members on this node's readers. */
export class ReadServer {
  readonly #deps: ReadServerDeps;
  readonly #lent = new Map<
    string,
    { readonly reader: BorrowedReader; readonly cancelExpiry: Cancel }
  >();

  constructor(deps: ReadServerDeps, calls: MemberCalls) {
    this.#deps = deps;
    calls.serve(READ, (request: ReadRequest) => this.#serve(request));
    calls.serve(RELEASE, ({ id }: Pick<ReadRequest, "id">) => this.#release(id));
  }

  /** Ends the open read transactions. */
  close(): void {
    for (const id of this.#lent.keys()) this.#release(id);
  }

  async #serve(request: ReadRequest): Promise<ReadResponse> {
    const { timers, readers, afterBarrier } = this.#deps;
    const { id, isPinned } = request;
    const reader = isPinned
      ? this.#lent.get(id)?.reader
      : readers.acquire(() => !this.#lent.has(id));
    if (reader === undefined) return null;
    this.#lent.get(id)?.cancelExpiry();
    this.#lent.set(id, {
      reader,
      cancelExpiry: timers.after(SQLITE_LIMITS.idleMs, () => this.#release(id)),
    });
    let keepsReader = isPinned;
    try {
      const response = await (isPinned
        ? run(reader, request)
        : afterBarrier(() => run(reader, request)));
      keepsReader ||= request.kind === "pin";
      return response;
    } catch (error) {
      const isOfStatement = /^SQLITE_(ERROR|RANGE|MISMATCH|TOOBIG)/.test(sqliteCodeOf(error) ?? "");
      return (isOfStatement && toRejection(error)) || null;
    } finally {
      if (!keepsReader) this.#release(id);
    }
  }

  #release(id: string): void {
    const lent = this.#lent.get(id);
    if (lent === undefined) return;
    this.#lent.delete(id);
    lent.cancelExpiry();
    this.#deps.readers.release(lent.reader);
  }
}

async function run(reader: BorrowedReader, request: ReadRequest): Promise<string | null> {
  if (request.kind === "pin") {
    const { position, commandIndex } = await reader.pin();
    return stringify({ position, commandIndex });
  }
  const info = classify(request.sql);
  if (request.kind === "describe") return stringify(await reader.describe(info));
  const result = await reader.read(info, ...(parse(request.args) as [SqlParams, Session]));
  return isSmallResult(result, RESULT_BYTES_MAX) ? stringify(result) : null;
}
