import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Procedure } from "../../pkg/cypher/index.js";
import { ReplicationError } from "../../pkg/replication/index.js";
import type { Timers } from "../../pkg/runtime/index.js";
import { systemClock, systemRandom, systemTimers } from "../../pkg/runtime/node/index.js";
import { Queries, type RowFormat, type TransactionOptions } from "../../pkg/session/index.js";
import { LocalHost } from "../../pkg/session/local-host.js";
import { isFeatureEnabled, LEVEL_NEWEST } from "../../pkg/storage/apply/format-level.js";
import {
  encodeQueryWrites,
  GraphSnapshots,
  type Operation,
  openSqliteStorage,
} from "../../pkg/storage/index.js";
import { Entries } from "../contract/entries.js";

const JSON_ROWS: RowFormat = { kind: "json", jsonFormat: "readable" };

/**
 * Runs Cypher queries on a real store, with an array in place of the log. Each commit is one entry.
 */
export async function openQueryFixture({
  level = LEVEL_NEWEST,
  importDir = null,
  timers,
  procedures,
}: {
  level?: number;
  importDir?: string | null;
  /** Enables the store's deferred background work, as on a real node. */
  timers?: Timers;
  procedures?: readonly Procedure[];
} = {}) {
  const folder = mkdtempSync(join(tmpdir(), "query-"));
  const path = join(folder, "graph.db");
  const storage = await openSqliteStorage({ path, threads: "single", timers });
  const snapshots = new GraphSnapshots(storage.path);
  storage.onRelease(() => snapshots.release());
  const log = new Entries();
  await storage.applyBatch([log.level(level)]);
  const entries: (readonly Operation[])[] = [];
  let dropsResponse = false;
  let refuse = (_operations: readonly Operation[]): boolean => false;

  const write = async (operations: readonly Operation[], requestId?: string) => {
    if (refuse(operations)) throw new ReplicationError("VERSION_MISMATCH", "refused by the test");
    const entry =
      requestId === undefined
        ? log.command(operations)
        : log.plain(encodeQueryWrites(operations), { RequestID: requestId });
    const [result] = await storage.applyBatch([entry]);
    if (result === undefined || !result.ok) {
      throw new ReplicationError(result?.code ?? "CONFLICT", result?.message ?? "no result");
    }
    entries.push(operations);
    if (dropsResponse) {
      dropsResponse = false;
      throw new ReplicationError("COMMIT_UNKNOWN", "response dropped by the test");
    }
    const { replayed, value } = result;
    return { ...(await storage.getWALPosition()), replayed, result: value };
  };

  const queries = new Queries({
    host: new LocalHost({
      snapshots,
      clock: systemClock,
      timers: systemTimers,
      importDir,
      procedures,
    }),
    read: async () => storage.getWALPosition(),
    committed: (at) => storage.committed(at),
    write: (operations, { requestId }) => write(operations, requestId),
    allowsNewer: async () => isFeatureEnabled("note", level),
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
  });

  return {
    queries,
    storage,
    entries,
    write,
    /** Makes the next commit take effect but fail with `COMMIT_UNKNOWN`. */
    dropNextResponse: () => {
      dropsResponse = true;
    },
    /** Refuses the commits that match the predicate. */
    refuseIf: (test: (operations: readonly Operation[]) => boolean) => {
      refuse = test;
    },
    /** Runs one statement and returns all its rows. */
    rows: async (text: string, parameters = {}, options: TransactionOptions = {}) =>
      allRows(await queries.run(text, parameters, JSON_ROWS, options)),
    async close() {
      await queries.close();
      snapshots.release();
      await storage.close();
      rmSync(folder, { recursive: true });
    },
  };
}

export type QueryFixture = Awaited<ReturnType<typeof openQueryFixture>>;

export async function allRows(result: {
  fetch(rowsMax: number): Promise<{
    readonly rows: Uint8Array | string;
    readonly ends: readonly number[];
    readonly summary?: unknown;
  }>;
}): Promise<unknown[][]> {
  const rows: unknown[][] = [];
  for (;;) {
    const batch = await result.fetch(-1);
    let from = 0;
    for (const end of batch.ends) {
      rows.push(JSON.parse((batch.rows as string).slice(from, end)));
      from = end;
    }
    if (batch.summary !== undefined) return rows;
  }
}
