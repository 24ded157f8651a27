import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataRowMessage } from "pg-protocol/dist/messages.js";
import { Parser } from "pg-protocol/dist/parser.js";
import { type Receipt, ReplicationError } from "../../../pkg/replication/index.js";
import type { ApplyResult } from "../../../pkg/replication/ports/index.js";
import { systemClock, systemRandom, systemTimers } from "../../../pkg/runtime/node/index.js";
import { ChangeFeed } from "../../../pkg/service/change-feed.js";
import { SERVICE_LIMITS } from "../../../pkg/service/limits.js";
import { KeyLocks } from "../../../pkg/session/key-locks.js";
import { NoticeFeed } from "../../../pkg/session/sql/notice-feed.js";
import type {
  SharedNumbers,
  SqlAnswer,
  SqlBatch,
  SqlEnvironment,
  SqlStatement,
  SqlWriting,
} from "../../../pkg/session/sql/protocol.js";
import { type OpenRequest, SqlHost, type WriteRequest } from "../../../pkg/session/sql/sql-host.js";
import { WrittenRows } from "../../../pkg/session/sql/written-rows.js";
import { SqlError, typeInfo, typeOfOid } from "../../../pkg/sql/index.js";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.js";
import {
  encodeRows,
  type Operation,
  openSqliteStorage,
  type RowCommand,
} from "../../../pkg/storage/index.js";
import { Entries } from "../../contract/entries.js";

/** 2024-05-06 07:08:09 */
const NOW_MS = Date.UTC(2024, 4, 6, 7, 8, 9);

const ENVIRONMENT: SqlEnvironment = {
  user: "ann",
  database: "nornic",
  processId: 7,
  isReplica: false,
  startedMs: NOW_MS,
  nowMs: NOW_MS,
  settings: JSON.stringify([
    ["server_version", "15.0"],
    ["server_version_num", "150000"],
    ["timezone", "UTC"],
    ["search_path", "public"],
  ]),
};

export type TextRow = readonly (string | null)[];

