import {
  type ByteBudget,
  byteBudget,
  conditionalBudget,
  type MemoryPlan,
} from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Timers } from "../../runtime/index.ts";
import { BudgetQueue } from "./budget-queue.ts";
import { MEMORY_LIMITS } from "./limits.ts";
import { OutputMemory } from "./output-memory.ts";

/** The copies of a large value on its way through the threads, the log and SQLite. */
const COPIES = 11;
/** Many small values are processed one after the other, so fewer of their copies coexist. */
const COPIES_OF_SMALL_VALUES = 6;
const CONTAINER_BYTES = 200;
const ITEM_BYTES = 24;

/** What the memory use of a request depends on. */
export interface RequestSize {
  readonly bytes: number;
  /** Its lists and maps. */
  readonly containers?: number;
  /** The values in them. */
  readonly items?: number;
}

/** Estimates the memory of a decoded request's lists and maps. */
export function structureBytes({ containers = 0, items = 0 }: RequestSize): number {
  return containers * CONTAINER_BYTES + items * ITEM_BYTES;
}

/** Estimates the peak memory of executing a request, in all threads. */
export function executionBytes(size: RequestSize): number {
  return Math.max(COPIES * size.bytes, COPIES_OF_SMALL_VALUES * size.bytes + structureBytes(size));
}

/** Whether a request needs a reservation, because of its bytes or of what they expand to. */
export function isLargeRequest(content: Buffer, sizeOf: (content: Buffer) => RequestSize): boolean {
  const { smallBytes, smallContainers } = MEMORY_LIMITS;
  if (content.length <= smallContainers) return false;
  return content.length > smallBytes || (sizeOf(content).containers ?? 0) > smallContainers;
}

/** The estimated memory of a write. */
export interface CommitMemory {
  readonly totalBytes: number;
  /** The part that logging and applying its command will add. */
  readonly growthBytes: number;
}

export interface RequestMemoryDeps {
  readonly plan: MemoryPlan;
  /** The part of the node's budget for executing requests. */
  readonly budget: ByteBudget;
  /** Only counts, so that running statements leave room for large commits. */
  readonly commits?: ByteBudget | undefined;
  readonly timers: Timers;
  readonly isUnderPressure: () => boolean;
  /**
   * Collects garbage if the process could not grow by this much.
   * @returns how much it can grow then
   */
  readonly makeRoom: (bytes: number) => Promise<number>;
}

/** The memory for the buffers of one direction. A transfer that grows moves from `medium` to `large`. */
export interface TransferQueues {
  readonly medium: BudgetQueue;
  readonly large: BudgetQueue;
}

export const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;

/** The queues of a node's large requests and responses. */
export class RequestMemory {
  readonly plan: MemoryPlan;
  readonly timers: Timers;
  readonly input: TransferQueues;
  readonly execution: BudgetQueue;
  readonly output: OutputMemory;
  readonly makeRoom: RequestMemoryDeps["makeRoom"];
  readonly #commits: ByteBudget | undefined;

  constructor({ plan, budget, commits, timers, isUnderPressure, makeRoom }: RequestMemoryDeps) {
    const queue = (bytes: number): BudgetQueue =>
      new BudgetQueue(
        conditionalBudget(byteBudget(bytes), () => !isUnderPressure()),
        timers,
      );
    this.plan = plan;
    this.#commits = commits;
    this.timers = timers;
    this.input = { medium: queue(plan.inputBytes / 2), large: queue(plan.inputBytes) };
    this.execution = new BudgetQueue(budget, timers);
    const exhausted = (): Error => this.exhausted("the result was not sent");
    this.output = new OutputMemory({ plan, timers, isUnderPressure, makeRoom, exhausted });
    this.makeRoom = makeRoom;
  }

  get waiting(): number {
    const { input, execution, output } = this;
    return input.medium.waiting + input.large.waiting + execution.waiting + output.waiting;
  }

  /** @throws ReplicationError `TOO_LARGE` if a request that needs this much can never run */
  checkFits(bytes: number): void {
    const { requestsBytes, budgetBytes } = this.plan;
    if (bytes <= requestsBytes) return;
    throw new ReplicationError(
      "TOO_LARGE",
      `the request was not executed: it needs at least ${mib(bytes)}, and a memory budget of ${mib(budgetBytes)} (NORNICDB_MEMORY_BYTES) allows it ${mib(requestsBytes)}`,
      { hint: "split it into smaller requests, or raise that setting and the container's limit" },
    );
  }

  /**
   * Commits a large command if the measured memory leaves room for logging and applying it.
   * @throws ReplicationError `OVERLOADED`
   */
  async commit<T>({ totalBytes, growthBytes }: CommitMemory, apply: () => Promise<T>): Promise<T> {
    this.#commits?.reserve(growthBytes);
    try {
      // The copies from which the command was built are garbage by now.
      const freeBytes = await this.makeRoom(totalBytes);
      if (freeBytes < growthBytes) throw this.exhausted("the write was not applied");
      return await apply();
    } finally {
      this.#commits?.release(growthBytes);
    }
  }

  /** @param outcome - what became of the request */
  exhausted(outcome: string): ReplicationError {
    return new ReplicationError(
      "OVERLOADED",
      `${outcome}: other work holds the memory budget of ${mib(this.plan.budgetBytes)} (NORNICDB_MEMORY_BYTES)`,
      { retryAfterMs: 1_000, hint: "retry shortly, or send fewer large requests at once" },
    );
  }
}
