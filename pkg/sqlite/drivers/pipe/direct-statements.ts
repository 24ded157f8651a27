import { invariant } from "../../../base/index.ts";
import type { ConnectionResult, DirectProgress } from "../../api/connection.ts";
import type { PackedResult } from "../../format/command.ts";
import { lostResponse, lostTransaction } from "../../format/gate-protocol.ts";
import { toResult } from "../../session/results.ts";
import { classify, classifyWrite, countsChanges } from "../../sql/classify.ts";
import { findTableUse } from "../../sql/table-uses.ts";
import { hasWritingCall } from "../../sql/writing-call.ts";
import { checkParams, pack, parse, type SqlParams } from "../../values.ts";
import { decodeResponse, encodeRequest } from "../../writer/pipe/messages.ts";
import type { LocalReader } from "../local-reader.ts";
import type { Plan } from "../plan.ts";
import type { PipeClient } from "./pipe-client.ts";

/** The node checks the size of a longer statement. */
const CHARS_MAX = 1024 * 1024;

/**
 * Sends the queries and the DML of one handle's local transaction through the pipe. The node's session
 * learns their effects with the next statement that it runs, and handles any failure as its own.
 */
export class DirectStatements {
  readonly #reader: Pick<LocalReader, "state">;
  #progress: DirectProgress | undefined;

  constructor(reader: Pick<LocalReader, "state">) {
    this.#reader = reader;
  }

  /** The counters that the session lacks. */
  get counters(): DirectProgress["counters"] | undefined {
    return this.#progress?.counters;
  }

  /** @returns the text for the writer; undefined if the session must run the statement */
  textOf(plan: Plan): string | undefined {
    const { direct, droppedTemporaries } = this.#reader.state;
    if (direct === undefined || findTableUse(plan.sql, droppedTemporaries)) return undefined;
    if (plan.kind === "read") return hasWritingCall(plan.sql) ? undefined : plan.localSql;
    const isPlainWrite = plan.kind === "dml" && plan.schemaAccess === undefined;
    return isPlainWrite && direct.mayWrite ? classifyWrite(plan.sql).sql : undefined;
  }

  /** @returns undefined if the session must run the statement, or report its failure */
  run(
    pipe: PipeClient,
    sql: string,
    values: SqlParams,
    rowsMax?: number,
  ): ConnectionResult | undefined {
    const { state } = this.#reader;
    const params = pack(checkParams(values));
    const hasLock = state.transaction === "locked" || state.transaction === "written";
    invariant(hasLock && state.direct !== undefined, "a direct statement needs the lock");
    if (sql.length + params.length > CHARS_MAX) return undefined;
    const request = {
      kind: "statement",
      id: state.direct.id,
      sql,
      params,
      ...(rowsMax && { rowsMax }),
    } as const;
    const line = pipe.send(encodeRequest(request)) ? pipe.receive() : undefined;
    const response =
      line === undefined
        ? lostResponse(lostTransaction("its node has stopped"))
        : decodeResponse(line);
    const packed = typeof response === "string" ? (parse(response) as PackedResult) : undefined;
    const { changes, lastInsertRowid } = state;
    if (packed === undefined || packed[5] !== undefined) {
      this.#progress = { counters: { changes, lastInsertRowid }, response };
      return undefined;
    }
    const info = classify(sql);
    const result = toResult(packed);
    if (info.isReadOnly) return { ...result, lastInsertRowid };
    const counters = {
      changes: countsChanges(info) ? result.changes : changes,
      lastInsertRowid: result.lastInsertRowid,
    };
    this.#progress = { counters };
    this.#reader.state = { ...state, ...counters };
    return result;
  }

  forgetFailure(): void {
    this.#progress &&= { counters: this.#progress.counters };
  }

  /** Call for each statement that goes to the session. */
  takeProgress(): DirectProgress | undefined {
    const progress = this.#progress;
    this.#progress = undefined;
    return progress;
  }
}
