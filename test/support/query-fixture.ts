import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createReplicator } from "../../pkg/api/create-replicator.ts";
import type { ByteBudget, JsonValue } from "../../pkg/base/index.ts";
import { loadConfig } from "../../pkg/config/index.ts";
import type { Procedure } from "../../pkg/database/cypher/index.ts";
import { createService } from "../../pkg/database/service/index.ts";
import { LocalHost } from "../../pkg/database/session/cypher/local-host.ts";
import {
  Queries,
  type QueriesParts,
  type RowFormat,
  type TransactionOptions,
} from "../../pkg/database/session/index.ts";
import {
  CALLER_SLOT,
  createSharedBudgets,
  openBudgets,
} from "../../pkg/database/session/memory-budgets.ts";
import { TransactionManager } from "../../pkg/database/txn/index.ts";
import { ReplicationError } from "../../pkg/replication/index.ts";
import { noMetrics, silentLogger, type Timers } from "../../pkg/runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../pkg/runtime/node/index.ts";
import { type CreationBatch, expandCreations } from "../../pkg/storage/graph/creation-batch.ts";
import { GraphSnapshots, type Operation, openSqliteStorage } from "../../pkg/storage/index.ts";

const JSON_ROWS: RowFormat = { kind: "json", jsonFormat: "readable" };
const PORTS = {
  clock: systemClock,
  timers: systemTimers,
  random: systemRandom,
  logger: silentLogger,
  metrics: noMetrics,
};

/** A standalone node that runs in this thread. */
async function startNode(folder: string, timers: Timers | undefined) {
  const env = { NORNICDB_DATA_DIR: folder, NORNICDB_CLUSTER_THREADS: "single" };
  const path = join(folder, "graph.db");
  const storage = await openSqliteStorage({ path, threads: "single", timers });
  const replicator = createReplicator(loadConfig({ env }).config, storage);
  await replicator.start();
  const transactions = new TransactionManager({ replicator, storage, nodeId: "n1", ...PORTS });
  const service = createService({
    ...PORTS,
    replicator,
    storage,
    transactions,
    authentication: { kind: "none" },
  });
  return { storage, replicator, transactions, service };
}

/** Runs Cypher queries on a real standalone node, and lets a test observe and disturb its commits. */
export async function openQueryFixture({
  importDir = null,
  timers,
  procedures,
  checkpoint,
  inline,
  overrides,
  isColumnar = true,
  writeSets,
}: {
  importDir?: string | null;
  /** Enables the store's deferred background work, as on a real node. */
  timers?: Timers;
  procedures?: readonly Procedure[];
  checkpoint?: () => void;
  /** Runs short statements outside `host`, which then stands for the workers. */
  inline?: (storage: { readonly path: string }) => QueriesParts["inline"];
  overrides?: Partial<QueriesParts>;
  /** If false, every write passes through a write set and is logged as a list of operations. */
  isColumnar?: boolean;
  /** The memory for write sets, as on a node with a memory budget. */
  writeSets?: ByteBudget;
} = {}) {
  const folder = mkdtempSync(join(tmpdir(), "query-"));
  const node = await startNode(folder, timers);
  const { storage, replicator, transactions, service } = node;
  const { memory, readCache } = openBudgets(createSharedBudgets(), CALLER_SLOT);
  const snapshots = new GraphSnapshots(storage.path, readCache);
  storage.onRelease(() => snapshots.release());
  const entries: (readonly Operation[])[] = [];
  let dropsResponse = false;
  let refuse = (_operations: readonly Operation[]): boolean => false;

  const write = async (
    writes: readonly Operation[] | CreationBatch,
    options: { requestId?: string | undefined; claim?: JsonValue | undefined } = {},
  ) => {
    const operations =
      "data" in writes ? expandCreations(JSON.parse(`${writes.data}`).ops) : writes;
    if (refuse(operations)) throw new ReplicationError("VERSION_MISMATCH", "refused by the test");
    const receipt =
      "data" in writes && isColumnar
        ? await service.writeCreations(writes, options)
        : (await service.write(operations, { ...options, isQuery: true })).receipt;
    entries.push(operations);
    if (!dropsResponse) return receipt;
    dropsResponse = false;
    throw new ReplicationError("COMMIT_UNKNOWN", "response dropped by the test");
  };

  const disabledRules = isColumnar ? [] : (["columnar-create"] as const);
  const host = new LocalHost({
    ...PORTS,
    snapshots,
    memory: { ...memory, writeSets },
    importDir,
    procedures,
    checkpoint,
    disabledRules,
  });
  const queries = new Queries({
    ...PORTS,
    host,
    inline: inline?.(storage),
    transactions,
    readLevel: "ONE",
    isMultiRegion: false,
    isLeader: () => true,
    read: (level, options) => replicator.read(level, options),
    committed: (at) => storage.committed(at),
    findRequest: (requestId) => storage.findRequest(requestId),
    write,
    conflicts: service.conflicts,
    beginUsers: (actor, options) => service.beginUsers(actor, options),
    ...overrides,
  });

  return {
    ...node,
    host,
    queries,
    /** The operations of each command that took effect. */
    entries,
    /** Writes without taking or awaiting locks, as another region does. */
    write: (operations: readonly Operation[]) => write(operations),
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
      transactions.close();
      await service.close();
      await replicator.shutdown();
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
