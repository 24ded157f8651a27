import {
  MEMORY_BUDGET_BYTES_MIN,
  type MemoryPlan,
  planMemory,
  ROOM_UP_TO,
} from "../../base/memory-plan.ts";
import type { Logger, RuntimeDeps } from "../../runtime/index.ts";
import {
  collectAllThreads,
  collectIfTight,
  collectOnRequest,
} from "../../runtime/node/garbage-collection.ts";
import {
  anonymousBytes,
  containerLimitBytes,
  processMemoryPlan,
} from "../../runtime/node/process-memory.ts";
import { trimAllocator } from "../../runtime/node/trim-allocator.ts";
import { MemoryMonitor } from "./memory-monitor.ts";

/**
 * @param ownsProcess - false in an application, which may need most of the container for itself
 * @returns undefined if the node has no memory budget
 */
export function planOfBudget(
  memoryBytes: number | undefined,
  ownsProcess: boolean,
  logger: Logger,
  limitBytes: number | null = containerLimitBytes(),
): MemoryPlan | undefined {
  const wanted = memoryBytes ?? (ownsProcess ? limitBytes : null);
  if (wanted === null || wanted === 0) return undefined;
  const plan = planMemory(Math.max(wanted, MEMORY_BUDGET_BYTES_MIN));
  const warn = (text: string): void => logger.log("warn", "configuration_doubtful", text);
  if (memoryBytes !== undefined && memoryBytes < plan.budgetBytes)
    warn(`NORNICDB_MEMORY_BYTES is raised to its minimum of ${plan.budgetBytes} bytes`);
  if (limitBytes !== null && plan.budgetBytes > limitBytes)
    warn(
      `The memory budget of ${plan.budgetBytes} bytes (NORNICDB_MEMORY_BYTES, at least ${MEMORY_BUDGET_BYTES_MIN}) exceeds the container's limit of ${limitBytes}: the kernel may kill the node`,
    );
  return plan;
}

/** Only for a process that this package owns. */
export function monitorProcess(
  budgetBytes: number,
  { clock, timers }: Pick<RuntimeDeps, "clock" | "timers">,
  onPressure: (isUnderPressure: boolean) => void = () => {},
): MemoryMonitor {
  collectOnRequest(trimAllocator);
  const collect = (): Promise<void> => collectAllThreads().then(trimAllocator);
  return new MemoryMonitor({
    budgetBytes,
    clock,
    timers,
    measure: anonymousBytes,
    collect,
    onPressure,
  });
}

/**
 * Whether the measured memory of the process leaves room for this much. For a worker within a
 * statement, which can neither wait nor take part in the monitor's collections.
 * @param triggerBytes - with this much room, garbage included, it neither collects nor refuses
 */
export function hasMeasuredRoom(bytes: number, triggerBytes: number): boolean {
  if (!collectIfTight(triggerBytes)) return true;
  trimAllocator();
  return anonymousBytes() + bytes <= ROOM_UP_TO * (processMemoryPlan()?.budgetBytes ?? Infinity);
}

/** Returns how much the process can grow, after a collection if this much would hardly fit. */
export function measureRoom(wantedBytes: number): number {
  if (collectIfTight(wantedBytes)) trimAllocator();
  return (processMemoryPlan()?.budgetBytes ?? Infinity) - anonymousBytes();
}