/** Runs SQL on a real store, in this thread. */
export async function openSqlFixture(operations: readonly Operation[] = []) {
  const folder = mkdtempSync(join(tmpdir(), "sql-"));
  const storage = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  const log = new Entries();
  await storage.applyBatch([log.level(LEVEL_NEWEST)]);
  const host = new SqlHost({ path: storage.path, clock: systemClock, random: systemRandom });
  storage.onRelease(async () => host.release());
  const feed = new ChangeFeed(storage, systemTimers, SERVICE_LIMITS);
  const cancel = new Int32Array(new SharedArrayBuffer(4));
  let cursors = 0;

  const write = async (...more: readonly Operation[]) => {
    const [result] = await storage.applyBatch([log.command(more)]);
    if (result?.ok !== true) throw new Error(`not written: ${result?.message}`);
    await storage.committed(await storage.getWALPosition());
  };
  await write(...(operations.length > 0 ? operations : [{ op: "put_node", id: "none" } as const]));

  /** Single-threaded storage applies and commits each batch synchronously. */
  const replicate = (command: RowCommand): Receipt => {
    const entry = log.plain(encodeRows(command));
    const [result] = storage.applyBatch([entry]) as readonly ApplyResult[];
    feed.notify(entry.index);
    if (result?.ok !== true)
      throw new ReplicationError(result?.code ?? "INVALID", `${result?.message}`);
    const { index, term } = entry;
    return { index, term, durability: "local", replayed: false, result: result.value };
  };

  const known = new Map<string, SharedNumbers>();
  /** Reserves 32 sequence values at a time. */
  const numbersOf = (sequence: string, from?: bigint): SharedNumbers => {
    const shared = known.get(sequence) ?? new SharedArrayBuffer(16);
    known.set(sequence, shared);
    const found = unwrapResponse(host.sequence(sequence));
    const { next, version } = { ...found, next: from ?? found.next };
    const data = JSON.stringify([String(next + 32n)]);
    replicate({ rows: [{ space: "sequences", key: sequence, data, if: { version } }] });
    new BigInt64Array(shared).set([next, next + 32n]);
    return shared;
  };

  const writing = (statementRequest: OpenRequest): SqlWriting => {
    let drawing: Pick<WriteRequest, "drawn" | "numbers"> = { drawn: {}, numbers: {} };
    for (;;) {
      const response = host.write({ ...statementRequest, ...drawing, isAgain: false, busy: [] });
      if (!("missing" in response)) return unwrapResponse(response);
      const { sequence, drawn, from } = response.missing;
      const again = from === undefined ? [] : [...(drawn[sequence] ?? []), from];
      drawing = {
        drawn: from === undefined ? drawn : { ...drawn, [sequence]: again },
        numbers: { [sequence]: numbersOf(sequence, from) },
      };
    }
  };

  const parse = (text: string) => unwrapResponse(host.parse(text));

  /** Runs the statements and returns the rows of the last one as strings. */
  const run = (text: string, ...given: readonly (string | null)[]): readonly TextRow[] => {
    const rows: TextRow[] = [];
    for (const statement of parse(text)) {
      rows.length = 0;
      cursors += 1;
      const values = given.map((one) => (one === null ? null : Buffer.from(one)));
      const request = {
        session: 1,
        isInView: false,
        isRenewed: false,
        cursor: cursors,
        statement,
        environment: ENVIRONMENT,
        cancel,
      };
      const statementRequest = { ...request, given: { values, formats: [], resultFormats: [] } };
      let whole: SqlBatch | undefined;
      if (statement.action.kind === "write") {
        const { command } = writing(statementRequest);
        if (command !== null) replicate(command);
      } else whole = unwrapResponse(host.open(statementRequest)).whole;
      for (let isLast = false; !isLast; ) {
        const batch = whole ?? unwrapResponse(host.next(cursors, 0));
        rows.push(...readRows(Buffer.from(batch.bytes)));
        isLast = batch.isLast;
      }
    }
    return rows;
  };

  return {
    host,
    notices: new NoticeFeed({
      changes: (request) => feed.open(request),
      health: async () => ({ appliedIndex: (await storage.getWALPosition()).index, lagEntries: 0 }),
      walPosition: async () => {
        const applied = await storage.getWALPosition();
        return { applied, durable: applied };
      },
    }),
    cancel,
    path: storage.path,
    write,
    replicate,
    numbersOf,
    /** Shared by all sessions, as on a node. */
    locks: new KeyLocks(systemTimers),
    written: new WrittenRows(),
    parse,
    run,
    /** The result columns of a single statement. */
    columns: (text: string) => {
      const [statement] = parse(text) as [SqlStatement];
      const where = { session: 1, isInView: false, isRenewed: false, environment: ENVIRONMENT };
      const request = { ...where, statement, cancel };
      const { columns } = unwrapResponse(host.describe(request));
      return (columns ?? []).map(({ name, typeOid }) => {
        const type = typeOfOid(typeOid);
        return { name, type: type === undefined ? "?" : typeInfo(type).displayName };
      });
    },
    /** Formats the result with one row per line, `|` between fields, and `NULL` for null. */
    show: (text: string, ...given: readonly (string | null)[]) =>
      run(text, ...given)
        .map((row) => row.map((field) => field ?? "NULL").join("|"))
        .join("\n"),
    close: async () => {
      host.release();
      feed.close();
      await storage.close();
      rmSync(folder, { recursive: true });
    },
  };
}

export type SqlFixture = Awaited<ReturnType<typeof openSqlFixture>>;

export function unwrapResponse<T>(response: SqlAnswer<T>): T {
  if ("value" in response) return response.value;
  if ("missing" in response)
    throw new Error(`no cached values for the sequence ${response.missing.sequence}`);
  const { code, message, details } = response.failed;
  throw new SqlError(code, message, details);
}

/** Decodes the fields of DataRow messages as strings. */
export function readRows(bytes: Buffer): readonly TextRow[] {
  const rows: TextRow[] = [];
  new Parser().parse(bytes, (message) => {
    if (message instanceof DataRowMessage) rows.push(message.fields);
    else throw new Error(`expected a DataRow, got ${message.name}`);
  });
  return rows;
}
