import {
  type BudgetLedger,
  type ByteBudget,
  budgetLedger,
  clearLedgerSlot,
  type QueryMemory,
  sharedByteBudget,
} from "../base/index.js";
import { heapLimitBytes } from "../runtime/node/thread-limits.js";
import { POOL_LIMITS } from "../threads/index.js";

const MIB = 1024 * 1024;

/** The slot of the thread that owns the pool. Workers are numbered from 1. */
export const CALLER_SLOT = 0;

/** The configured limits. Null selects a share of the heap limit of the thread that runs a query. */
export interface MemorySettings {
  readonly memoryBytes: number | null;
  readonly memoryTotalBytes: number | null;
  readonly readCacheBytes: number | null;
}

/** The budgets of one node, in a form that can be sent to a worker. */
export interface SharedBudgets {
  readonly settings: MemorySettings;
  readonly queries: BudgetLedger;
  readonly readCache: BudgetLedger;
}

/** One thread's access to the budgets. */
export interface MemoryBudgets {
  readonly memory: QueryMemory;
  readonly readCache: ByteBudget;
}

const DEFAULTS: MemorySettings = {
  memoryBytes: null,
  memoryTotalBytes: null,
  readCacheBytes: null,
};

export function createSharedBudgets(settings: MemorySettings = DEFAULTS): SharedBudgets {
  const slots = POOL_LIMITS.workersMax + 1;
  return { settings, queries: budgetLedger(slots), readCache: budgetLedger(slots) };
}

/** Call it once per thread and node. */
export function openBudgets(
  { settings, queries, readCache }: SharedBudgets,
  slot: number,
  heapBytes: number = heapLimitBytes(),
): MemoryBudgets {
  const share = (divisor: number, mibMax: number): number =>
    Math.min(Math.floor(heapBytes / divisor), mibMax * MIB);
  return {
    memory: {
      queryBytesMax: settings.memoryBytes ?? share(4, 1_024),
      total: sharedByteBudget(queries, slot, settings.memoryTotalBytes ?? share(2, 2_048)),
    },
    readCache: sharedByteBudget(readCache, slot, settings.readCacheBytes ?? share(8, 512)),
  };
}

/** Returns what a worker held when it ended. */
export function releaseBudgets({ queries, readCache }: SharedBudgets, slot: number): void {
  clearLedgerSlot(queries, slot);
  clearLedgerSlot(readCache, slot);
}
