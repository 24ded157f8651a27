import {
  type BudgetLedger,
  type ByteBudget,
  budgetLedger,
  clearLedgerSlot,
  conditionalBudget,
  ledgerBytes,
  type MemoryPlan,
  type QueryMemory,
  sharedByteBudget,
} from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { heapLimitBytes } from "../../runtime/node/thread-limits.ts";
import type { ConnectionBudgets } from "../../storage/sqlite/connection-memory.ts";
import { POOL_LIMITS } from "../../threads/index.ts";
import { MeasuredRoom } from "./measured-room.ts";

const MIB = 1024 * 1024;
/** The part of the memory for read snapshots up to which each holder is admitted. */
const SNAPSHOT_SHARES = { transaction: 7 / 8, result: 31 / 32, statement: 1 } as const;

/** The slot of the thread that owns the pool. Workers are numbered from 1. */
export const CALLER_SLOT = 0;

/** The configured limits. Null selects a share of the heap limit of the thread that runs a query. */
export interface MemorySettings {
  readonly memoryBytes: number | null;
  readonly memoryTotalBytes: number | null;
  readonly readCacheBytes: number | null;
}

const USES = [
  "statements",
  "results",
  "write_sets",
  "read_cache",
  "snapshots",
  "page_caches",
  "requests",
] as const;

/** The budgets of one node, in a form that can be sent to a worker. */
export interface SharedBudgets {
  readonly settings: MemorySettings;
  /** Undefined if the node has no memory budget. */
  readonly plan: MemoryPlan | undefined;
  readonly ledgers: Readonly<Record<(typeof USES)[number], BudgetLedger>>;
  /** Element 0 is 1 while the measured memory of the process is about to exceed the budget. */
  readonly pressure: Int32Array;
  /** Element 0 is 1 once the read cache has reached its limit. */
  readonly cacheFull: Int32Array;
  /** The growth that large commits will still cause. Once logged, they cannot be refused. */
  readonly commits: BudgetLedger;
}

/** One thread's access to the budgets. */
export interface MemoryBudgets {
  readonly memory: QueryMemory;
  readonly readCache: ByteBudget;
  /** Undefined if the node has no memory budget. */
  readonly connections: ConnectionBudgets | undefined;
}

const DEFAULTS: MemorySettings = {
  memoryBytes: null,
  memoryTotalBytes: null,
  readCacheBytes: null,
};

export function createSharedBudgets(
  settings: MemorySettings = DEFAULTS,
  plan?: MemoryPlan,
): SharedBudgets {
  const slots = POOL_LIMITS.workersMax + 1;
  const ledgers = Object.fromEntries(USES.map((use) => [use, budgetLedger(slots)]));
  const flag = (): Int32Array =>
    new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  return {
    settings,
    plan,
    ledgers: ledgers as SharedBudgets["ledgers"],
    pressure: flag(),
    cacheFull: flag(),
    commits: budgetLedger(1),
  };
}

export const isUnderPressure = ({ pressure }: SharedBudgets): boolean =>
  Atomics.load(pressure, 0) !== 0;

/** Whether all reservations together are within the node's budget. */
function isWithinPlan({ plan, ledgers }: SharedBudgets): boolean {
  let bytes = 0;
  for (const use of USES) bytes += ledgerBytes(ledgers[use]);
  return bytes <= (plan?.workBytes ?? Infinity);
}

/** The most that a limit of statements or of the read cache can be under a plan. */
export function settingsMax({ requestsBytes }: MemoryPlan): Record<keyof MemorySettings, number> {
  return {
    memoryBytes: requestsBytes,
    memoryTotalBytes: requestsBytes,
    readCacheBytes: Math.floor(requestsBytes / 2),
  };
}

