import { invariant, NO_POSITION, type Position } from "../../../base/index.ts";
import type { ReadLevel, Replicator } from "../../../replication/index.ts";
import type { Random, RuntimeDeps } from "../../../runtime/index.ts";
import { readAtBookmark } from "../../../storage/graph/queries.ts";
import type { SqliteStorage } from "../../../storage/index.ts";
import { GraphSnapshots } from "../../../storage/sqlite/graph/graph-snapshots.ts";
import type { Service } from "../../service/index.ts";
import type { TransactionManager } from "../../txn/index.ts";
import {
  CALLER_SLOT,
  createSharedBudgets,
  openBudgets,
  type SharedBudgets,
} from "../memory-budgets.ts";
import { startSchemaRepair } from "../migrations/schema-repair.ts";
import type { QueryPool } from "../query-pool.ts";
import { InlineRunner } from "./inline/inline-runner.ts";
import type { LocalHost } from "./local-host.ts";
import { Queries } from "./queries.ts";
import { ThreadHost } from "./thread-host.ts";
import { vectorIndexes } from "./vector-preload.ts";

export interface OpenQueriesParts extends RuntimeDeps {
  readonly replicator: Pick<Replicator, "read" | "mode" | "isLeader">;
  readonly storage: SqliteStorage;
  readonly transactions: TransactionManager;
  readonly service: Pick<
    Service,
    "writeCreations" | "write" | "guardWrites" | "authenticator" | "beginUsers" | "conflicts"
  >;
  /** The default read consistency level. */
  readonly readLevel: ReadLevel;
  /**
   * An open transaction is rolled back after this many milliseconds without a request; 0 for never.
   * The default is 60 s. Between two fetches of an open result it is at least 10 minutes.
   */
  readonly idleTimeoutMs?: number | undefined;
  /** The replicator's default timeout of a write. */
  readonly commitTimeoutMs?: number | undefined;
  /** `single`: queries run in the caller's thread, in slices. */
  readonly threads: "worker" | "single";
  /** Required with `threads: "worker"`. */
  readonly workers?: QueryPool | undefined;
  /** Those of `workers`, if given. The default is new budgets with the default limits. */
  readonly budgets?: SharedBudgets | undefined;
  /** The folder whose files LOAD CSV reads; null: none. */
  readonly importDir: string | null;
  readonly random: Random;
}

const CACHE_FULL =
  "[query] The read cache is full, so some statements read from the store and are slower: raise NORNICDB_READ_CACHE_BYTES, or the memory budget (NORNICDB_MEMORY_BYTES)";

/** Queries over a storage and its replicator, neither of which they own. */
export async function openQueries(parts: OpenQueriesParts): Promise<Queries> {
  const { replicator, storage, service, readLevel, clock, timers, random } = parts;
  const host = parts.threads === "worker" ? threadHost(parts) : await localHost(parts);
  const inline = parts.threads === "worker" ? inlineRunner(parts) : undefined;
  const isMultiRegion = replicator.mode() === "multi_region" && storage.regions !== undefined;
  const closing = new AbortController();
  const { signal } = closing;
  const guard = startSchemaRepair({
    path: storage.path,
    catchUp: async () => storage.committed(await replicator.read("LEADER", { signal })),
    write: (operations) => service.write(operations, { signal }),
    timers,
    logger: parts.logger,
    signal,
  });
  if (guard) service.guardWrites(guard);
  void startVectorPreload(parts, host, closing.signal);
  let cacheFull = parts.budgets?.cacheFull;
  return new Queries({
    host,
    inline,
    transactions: parts.transactions,
    readLevel,
    idleTimeoutMs: parts.idleTimeoutMs,
    commitTimeoutMs: parts.commitTimeoutMs,
    isMultiRegion,
    isPair: replicator.mode() === "ha_standby",
    // In a pair, only a statement's own barrier waits for the end of a switchover.
    defersBegin: replicator.mode() !== "ha_standby" || readLevel !== "LEADER",
    onWriteDenied: ({ client }) => {
      const { principal, origin } = client ?? {};
      if (principal && origin)
        service.authenticator.check(principal, "write", () => ({ ...origin, action: "write" }));
    },
    isLeader: () => replicator.isLeader(),
    findRequest: (requestId) => storage.findRequest(requestId),
    read: (level, { after, timeoutMs, signal, seesOwnWrites }) => {
      // Workers have no logger, so the next statement reports what they have found.
      if (cacheFull?.[0] === 1) {
        cacheFull = undefined;
        parts.logger.log("warn", "read_cache_full", CACHE_FULL);
      }
      const options = { after, timeoutMs, signal, seesOwnWrites };
      return readAtBookmark(replicator, storage, level, options);
    },
    committed: (at) => storage.committed(at),
    write: async (operations, { requestId, timeoutMs, signal, claim, durability, term }) => {
      if (guard && "data" in operations) await guard(operations);
      const options = { requestId, timeoutMs, signal, claim, durability, term, isQuery: true };
      if ("data" in operations) return service.writeCreations(operations, options);
      const { receipt } = await service.write(operations, options);
      // Between regions, a write can resolve conflicts that its footprint does not describe.
      if (!isMultiRegion) inline?.commits.record(operations, receipt);
      return receipt;
    },
    beginUsers: (actor, options) => service.beginUsers(actor, options),
    conflicts: service.conflicts,
    onClose: () => {
      closing.abort();
      inline?.close();
    },
    clock,
    timers,
    random,
  });
}

async function startVectorPreload(
  { storage, budgets, logger }: OpenQueriesParts,
  host: ThreadHost | LocalHost,
  signal: AbortSignal,
): Promise<void> {
  if (budgets?.settings.readCacheBytes === 0) return;
  try {
    // This waits while a restore replaces the file.
    await storage.committed(NO_POSITION);
    const indexes = signal.aborted ? [] : vectorIndexes(storage.path);
    if (indexes.length > 0) await host.preloadVectors(indexes);
  } catch (error) {
    logger.log("debug", "vector_preload_skipped", `[query] Vectors are not preloaded: ${error}`);
  }
}

function threadHost({ storage, workers }: OpenQueriesParts): ThreadHost {
  invariant(workers !== undefined, "worker threads need a pool");
  const host = new ThreadHost(workers);
  storage.onRelease(() => host.release());
  return host;
}

function inlineRunner({ storage, budgets, clock, timers }: OpenQueriesParts): InlineRunner {
  const committed = (at: Position): Promise<Position> => storage.committed(at);
  const { readCache, memory } = openBudgets(budgets ?? createSharedBudgets(), CALLER_SLOT);
  const runner = new InlineRunner({
    path: storage.path,
    committed,
    readCache,
    results: memory.results,
    clock,
    timers,
  });
  storage.onRelease(async () => {
    runner.suspend();
    runner.resumeAfterRestore(storage);
  });
  return runner;
}

/** The engine is loaded where queries run, which for a server is not the thread that starts it. */
async function localHost({
  storage,
  budgets = createSharedBudgets(),
  importDir,
  clock,
  timers,
}: OpenQueriesParts): Promise<LocalHost> {
  const { LocalHost } = await import("./local-host.ts");
  const { memory, readCache, connections } = openBudgets(budgets, CALLER_SLOT);
  const snapshots = new GraphSnapshots(storage.path, readCache, undefined, connections);
  storage.onRelease(() => snapshots.release());
  return new LocalHost({ snapshots, memory, clock, timers, importDir });
}
