import type { Clock, Logger, Timers } from "../../runtime/index.ts";
import { heapLimitBytes } from "../../runtime/node/thread-limits.ts";
import { threadProgram } from "../../runtime/node/threads.ts";
import { POOL_LIMITS, WorkerPool } from "../../threads/index.ts";
import { TransactionError } from "../txn/errors.ts";
import type { LocalHost } from "./cypher/local-host.ts";
import { releaseBudgets, type SharedBudgets } from "./memory-budgets.ts";
import type { SqlHost } from "./sql/sql-host.ts";

export interface QueryEngines {
  /** `release` closes the connections to the database file, which a restore replaces. */
  readonly cypher: LocalHost & { release(): void };
  readonly sql: SqlHost;
}

export interface QueryWorkerSettings {
  /** The database file. */
  readonly path: string;
  /** The directory that LOAD CSV reads, if any. */
  readonly importDir: string | null;
  readonly budgets: SharedBudgets;
  /** The limit of the temporary files of all workers, if any. */
  readonly tempFileBytesMax?: number | undefined;
}

export type QueryPool = WorkerPool<QueryEngines, QueryWorkerSettings>;

/** The worker threads that Cypher and SQL share. Close it after both. */
export function createQueryPool(
  settings: QueryWorkerSettings,
  deps: { readonly clock: Clock; readonly timers: Timers; readonly logger: Logger },
): QueryPool {
  const program = () => threadProgram("query-worker", import.meta.url);
  const onWorkerExit = (slot: number): void => releaseBudgets(settings.budgets, slot);
  const canceledError = (): Error => new TransactionError("canceled");
  const { plan } = settings.budgets;
  const sizes = plan && {
    limits: { workersMax: Math.min(plan.workersMax, POOL_LIMITS.workersMax) },
    heapBytes: Math.min(plan.workerHeapBytes, heapLimitBytes()),
  };
  return new WorkerPool({ ...deps, ...sizes, canceledError, program, settings, onWorkerExit });
}