/** Call it once per thread and node. */
export function openBudgets(
  shared: SharedBudgets,
  slot: number,
  heapBytes: number = heapLimitBytes(),
): MemoryBudgets {
  const { settings, plan, ledgers } = shared;
  const limit = (name: keyof MemorySettings, fraction: number, mibMax = Infinity): number => {
    const share = Math.floor(Math.min(heapBytes, plan?.workerHeapBytes ?? Infinity) * fraction);
    const wanted = settings[name] ?? Math.min(share, mibMax * MIB);
    return plan === undefined ? wanted : Math.min(wanted, settingsMax(plan)[name]);
  };
  const hasRoom = (): boolean => isWithinPlan(shared) && !isUnderPressure(shared);
  const open = (ledger: BudgetLedger, bytesMax: number): ByteBudget => {
    const budget = sharedByteBudget(ledger, slot, bytesMax);
    return plan === undefined ? budget : conditionalBudget(budget, hasRoom);
  };
  // The request that carried a write still holds its own reservation, so the total would count it twice.
  const retained = (ledger: BudgetLedger, bytesMax: number): ByteBudget =>
    conditionalBudget(sharedByteBudget(ledger, slot, bytesMax), () => !isUnderPressure(shared));
  const openConnections = ({ snapshotsBytes, pageCachesBytes }: MemoryPlan): ConnectionBudgets => ({
    connections: sharedByteBudget(ledgers.snapshots, slot, Infinity),
    pageCaches: open(ledgers.page_caches, pageCachesBytes),
    admits: (holder) => ledgerBytes(ledgers.snapshots) < SNAPSHOT_SHARES[holder] * snapshotsBytes,
    admitsTransaction: () =>
      ledgerBytes(ledgers.snapshots) < SNAPSHOT_SHARES.transaction * snapshotsBytes && hasRoom(),
  });
  const queryBytesMax = limit("memoryBytes", 1 / 4, 1_024);
  const total = open(ledgers.statements, limit("memoryTotalBytes", 1 / 2, 2_048));
  const canRetry = plan !== undefined && queryBytesMax <= total.bytesMax;
  const room = plan && new MeasuredRoom(plan, () => dueBytes(shared));
  return {
    memory: {
      queryBytesMax,
      total: room?.forStatements(total) ?? total,
      overloaded: canRetry ? overloaded : undefined,
      results: plan && room?.forResults(retained(ledgers.results, plan.resultsBytes)),
      writeSets: plan && retained(ledgers.write_sets, plan.writeSetsBytes),
    },
    // One worker may hold the whole cache beside all statements, which leaves an eighth of its heap.
    readCache: reportingFull(open(ledgers.read_cache, limit("readCacheBytes", 3 / 8)), shared),
    connections: plan && openConnections(plan),
  };
}

function reportingFull(cache: ByteBudget, { ledgers, cacheFull }: SharedBudgets): ByteBudget {
  const reserve = (bytes: number): boolean => {
    if (cache.reserve(bytes)) return true;
    if (cache.bytesMax > 0 && ledgerBytes(ledgers.read_cache) + bytes > cache.bytesMax)
      cacheFull[0] = 1;
    return false;
  };
  return { ...cache, reserve };
}

/** Statements and results reserve for copies that they make later: about half of their memory. */
function dueBytes({ commits, ledgers }: SharedBudgets): number {
  return (
    ledgerBytes(commits) + (ledgerBytes(ledgers.statements) + ledgerBytes(ledgers.results)) / 2
  );
}

function overloaded(): ReplicationError {
  return new ReplicationError(
    "OVERLOADED",
    "the statement was stopped: other work holds the memory that it needs (NORNICDB_MEMORY_BYTES, NORNICDB_QUERY_MEMORY_TOTAL_BYTES)",
    { retryAfterMs: 1_000, hint: "retry shortly, or run fewer large statements at once" },
  );
}

/**
 * The budget for executing large requests, for the thread that owns the pool. The read cache never
 * shrinks on demand, so a request that runs alone does not wait for it.
 */
export function openRequestBudget(shared: SharedBudgets, plan: MemoryPlan): ByteBudget {
  const { ledgers } = shared;
  const budget = sharedByteBudget(ledgers.requests, CALLER_SLOT, plan.requestsBytes);
  return conditionalBudget(budget, (bytes) => {
    const isAlone = ledgerBytes(ledgers.requests) + ledgerBytes(ledgers.statements) < bytes + MIB;
    return (isAlone || isWithinPlan(shared)) && !isUnderPressure(shared);
  });
}

/** Returns what a worker held when it ended. */
export function releaseBudgets({ ledgers }: SharedBudgets, slot: number): void {
  for (const use of USES) clearLedgerSlot(ledgers[use], slot);
}
