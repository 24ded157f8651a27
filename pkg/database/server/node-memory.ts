import { SERVICE_LIMITS, type ServiceLimits } from "../../admin/limits.ts";
import type { MemoryMonitor } from "../../admin/memory/memory-monitor.ts";
import { monitorProcess, planOfBudget } from "../../admin/memory/process-budget.ts";
import { RequestMemory } from "../../admin/memory/request-memory.ts";
import { ledgerBytes, type MemoryPlan, sharedByteBudget } from "../../base/index.ts";
import type { Config } from "../../config/index.ts";
import type { Logger, Metrics, RuntimeDeps } from "../../runtime/index.ts";
import { anonymousBytes, containerLimitBytes } from "../../runtime/node/process-memory.ts";
import { areTemporaryFilesInMemory } from "../../runtime/node/temporary-files.ts";
import {
  CALLER_SLOT,
  createSharedBudgets,
  isUnderPressure,
  openRequestBudget,
  type SharedBudgets,
  settingsMax,
} from "../session/memory-budgets.ts";

const LOG_INTERVAL_MS = 60_000;

const SETTING_NAMES = {
  memoryBytes: "NORNICDB_QUERY_MEMORY_BYTES",
  memoryTotalBytes: "NORNICDB_QUERY_MEMORY_TOTAL_BYTES",
  readCacheBytes: "NORNICDB_READ_CACHE_BYTES",
} as const;

/** Also warns of the limits of statements that the budget reduces. */
export function memoryPlanOf(
  { memoryBytes, query }: Pick<Config, "memoryBytes" | "query">,
  ownsProcess: boolean,
  logger: Logger,
  limitBytes: number | null = containerLimitBytes(),
): MemoryPlan | undefined {
  const plan = planOfBudget(memoryBytes, ownsProcess, logger, limitBytes);
  if (plan === undefined) return undefined;
  const warn = (text: string): void => logger.log("warn", "configuration_doubtful", text);
  for (const [name, bytesMax] of Object.entries(settingsMax(plan))) {
    const setting = name as keyof typeof SETTING_NAMES;
    if ((query[setting] ?? 0) > bytesMax)
      warn(
        `${SETTING_NAMES[setting]} is reduced to ${bytesMax} bytes by the memory budget (NORNICDB_MEMORY_BYTES)`,
      );
  }
  return plan;
}

export interface NodeMemoryDeps extends RuntimeDeps {
  readonly config: Pick<Config, "query">;
  readonly plan: MemoryPlan | undefined;
  /** Whether the memory of the process is that of the node, and so can be measured. */
  readonly ownsProcess: boolean;
  readonly metrics: Metrics;
}

/** The parts of one node's memory budget, and their metrics. */
export class NodeMemory {
  readonly budgets: SharedBudgets;
  /** Undefined without a budget. */
  readonly requests: RequestMemory | undefined;
  readonly tempFileBytesMax: number | undefined;
  readonly serviceLimits: Partial<ServiceLimits> = {};
  readonly #deps: NodeMemoryDeps;
  readonly #monitor: MemoryMonitor | undefined;
  #loggedMs = -Infinity;

  constructor(deps: NodeMemoryDeps) {
    const { config, plan, ownsProcess, timers } = deps;
    this.#deps = deps;
    this.budgets = createSharedBudgets(config.query, plan);
    this.tempFileBytesMax = config.query.tempFileBytes ?? defaultTempFileBytes(plan);
    if (plan === undefined) return;
    const bytesInFlight = plan.inputBytes + SERVICE_LIMITS.largeCommandsBytesMax;
    this.serviceLimits = {
      bytesInFlightMax: Math.min(bytesInFlight, SERVICE_LIMITS.bytesInFlightMax),
    };
    if (ownsProcess)
      this.#monitor = monitorProcess(plan.budgetBytes, deps, (isOn) => this.#onPressure(isOn));
    this.requests = new RequestMemory({
      plan,
      budget: openRequestBudget(this.budgets, plan),
      commits: sharedByteBudget(this.budgets.commits, CALLER_SLOT, Infinity),
      timers,
      isUnderPressure: () => isUnderPressure(this.budgets),
      makeRoom: this.#monitor?.makeRoom ?? (async () => Infinity),
    });
  }

  /** Call before each scrape. */
  measure(): void {
    const { metrics } = this.#deps;
    const { requests, budgets } = this;
    const gauge = metrics.gauge.bind(metrics);
    gauge("nornicdb_memory_used_bytes", "Anonymous resident memory of the process").set(
      anonymousBytes(),
    );
    const reserved = gauge("nornicdb_memory_reserved_bytes", "Reserved memory, by use", ["use"]);
    for (const [use, ledger] of Object.entries(budgets.ledgers))
      reserved.set(ledgerBytes(ledger), { use });
    gauge("nornicdb_memory_budget_bytes", "The node's memory budget; 0 if it has none").set(
      requests?.plan.budgetBytes ?? 0,
    );
    gauge("nornicdb_memory_pressure", "1 while the process is close to its memory budget").set(
      Number(isUnderPressure(budgets)),
    );
    const waiting = gauge("nornicdb_memory_waiting_requests", "Requests that wait for memory");
    waiting.set(0);
    if (requests === undefined) return;
    const { input, output } = requests;
    reserved.set(input.medium.bytes + input.large.bytes, { use: "input" });
    reserved.set(output.bytes, { use: "output" });
    waiting.set(requests.waiting);
  }

  close(): void {
    this.#monitor?.stop();
  }

  #onPressure(isOn: boolean): void {
    Atomics.store(this.budgets.pressure, 0, Number(isOn));
    const nowMs = this.#deps.clock.monotonicMs();
    if (!isOn || nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    const text =
      "The process is close to its memory budget (NORNICDB_MEMORY_BYTES): large statements and new transactions get a retryable error";
    this.#deps.logger.log("warn", "memory_pressure", text, { usedBytes: anonymousBytes() });
  }
}

function defaultTempFileBytes(plan: MemoryPlan | undefined): number | undefined {
  if (plan === undefined) return undefined;
  return Math.floor(plan.budgetBytes * (areTemporaryFilesInMemory() ? 1 / 16 : 4));
}
