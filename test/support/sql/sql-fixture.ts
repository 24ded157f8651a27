import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataRowMessage } from "pg-protocol/dist/messages.js";
import { Parser } from "pg-protocol/dist/parser.js";
import { SERVICE_LIMITS } from "../../../pkg/admin/limits.ts";
import type { QueryMemory } from "../../../pkg/base/index.ts";
import { ChangeFeed } from "../../../pkg/database/service/change-feed.ts";
import { CONVERSION_STATEMENT } from "../../../pkg/database/session/migrations/numeric-conversion.ts";
import { fromFailure, unwrap } from "../../../pkg/database/session/sql/errors.ts";
import { InlineHost } from "../../../pkg/database/session/sql/inline-host.ts";
import { NoticeFeed } from "../../../pkg/database/session/sql/notice-feed.ts";
import { reservation } from "../../../pkg/database/session/sql/numbers.ts";
import type {
  OpenRequest,
  SequenceNeed,
  SharedNumbers,
  SqlEnvironment,
  SqlStatement,
  SqlWriting,
  WriteRequest,
} from "../../../pkg/database/session/sql/protocol.ts";
import { SqlHost } from "../../../pkg/database/session/sql/sql-host.ts";
import type { SqlHostParts } from "../../../pkg/database/session/sql/view.ts";
import { typeInfo, typeOfOid } from "../../../pkg/database/sql/index.ts";
import { type Receipt, ReplicationError } from "../../../pkg/replication/index.ts";
import type { ApplyResult, Entry } from "../../../pkg/replication/ports/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../pkg/runtime/node/index.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.ts";
import {
  encodeRows,
  type Operation,
  openSqliteStorage,
  type RowCommand,
} from "../../../pkg/storage/index.ts";
import { Entries } from "../../contract/entries.ts";
import { localTransactions } from "./local-transactions.ts";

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
export async function openSqlFixture(
  operations: readonly Operation[] = [],
  memory?: QueryMemory,
  level = LEVEL_NEWEST,
  limits: Pick<SqlHostParts, "connections" | "guard"> = {},
) {
  const folder = mkdtempSync(join(tmpdir(), "sql-"));
  const storage = await openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
  const log = new Entries();
  const entries: Entry[] = [];
  const append = (entry: Entry) => {
    entries.push(entry);
    return storage.applyBatch([entry]);
  };
  await append(log.level(level));
  const host = new SqlHost({
    path: storage.path,
    memory,
    ...limits,
    clock: systemClock,
    random: systemRandom,
  });
  const inline = new InlineHost({
    path: storage.path,
    timers: systemTimers,
    // Attempts take no time, so that a busy machine moves no statement to a worker.
    clock: { monotonicMs: () => 0, wallMs: () => systemClock.wallMs() },
    random: systemRandom,
  });
  storage.onRelease(async () => host.release());
  const feed = new ChangeFeed(storage, systemTimers, SERVICE_LIMITS);
  const cancel = new Int32Array(new SharedArrayBuffer(4));
  let cursors = 0;

  const write = async (...more: readonly Operation[]) => {
    const [result] = await append(log.command(more));
    if (result?.ok !== true) throw new Error(`not written: ${result?.message}`);
    await storage.committed(await storage.getWALPosition());
  };
  await write(...(operations.length > 0 ? operations : [{ op: "put_node", id: "none" } as const]));

  /** Single-threaded storage applies and commits each batch synchronously. */
  const replicate = (command: RowCommand): Receipt => {
    const entry = log.plain(encodeRows(command));
    const [result] = append(entry) as readonly ApplyResult[];
    feed.notify(entry.index);
    if (result?.ok !== true)
      throw new ReplicationError(result?.code ?? "INVALID", `${result?.message}`);
    const { index, term } = entry;
    return { index, term, durability: "local", replayed: false, result: result.value };
  };

  const known = new Map<string, SharedNumbers>();
  /** Reserves 32 sequence values at a time. */
  const numbersOf = (need: SequenceNeed): SharedNumbers => {
    const sequence = need.counter.key;
    const shared = known.get(sequence) ?? new SharedArrayBuffer(24);
    known.set(sequence, shared);
    const { command, values } = reservation(need, unwrap(host.sequence(sequence)), 32);
    replicate(command);
    new BigInt64Array(shared).set(values);
    return shared;
  };

  const writing = (statementRequest: OpenRequest): SqlWriting => {
    let drawing: Pick<WriteRequest, "drawn" | "numbers"> = { drawn: {}, numbers: {} };
    for (;;) {
      const response = host.write({ ...statementRequest, ...drawing });
      if (!("need" in response) || response.need.kind !== "sequence") return unwrap(response);
      const { need, drawn } = response;
      const { key } = need.counter;
      const done = need.restart && { [key]: [...(drawn[key] ?? []), need.restart.next] };
      drawing = {
        drawn: { ...drawn, ...done },
        numbers: { ...drawing.numbers, [key]: numbersOf(need) },
      };
    }
  };

  const commit = (request: OpenRequest): SqlWriting => {
    const written = writing(request);
    if (written.failure !== undefined) throw fromFailure(written.failure);
    if (written.command !== null) replicate(written.command);
    return written;
  };

  const parse = (text: string) => unwrap(host.parse(text)).map((one) => ({ ...one, text }));

  /** Runs the statements and returns the rows of the last one as strings. */
  const run = (text: string, ...given: readonly (string | null)[]): readonly TextRow[] => {
    const rows: TextRow[] = [];
    for (const statement of parse(text)) {
      rows.length = 0;
      cursors += 1;
      const values = given.map((one) => (one === null ? null : Buffer.from(one)));
      const request = {
        transaction: undefined,
        cursor: cursors,
        statement,
        environment: ENVIRONMENT,
        cancel,
      };
      const statementRequest = { ...request, given: { values, formats: [], resultFormats: [] } };
      const { whole } =
        statement.action.kind === "write"
          ? commit(statementRequest)
          : unwrap(host.open(statementRequest));
      for (let isLast = false; !isLast;) {
        const batch = whole ?? unwrap(host.next(cursors, 0));
        rows.push(...readRows(Buffer.from(batch.bytes)));
        isLast = batch.isLast;
      }
    }
    return rows;
  };

  return {
    host,
    inline,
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
    ...localTransactions(storage, entries),
    raiseLevel: (to: number): void => void append(log.level(to)),
    /** Commits one step of the conversion to exact numerics. */
    convertNumerics: () =>
      commit({
        transaction: undefined,
        cursor: 0,
        statement: CONVERSION_STATEMENT,
        environment: ENVIRONMENT,
        cancel,
        given: { values: [], formats: [], resultFormats: [] },
      }).conversion,
    parse,
    run,
    /** The result columns of a single statement. */
    columns: (text: string) => {
      const [statement] = parse(text) as [SqlStatement];
      const request = { transaction: undefined, environment: ENVIRONMENT, statement, cancel };
      const { columns } = unwrap(host.describe(request));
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
      inline.suspend();
      feed.close();
      await storage.close();
      rmSync(folder, { recursive: true });
    },
  };
}

export type SqlFixture = Awaited<ReturnType<typeof openSqlFixture>>;

/** Decodes the fields of DataRow messages as strings. */
export function readRows(bytes: Buffer): readonly TextRow[] {
  const rows: TextRow[] = [];
  new Parser().parse(bytes, (message) => {
    if (message instanceof DataRowMessage) rows.push(message.fields);
    else throw new Error(`expected a DataRow, got ${message.name}`);
  });
  return rows;
}
